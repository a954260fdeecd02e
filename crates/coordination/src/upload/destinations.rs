//! Chooses the peers that receive the blocks of an upload (reference/behaviour.md#adding-content).

use super::UploadService;
use crate::{PinService, delivery::Destinations};
use cluster_core::{
    PeerId, ReplicationPolicy,
    allocation::allocate,
    metric::FREE_SPACE,
    ports::{
        add_api::AddRequest,
        cluster_api::ApiError,
        consensus::{Rejection, SubmitError},
    },
};

impl Destinations {
    /// Chooses the destinations by allocating a pin with the options in `request`. `holders` have it already.
    pub(super) fn choose(
        UploadService { roster, pin_service, claims, offers, .. }: &UploadService,
        request: &AddRequest,
        holders: &[PeerId],
    ) -> Result<Self, ApiError> {
        let rejected = |rejection: Rejection| ApiError::Submit(SubmitError::Rejected(rejection));
        let factors = pin_service.factors(&request.pin);
        let policy = factors.policy().map_err(|error| rejected(error.into()))?;
        let departing = roster.departing();
        let mut spares = Vec::new();
        let (mut allocations, wanted) = match policy {
            ReplicationPolicy::Everywhere => {
                let admitted = roster
                    .running()
                    .into_iter()
                    .filter(|peer| roster.is_admitted(peer) && roster.holds_all(peer));
                (admitted.filter(|peer| !departing.contains(peer)).collect(), 1)
            }
            ReplicationPolicy::Between { min, max } => {
                let mut candidates = match request.by.tenant.is_some() || request.is_version {
                    true => claims.candidates(),
                    false => pin_service.candidates(&request.pin.user_allocations, &[]),
                };
                if let Some(upload) = request.incremental.filter(|_| request.pin.user_allocations.is_empty())
                {
                    prefer_sources(&mut candidates, offers.sources(upload), max, request.size, pin_service);
                }
                let holders =
                    Vec::from_iter(holders.iter().filter(|peer| !departing.contains(peer)).copied());
                // The pieces of a CAR file must stay together.
                let is_free =
                    request.pin.user_allocations.is_empty() && (holders.is_empty() || request.is_version);
                if is_free {
                    spares.clone_from(&candidates);
                }
                let avoids_frozen = is_free && candidates.iter().any(|peer| roster.state(peer).is_stalled());
                // A peer that has just died is still a candidate, and each new version would go to the same holders.
                let among_connected = (request.is_version || request.incremental.is_some() || avoids_frozen)
                    .then(|| {
                        let running = roster.reachable();
                        let of =
                            |peers: &[PeerId]| {
                                Vec::from_iter(peers.iter().copied().filter(|peer| {
                                    running.contains(peer) && !roster.state(peer).is_stalled()
                                }))
                            };
                        // Otherwise a short freeze would leave the pin with fewer copies for good.
                        let is_enough = |chosen: &Vec<_>| request.is_version || chosen.len() == max;
                        allocate(policy, &of(&holders), &of(&candidates)).ok().filter(is_enough)
                    });
                let among_all = || allocate(policy, &holders, &candidates).map_err(rejected);
                (among_connected.flatten().map_or_else(among_all, Ok)?, min)
            }
        };
        if allocations.is_empty() {
            return Err(rejected(Rejection::NotEnoughPeers { needed: 1, wanted: 1, available: 0 }));
        }
        let everywhere = policy == ReplicationPolicy::Everywhere;
        let me = roster.local;
        if !request.is_local || departing.contains(&me) {
            spares.retain(|peer| !allocations.contains(peer));
            return Ok(Self { receivers: allocations.clone(), allocations, everywhere, wanted, spares });
        }
        if request.pin.user_allocations.is_empty() && !allocations.contains(&me) {
            allocations.pop();
            allocations.push(me);
        }
        Ok(Self { receivers: vec![me], allocations, everywhere, wanted: 1, spares: Vec::new() })
    }
}

/// Moves the peers that have most of an upload to the front, if there are `max` of them: a mix of them and the best others
/// could lie in one region. They give way if they lack room for the `size` of what is new, and enough others have it.
fn prefer_sources(
    candidates: &mut Vec<PeerId>,
    mut sources: Vec<PeerId>,
    max: usize,
    size: Option<u64>,
    pin_service: &PinService,
) {
    let space = pin_service.metrics.metrics(FREE_SPACE);
    let has_room = |peer: &PeerId| {
        let free = space
            .iter()
            .find(|metric| metric.peer == *peer)
            .and_then(|metric| metric.value.parse::<u64>().ok());
        free.zip(size).is_none_or(|(free, size)| free >= size)
    };
    let has_choice = candidates.iter().filter(|peer| has_room(peer)).count() >= max;
    sources.retain(|peer| candidates.contains(peer) && (has_room(peer) || !has_choice));
    if sources.len() >= max {
        let mut preferred = pin_service.candidates(&sources, &[]);
        preferred.retain(|peer| sources.contains(peer));
        candidates.retain(|peer| !preferred.contains(peer));
        candidates.splice(..0, preferred);
    }
}
