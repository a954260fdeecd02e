//! Drives a peer's planner as its worker does, and checks each repair against what is really on the disks.

use super::{
    peer::{Change, Version},
    world::{PING_LIFETIME, TICK, World},
};
use anyhow::{Context as _, Result, ensure};
use cluster_core::{
    Pin, PinKey,
    peer_state::{PeerState, Ping},
    pinset::holder_sets::HolderSet,
    placement::{Layout, PeerSpace, PeerSpaces},
    planner::{CopyState, Misplacement, PageRequest, PinCopies, Repair, Role, Seen, Situation, Source},
    policy::SITE,
};
use std::{collections::BTreeSet, sync::Arc};

fn number_of(key: &PinKey) -> usize {
    key.as_bytes().last_chunk().map_or(0, |bytes| u32::from_be_bytes(*bytes) as usize)
}

impl World {
    pub(super) fn plan(&mut self, me: usize) -> Result<()> {
        let now = self.peers[me].clock(self.now);
        let situation = self.situation(me);
        if self.peers[me].planner.observe(now, &situation) != Role::Plans {
            return Ok(());
        }
        let misplacement = self.misplacement(me);
        self.peers[me].planner.observe_placement(now, &misplacement);
        if self.peers[me].planner.wants_survey(now) {
            let sets =
                BTreeSet::from_iter((0..self.pins.len()).filter_map(|pin| HolderSet::of(&self.pin(me, pin))));
            let spaces = self.spaces(me);
            let sets = Vec::from_iter(sets.into_iter().map(|set| (set, 1)));
            self.peers[me].planner.on_survey(now, spaces, &sets);
            self.reads += 1;
        }
        let surveyed = Vec::from_iter(
            self.peers[me]
                .planner
                .moving()
                .iter()
                .map(|key| self.copies_of(me, self.pin(me, number_of(key)))),
        );
        let repairs = self.peers[me].planner.on_moving(now, &surveyed);
        repairs.into_iter().try_for_each(|repair| self.submit(me, repair))?;
        while let Some(request) = self.peers[me].planner.next_page() {
            let (page, last) = self.page(me, &request);
            let pins = page
                .into_iter()
                .map(|pin| self.pin(me, pin))
                .filter(|pin| self.peers[me].planner.concerns(pin));
            let surveyed = Vec::from_iter(pins.map(|pin| self.copies_of(me, pin)));
            let (repairs, is_whole) = self.peers[me].planner.on_page(now, &surveyed, last);
            repairs.into_iter().try_for_each(|repair| self.submit(me, repair))?;
            self.reads += 1;
            if !is_whole {
                break;
            }
        }
        self.is_rebalancing &= !self.peers[me].planner.is_balanced();
        Ok(())
    }

    pub(super) fn misplacement(&self, me: usize) -> Misplacement {
        if self.peers.iter().all(|peer| peer.region.is_none()) {
            return Misplacement::default();
        }
        let takes_pins = |other: &usize| self.hears(me, *other) && self.peers[*other].takes_pins();
        let takers = Vec::from_iter((0..self.peers.len()).filter(takes_pins).map(|peer| self.ids[peer]));
        // The sets are slow to make, so this leaves out the pins that are in as many regions as they may have holders.
        let may_be_poor =
            |pin: &usize| self.regions(&self.peers[me].pinset[*pin].holders) < self.pins[*pin].factors.1;
        let sets =
            (0..self.pins.len()).filter(may_be_poor).filter_map(|pin| HolderSet::of(&self.pin(me, pin)));
        Misplacement::of(&BTreeSet::from_iter(sets), self.layout(), takers)
    }

    /// Counts the regions of `holders`.
    pub(super) fn regions(&self, holders: &[usize]) -> usize {
        let regions = holders
            .iter()
            .fold(0_u8, |regions, holder| regions | 1 << self.peers[*holder].region.unwrap_or(0));
        regions.count_ones() as usize
    }

    fn hears(&self, me: usize, other: usize) -> bool {
        self.peers[me].heard[other].is_some_and(|at| self.now - at < PING_LIFETIME)
    }

    fn situation(&self, me: usize) -> Situation {
        let own = &self.peers[me];
        let known = self
            .peers
            .iter()
            .enumerate()
            .filter(|(other, _)| own.counts[*other] > 0 || self.hears(me, *other));
        let seen = known.map(|(other, peer)| {
            let ping = if self.hears(me, other) {
                Ping::Valid { age: std::time::Duration::ZERO }
            } else {
                Ping::Expired
            };
            let is_leaving = peer.is_draining;
            let candidacy = peer.planner.candidacy();
            let misfits = peer.misfits;
            (
                self.ids[other],
                Seen {
                    state: PeerState { ping, ..PeerState::default() },
                    is_trusted: true,
                    is_leaving,
                    is_foreign: false,
                    candidacy,
                    misfits,
                    pins: own.counts[other],
                },
            )
        });
        let irregular = own.irregular.len() as u64;
        let wall = own.clock(self.now);
        Situation {
            peers: seen.collect(),
            irregular,
            is_paused: false,
            is_rebalancing: self.is_rebalancing,
            wall,
        }
    }

    fn answers(&self, me: usize, other: usize) -> bool {
        self.hears(me, other) && self.reaches(me, other)
    }

