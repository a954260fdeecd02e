//! Chooses the peers that receive the blocks of an upload (reference/behaviour.md#adding-content).

use super::UploadService;
use crate::{delivery::Destinations, roster::Roster};
use cluster_core::{
    PeerId, ReplicationPolicy,
    metric::FREE_SPACE,
    placement::{Occasion, allocate},
    ports::{
        add_api::AddRequest,
        cluster_api::ApiError,
        consensus::{Rejection, SubmitError},
    },
};

impl Destinations {
    /// Chooses the destinations by allocating a pin with the options in `request`. `holders` have it already.
    pub(super) fn choose(
        service: &UploadService,
        request: &AddRequest,
        holders: &[PeerId],
    ) -> Result<Self, ApiError> {
        let roster = &service.roster;
        let departing = roster.departing();
        let may_receive =
            |peer: &PeerId| !departing.contains(peer) && roster.is_allowed(peer, request.pin.policy());
        let holders = Vec::from_iter(holders.iter().copied().filter(may_receive));
        let upload = Upload { service, request, holders };
        let destinations = upload.destinations().map_err(SubmitError::Rejected)?;
        if request.is_local && may_receive(&roster.local) {
            return Ok(destinations.received_locally(roster, request));
        }
        Ok(destinations)
    }

    /// Only this peer receives the blocks. Unless the user has named the holders, it takes the place of the one that adds least.
    fn received_locally(mut self, roster: &Roster, request: &AddRequest) -> Self {
        let local = vec![roster.local];
        if request.pin.user_allocations.is_empty() && !self.allocations.contains(&roster.local) {
            self.allocations = roster.order(
                self.allocations,
                &self.policy,
                Occasion { staying: &local, ..Occasion::default() },
            );
            self.allocations.pop();
            self.allocations.push(roster.local);
        }
        Self { receivers: local, wanted: 1, spares: Vec::new(), ..self }
    }
}

/// An upload that has no destinations yet.
struct Upload<'a> {
    service: &'a UploadService,
    request: &'a AddRequest,
    /// The peers that have the earlier pieces of a CAR file, or the previous version of a name.
    holders: Vec<PeerId>,
}

impl Upload<'_> {
    fn destinations(&self) -> Result<Destinations, Rejection> {
        let policy = self.service.pin_service.factors(&self.request.pin).policy()?;
        let ReplicationPolicy::Between { min, max } = policy else { return self.to_every_peer() };
        let eligible = self.service.roster.eligible(&self.request.pin.user_allocations);
        let sources = self.sources_among(&eligible, max);
        let ranked = self.order(eligible.clone(), &sources);

        let mut allocations = allocate(policy, &self.holders, &ranked)?;
        if self.avoids_silent_peers(&eligible) {
            let responding = self.order(self.responding_among(&eligible), &sources);
            let chosen = allocate(policy, &self.responding_among(&self.holders), &responding).ok();
            // Otherwise a short freeze would leave the pin with fewer copies for good.
            let is_enough = |chosen: &Vec<PeerId>| self.request.is_version || chosen.len() == max;
            allocations = chosen.filter(is_enough).unwrap_or(allocations);
        }
        let mut spares = if self.may_go_to_any_peer() { ranked } else { Vec::new() };
        spares.retain(|peer| !allocations.contains(peer));
        Ok(Destinations {
            receivers: allocations.clone(),
            allocations,
            everywhere: false,
            wanted: min,
            spares,
            policy: self.request.pin.policy().to_owned(),
        })
    }

    fn to_every_peer(&self) -> Result<Destinations, Rejection> {
        let roster = &self.service.roster;
        let departing = roster.departing();
        let mut peers = roster.running();
        peers.retain(|peer| roster.is_admitted(peer) && roster.holds_all(peer) && !departing.contains(peer));
        if peers.is_empty() {
            return Err(Rejection::NotEnoughPeers { needed: 1, wanted: 1, available: 0 });
        }
        Ok(Destinations {
            receivers: peers.clone(),
            allocations: peers,
            everywhere: true,
            wanted: 1,
            ..Destinations::default()
        })
    }

    fn order(&self, peers: Vec<PeerId>, sources: &[PeerId]) -> Vec<PeerId> {
        let staying = Vec::from_iter(self.holders.iter().filter(|holder| peers.contains(holder)).copied());
        let named = &self.request.pin.user_allocations;
        let occasion = Occasion { staying: &staying, named, have_blocks: sources, ..Occasion::default() };
        let policy = self.request.pin.policy();
        let makes_claim = self.request.by.tenant.is_some() || self.request.is_version;
        let roster = &self.service.roster;
        if makes_claim {
            roster.order_for_claim(peers, policy, occasion)
        } else {
            roster.order(peers, policy, occasion)
        }
    }

    /// Lists the `eligible` peers that have most of an incremental upload. One that lacks room for what is new is left out, if
    /// `max` others have that room.
    fn sources_among(&self, eligible: &[PeerId], max: usize) -> Vec<PeerId> {
        let Some(upload) = self.request.incremental else { return Vec::new() };
        let space = self.service.pin_service.metrics.metrics(FREE_SPACE);
        let has_room = |peer: &PeerId| {
            let metric = space.iter().find(|metric| metric.peer == *peer);
            let free = metric.and_then(|metric| metric.value.parse::<u64>().ok());
            free.zip(self.request.size).is_none_or(|(free, size)| free >= size)
        };
        let has_choice = eligible.iter().filter(|peer| has_room(peer)).count() >= max;
        let mut sources = self.service.offers.sources(upload);
        sources.retain(|peer| has_room(peer) || !has_choice);
        sources
    }

    /// The user may have named the peers, and the pieces of a CAR file must stay together.
    fn may_go_to_any_peer(&self) -> bool {
        self.request.pin.user_allocations.is_empty() && (self.holders.is_empty() || self.request.is_version)
    }

    /// A peer that has just died is still eligible, and each new version would go to the same holders again.
    fn avoids_silent_peers(&self, eligible: &[PeerId]) -> bool {
        let follows_earlier_upload = self.request.is_version || self.request.incremental.is_some();
        let has_frozen_peer = || eligible.iter().any(|peer| self.service.roster.state(peer).is_stalled());
        follows_earlier_upload || (self.may_go_to_any_peer() && has_frozen_peer())
    }

    fn responding_among(&self, peers: &[PeerId]) -> Vec<PeerId> {
        let roster = &self.service.roster;
        let reachable = roster.reachable();
        peers
            .iter()
            .copied()
            .filter(|peer| reachable.contains(peer) && !roster.state(peer).is_stalled())
            .collect()
    }
}
