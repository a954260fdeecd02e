//! The rule that says what is to happen next to one pin.
//!
//! The order of the allocations says which copies are to go: the *keepers* are the first peers, up to the maximum factor,
//! that are fit to hold the pin. A replacement is appended, so it drops out by itself if the old holder returns.

use super::{
    Obstacle, PeerSpace, PeerSpaces,
    liveness::{Liveness, LivenessOfPeers},
};
use crate::{PeerId, Pin, pinset::holder_sets::HolderSet};
use std::collections::BTreeMap;

/// A peer that has failed this often to fetch what another peer has is replaced.
const ATTEMPTS: u32 = 5;

/// How far a peer is with its copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CopyState {
    /// It has pinned the content.
    Complete,
    /// It fetches the content, or has queued that.
    Fetching,
    /// The content does not fit.
    NoRoom,
    /// It could not get the content, or cannot repair its damaged copy.
    NotFetched {
        /// How often it has tried.
        attempts: u32,
    },
}

/// A pin, and what its running holders say about it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PinCopies {
    /// The pin.
    pub pin: Pin,
    /// The state of each copy. A peer is missing if it did not answer, does not know of the pin yet, or has another error.
    /// If no holder's copy is complete, the complete copies on other peers are here too.
    pub copies: BTreeMap<PeerId, CopyState>,
    /// Size of the content in bytes; 0 if nobody knows it.
    pub size: u64,
    /// For the peers that share some of its blocks with other pins: the bytes that a new copy would add, or that giving up
    /// the copy would free.
    pub unshared: BTreeMap<PeerId, u64>,
}

impl PinCopies {
    /// Returns the space that a copy takes on `peer`, beside its other pins.
    pub fn size_on(&self, peer: &PeerId) -> u64 {
        self.unshared.get(peer).map_or(self.size, |bytes| self.size.min(*bytes))
    }

    /// Returns whether `peer` has said that its copy is complete.
    pub fn is_complete_on(&self, peer: &PeerId) -> bool {
        self.copies.get(peer) == Some(&CopyState::Complete)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Step {
    /// Nothing can be improved.
    Rest,
    /// Allocate the pin to these peers too.
    Widen(Vec<PeerId>),
    /// These keepers are fetching the content.
    Wait(Vec<PeerId>),
    /// Allocate the pin to exactly these peers. No complete copy that is needed is among the others.
    Narrow(Vec<PeerId>),
    /// The only copies are lost, and this peer is to look for the content outside the cluster, or does already.
    Rescue(PeerId),
    Stuck(Obstacle),
}

/// What the rule depends on, besides the pin.
pub(super) struct Rule<'a> {
    pub(super) liveness: &'a LivenessOfPeers,
    pub(super) spaces: &'a PeerSpaces,
    /// Whether a pin with too few allocations gets more, even if none of them is in trouble.
    pub(super) heals: bool,
    /// Whether copies are in flight.
    pub(super) is_moving: bool,
}

impl Rule<'_> {
    pub(super) fn next_step(&self, found: &PinCopies) -> Step {
        let Some(HolderSet { min, max, .. }) = HolderSet::of(&found.pin) else { return Step::Rest };
        let liveness = |peer| self.liveness.of(peer);
        let copy = |peer| found.copies.get(peer).copied();
        let has_source = found.copies.keys().any(|peer| found.is_complete_on(peer));
        let is_unfit = |peer| match copy(peer) {
            Some(CopyState::NoRoom) => true,
            Some(CopyState::NotFetched { attempts }) if has_source && attempts >= ATTEMPTS => true,
            Some(CopyState::Fetching | CopyState::NotFetched { .. }) => self.reaches_no_source(found, peer),
            _ => false,
        };
        let mut keepers = Vec::new();
        let mut others = Vec::new();
        for peer in &found.pin.allocations {
            if !keepers.contains(peer) && !others.contains(peer) {
                let keeps = keepers.len() < max && liveness(peer).keeps_pins() && !is_unfit(peer);
                if keeps { &mut keepers } else { &mut others }.push(*peer);
            }
        }
        let unfit = found.pin.allocations.iter().filter(|peer| is_unfit(peer)).count();
        let has_part_at_most = |peer| match copy(peer) {
            Some(CopyState::Fetching) => liveness(peer) == Liveness::Leaving { is_up: true },
            state => matches!(state, Some(CopyState::NotFetched { .. })),
        };
        // Then nobody waits for a complete copy. The release rule keeps what they have, and the keepers fetch what there is.
        let others_are_no_source = !has_source && !others.is_empty() && others.iter().all(has_part_at_most);
        if others_are_no_source && keepers.len() == max {
            return Step::Narrow(keepers);
        }

        let comes_from_outside = unfit > 0 || !found.pin.options.origins.is_empty();
        let is_lost = |peer: &PeerId| self.liveness.of(peer) == Liveness::Lost;
        if !has_source
            && !comes_from_outside
            && others.iter().any(is_lost)
            && let Some(step) = self.rescue(found, &keepers, max)
        {
            return step;
        }
        if keepers.len() < max && (!others.is_empty() || (keepers.len() < min && self.heals)) {
            // Each peer that tries keeps what it got. So content that fits nowhere must not go round the whole cluster.
            let fresh = if unfit > max { Vec::new() } else { self.choose(found, &keepers, &others, max) };
            if !has_source && !comes_from_outside {
                let may_swap = others_are_no_source && keepers.len() + fresh.len() >= min;
                return if may_swap {
                    Step::Narrow([keepers, fresh].concat())
                } else {
                    Step::Stuck(Obstacle::NoSource)
                };
            }
            if !fresh.is_empty() {
                return Step::Widen(fresh);
            }
            // Narrowing now would leave the pin with fewer copies for good.
            let mut away = self.liveness.away(|peer| self.spaces.0.contains_key(peer));
            if self.heals && away.any(|peer| !found.pin.allocations.contains(peer)) {
                return Step::Stuck(Obstacle::HolderAway);
            }
            // A copy in flight may bring most of the blocks, and then this one fits beside it.
            let may_fit = |(peer, space): (&PeerId, &PeerSpace)| {
                space.may_share(found.size) && space.takes_pins && !found.pin.allocations.contains(peer)
            };
            if self.is_moving && keepers.len() >= min && unfit == 0 && self.spaces.0.iter().any(may_fit) {
                return Step::Stuck(Obstacle::NoRoom);
            }
        }
        self.wait_or_narrow(found, keepers, &others, (min, max))
    }