    fn spaces(&self, me: usize) -> PeerSpaces {
        let spaces = self.peers.iter().enumerate().filter(|(other, _)| self.answers(me, *other)).map(
            |(other, peer)| {
                let space = PeerSpace {
                    cut_off_from: Vec::new(),
                    fetches_outside: false,
                    daemon: self.ids[other],
                    capacity: peer.capacity,
                    free: peer.capacity.saturating_sub(peer.used),
                    held: Some(peer.copies.difference(&peer.surplus).map(|pin| self.pins[*pin].size).sum()),
                    is_measuring: false,
                    takes_pins: peer.takes_pins(),
                    may_confirm: true,
                    shares_blocks: false,
                };
                (self.ids[other], space)
            },
        );
        PeerSpaces { peers: spaces.collect(), layout: self.layout() }
    }

    fn layout(&self) -> Layout {
        let tags = self.peers.iter().map(|peer| {
            Arc::new(peer.region.iter().map(|region| (SITE.to_owned(), region.to_string())).collect())
        });
        Layout::new(self.ids.iter().copied().zip(tags).collect(), [SITE.to_owned()].into(), Arc::default())
    }

    fn pin(&self, me: usize, pin: usize) -> Pin {
        let allocations = self.peers[me].pinset[pin].holders.iter().map(|holder| self.ids[*holder]).collect();
        Pin { allocations, ..self.pins[pin].pin.clone() }
    }

    fn copies_of(&self, me: usize, pin: Pin) -> PinCopies {
        let number = number_of(&pin.key());
        let asked = self.peers[me].pinset[number].holders.iter().filter(|holder| self.answers(me, **holder));
        let copies = asked
            .filter_map(|holder| Some((self.ids[*holder], self.peers[*holder].state_of(number)?)))
            .collect();
        PinCopies { copies, size: self.pins[number].size, ..PinCopies::new(pin) }
    }

    fn page(&self, me: usize, request: &PageRequest) -> (Vec<usize>, Option<PinKey>) {
        let own = &self.peers[me];
        let is_listed = |pin: &usize| match request.source {
            Source::Irregular => own.irregular.contains(pin),
            Source::Allocated(peer) => {
                own.pinset[*pin].holders.iter().any(|holder| self.ids[*holder] == peer)
            }
            Source::Misfits(peer) => (0..self.peers.len()).any(|other| {
                self.ids[other] == peer
                    && self.answers(me, other)
                    && self.peers[other].state_of(*pin) == Some(CopyState::NoRoom)
            }),
        };
        let first = request.after.as_ref().map_or(0, |after| number_of(after) + 1);
        let page = Vec::from_iter((first..self.pins.len()).filter(is_listed).take(request.limit));
        let last = page.last().filter(|_| page.len() == request.limit).map(|pin| self.pins[*pin].pin.key());
        (page, last)
    }

    fn submit(&mut self, me: usize, Repair { key, allocations }: Repair) -> Result<()> {
        let pin = number_of(&key);
        let now = self.now;
        let holders =
            allocations.iter().map(|id| self.ids.iter().position(|other| other == id).context("a stranger"));
        let before = &self.peers[me].pinset[pin];
        let holders = holders.collect::<Result<Vec<_>>>()?;
        self.note(|| {
            format!(
                "peer {me} moves pin {pin} {:?} from {:?} to {holders:?}",
                self.pins[pin].factors, before.holders
            )
        });

        let has_copy = |peer: &&usize| self.peers[**peer].copies.contains(&pin);
        let dropped = Vec::from_iter(before.holders.iter().filter(|peer| !holders.contains(peer)));
        let added = Vec::from_iter(holders.iter().filter(|peer| !before.holders.contains(peer)));
        // A Go peer would unpin at once.
        let is_covered = !dropped.iter().any(has_copy)
            || holders.iter().filter(has_copy).count() >= self.pins[pin].factors.0;
        ensure!(is_covered, "at {now} s, peer {me} takes a needed copy of pin {pin} from {dropped:?}");
        ensure!(
            !added.iter().any(|peer| self.peers[**peer].is_draining),
            "at {now} s, a draining peer gets pin {pin}"
        );
        let has_noticed = self.partition.is_some_and(|began| now - began > PING_LIFETIME);
        ensure!(
            !(has_noticed && self.peers[me].on_small_side),
            "at {now} s, peer {me} plans on the small side of a partition"
        );
        if !added.is_empty() {
            self.widened.push(before.holders.iter().filter(|peer| self.peers[**peer].is_running).count());
        }

        let is_sound =
            |peer: &usize| self.reaches(me, *peer) && !self.peers[*peer].is_draining && has_copy(&peer);
        if !self.is_rebalancing
            && before.holders.iter().all(is_sound)
            && self.regions(&holders) > self.regions(&before.holders)
        {
            self.summary.ideal += self.pins[pin].size;
            self.summary.spread_again += 1;
        }

        let could_take = |(number, peer): (usize, &super::peer::Peer)| {
            peer.is_running && !peer.is_draining && !holders.contains(&number)
        };
        self.pins[pin].has_shrunk |=
            holders.len() < self.pins[pin].factors.1 && !self.peers.iter().enumerate().any(could_take);

        let version = Version { number: before.number + 1, author: me, holders };
        let side = self.partition.map(|_| self.peers[me].on_small_side);
        for peer in self.peers.iter_mut().filter(|peer| !peer.is_destroyed) {
            peer.inbox.push_back(Change {
                arrives: now + TICK * self.dice.below(3),
                side,
                pin,
                version: version.clone(),
            });
        }
        self.peers[me].apply(me, pin, version, self.pins[pin].factors);
        self.summary.repairs += 1;
        Ok(())
    }
}