    /// Returns whether there are complete copies, but all on peers that `peer` cannot call.
    fn reaches_no_source(&self, found: &PinCopies, peer: &PeerId) -> bool {
        let mut sources = found.copies.keys().filter(|source| found.is_complete_on(source)).peekable();
        let space = self.spaces.0.get(peer).filter(|_| sources.peek().is_some());
        space.is_some_and(|space| sources.all(|source| space.cut_off_from.contains(source)))
    }

    /// One peer tries. Once it has the content, that is a source like any other.
    fn rescue(&self, found: &PinCopies, keepers: &[PeerId], max: usize) -> Option<Step> {
        let can_try = |peer: &PeerId, space: &PeerSpace| {
            space.fetches_outside && self.liveness.of(peer) == Liveness::Staying
        };
        if let Some(peer) =
            keepers.iter().find(|peer| self.spaces.0.get(peer).is_some_and(|space| can_try(peer, space)))
        {
            let has_failed = matches!(found.copies.get(peer), Some(CopyState::NotFetched { .. }));
            return Some(if has_failed { Step::Stuck(Obstacle::NoSource) } else { Step::Rescue(*peer) });
        }
        // The lost holder is dropped on this peer's word.
        let admit = |peer: &PeerId, space: &PeerSpace| {
            can_try(peer, space)
                && space.may_confirm
                && self.spaces.can_take(peer, &found.pin.allocations, found.size_on(peer))
        };
        self.spaces.choose(keepers, found, admit).filter(|_| keepers.len() < max).map(Step::Rescue)
    }

    fn choose(&self, found: &PinCopies, keepers: &[PeerId], others: &[PeerId], max: usize) -> Vec<PeerId> {
        // A peer that gives up its copy does so only on the word of peers that may confirm.
        let must_confirm =
            others.iter().filter_map(|peer| self.spaces.0.get(peer)).any(|space| space.may_confirm);
        let has_surplus = |peer: &&PeerId| {
            !found.pin.allocations.contains(peer)
                && self.liveness.of(peer) == Liveness::Staying
                && self.spaces.0.get(peer).is_some_and(|space| space.may_confirm)
        };
        let mut staying = keepers.to_vec();
        // These need neither room nor a transfer.
        staying.extend(found.copies.keys().filter(has_surplus).take(max - keepers.len()));
        while staying.len() < max {
            let holders = [&staying, others].concat();
            let admit = |peer: &PeerId, space: &PeerSpace| {
                self.liveness.of(peer) == Liveness::Staying
                    && (space.may_confirm || !must_confirm)
                    && self.spaces.can_take(peer, &holders, found.size_on(peer))
            };
            let has_path =
                |peer: &PeerId, space: &PeerSpace| admit(peer, space) && !self.reaches_no_source(found, peer);
            // Two Kubos may have a path that their peers lack.
            let any = || self.spaces.choose(&staying, found, admit);
            let Some(peer) = self.spaces.choose(&staying, found, has_path).or_else(any) else { break };
            staying.push(peer);
        }
        staying.split_off(keepers.len())
    }

    fn wait_or_narrow(
        &self,
        found: &PinCopies,
        keepers: Vec<PeerId>,
        others: &[PeerId],
        (min, max): (usize, usize),
    ) -> Step {
        let liveness = |peer: &PeerId| self.liveness.of(peer);
        let running = Vec::from_iter(keepers.iter().copied().filter(|peer| liveness(peer).is_up()));
        let lacking = Vec::from_iter(running.iter().copied().filter(|peer| !found.is_complete_on(peer)));
        if lacking.iter().any(|peer| found.copies.get(peer) == Some(&CopyState::Fetching)) {
            return Step::Wait(lacking);
        }
        if !lacking.is_empty() {
            return Step::Stuck(Obstacle::HolderFails);
        }
        if keepers.len() < min && (self.heals || !others.is_empty()) {
            return Step::Stuck(Obstacle::NoRoom);
        }
        if others.is_empty() {
            return Step::Rest;
        }
        let stands_in = |peer| liveness(peer) == Liveness::Staying && found.is_complete_on(peer);
        if running.len() < min || (running.len() < keepers.len() && others.iter().any(stands_in)) {
            return Step::Stuck(Obstacle::HolderAway);
        }
        // A holder that nobody replaces stays: it may yet return, or find room.
        let unreplaced = others.iter().filter(|peer| !matches!(liveness(peer), Liveness::Leaving { .. }));
        let unreplaced = Vec::from_iter(unreplaced.take(max - keepers.len()).copied());
        if unreplaced.len() == others.len() {
            Step::Rest
        } else {
            Step::Narrow([keepers, unreplaced].concat())
        }
    }
}
