//! The rule that says what is to happen next to one pin.
//!
//! The order of the allocations says which copies are to go: the *keepers* are the first peers, up to the maximum factor,
//! that are fit to hold the pin. A replacement is appended, so it drops out by itself if the old holder returns.

use super::{
    CopyState, Obstacle, PinCopies,
    liveness::{Liveness, LivenessOfPeers},
};
use crate::{
    PeerId,
    pinset::holder_sets::HolderSet,
    placement::{PeerSpaces, Rule},
};
use std::borrow::Cow;

/// A peer that has failed this often to fetch what another peer has is replaced.
const ATTEMPTS: u32 = 5;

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
pub(super) struct Context<'a> {
    pub(super) liveness: &'a LivenessOfPeers,
    pub(super) spaces: &'a PeerSpaces,
    /// Whether a pin with too few allocations gets more, even if none of them is in trouble.
    pub(super) heals: bool,
    /// Whether copies are in flight.
    pub(super) is_moving: bool,
}

/// One pin, with its holders divided into those that keep it and those that go.
pub(super) struct Case<'a> {
    pub(super) context: &'a Context<'a>,
    pub(super) found: &'a PinCopies,
    pub(super) rule: Cow<'a, Rule>,
    /// The minimum replication factor.
    pub(super) min: usize,
    /// The maximum replication factor.
    pub(super) max: usize,
    pub(super) keepers: Vec<PeerId>,
    /// The other holders: they are lost, leaving, unfit, forbidden, or beyond the maximum.
    pub(super) going: Vec<PeerId>,
    /// How many holders are [unfit](Context::is_unfit).
    pub(super) unfit: usize,
}

impl Context<'_> {
    pub(super) fn next_step(&self, found: &PinCopies) -> Step {
        let Some(set) = HolderSet::of(&found.pin) else { return Step::Rest };
        let case = self.divide_holders(found, &set);
        case.drop_partial_copies()
            .or_else(|| case.rescue())
            .or_else(|| case.replace_holders())
            .or_else(|| case.wait_for_keepers())
            .unwrap_or_else(|| case.let_holders_go())
    }

    fn divide_holders<'a>(&'a self, found: &'a PinCopies, set: &HolderSet) -> Case<'a> {
        let mut case = Case {
            context: self,
            found,
            rule: self.spaces.layout.rule(&set.policy),
            min: set.min,
            max: set.max,
            keepers: Vec::new(),
            going: Vec::new(),
            unfit: 0,
        };
        for peer in &found.pin.allocations {
            // An import may list a peer twice.
            if case.keepers.contains(peer) || case.going.contains(peer) {
                continue;
            }
            let is_unfit = self.is_unfit(found, peer);
            case.unfit += usize::from(is_unfit);
            let may_keep = self.liveness.of(peer).keeps_pins() && !is_unfit && !case.rule.forbids(peer);
            if may_keep && case.keepers.len() < set.max {
                case.keepers.push(*peer);
            } else {
                case.going.push(*peer);
            }
        }
        case
    }

    /// Returns whether `peer` will not get a complete copy, however long it tries.
    fn is_unfit(&self, found: &PinCopies, peer: &PeerId) -> bool {
        match found.copies.get(peer) {
            Some(CopyState::NoRoom) => true,
            Some(CopyState::NotFetched { attempts }) if found.has_source() && *attempts >= ATTEMPTS => true,
            Some(CopyState::Fetching | CopyState::NotFetched { .. }) => {
                self.spaces.is_cut_off(peer, found.sources())
            }
            Some(CopyState::Complete) | None => false,
        }
    }
}

impl Case<'_> {
    pub(super) fn liveness(&self, peer: &PeerId) -> Liveness {
        self.context.liveness.of(peer)
    }

    /// Returns whether no copy is complete, and the holders that go are known to have at most a part.
    pub(super) fn only_partial_copies_go(&self) -> bool {
        let has_part_at_most = |peer| match self.found.copies.get(peer) {
            Some(CopyState::Fetching) => self.liveness(peer) == Liveness::Leaving { is_up: true },
            state => matches!(state, Some(CopyState::NotFetched { .. })),
        };
        !self.found.has_source() && !self.going.is_empty() && self.going.iter().all(has_part_at_most)
    }

    /// Nobody waits for a copy that cannot become complete. The release rule keeps the parts, and the keepers fetch what there is.
    fn drop_partial_copies(&self) -> Option<Step> {
        (self.only_partial_copies_go() && self.keepers.len() == self.max)
            .then(|| Step::Narrow(self.keepers.clone()))
    }

    /// No holder goes before all running keepers have a complete copy.
    fn wait_for_keepers(&self) -> Option<Step> {
        let lacks_copy = |peer: &PeerId| self.liveness(peer).is_up() && !self.found.is_complete_on(peer);
        let lacking = Vec::from_iter(self.keepers.iter().copied().filter(lacks_copy));
        if lacking.iter().any(|peer| self.found.copies.get(peer) == Some(&CopyState::Fetching)) {
            return Some(Step::Wait(lacking));
        }
        (!lacking.is_empty()).then_some(Step::Stuck(Obstacle::HolderFails))
    }

    /// Takes the pin from the holders that go, if the keepers can do without them.
    fn let_holders_go(&self) -> Step {
        if self.keepers.len() < self.min && (self.context.heals || !self.going.is_empty()) {
            return Step::Stuck(self.lack_of_takers());
        }
        if self.going.is_empty() {
            return Step::Rest;
        }
        if self.awaits_silent_keeper() {
            return Step::Stuck(Obstacle::HolderAway);
        }
        // A holder that nobody replaces stays: it may yet return, or find room.
        let may_stay = self.going.iter().filter(|peer| {
            !matches!(self.liveness(peer), Liveness::Leaving { .. }) && !self.rule.forbids(peer)
        });
        let unreplaced = Vec::from_iter(may_stay.take(self.max - self.keepers.len()).copied());
        if unreplaced.len() == self.going.len() {
            return Step::Rest;
        }
        Step::Narrow([self.keepers.as_slice(), &unreplaced].concat())
    }

    /// Says why no peer can take a copy that the pin needs.
    fn lack_of_takers(&self) -> Obstacle {
        let is_ruled_out = |peer| !self.rule.allows(peer) && !self.found.pin.allocations.contains(peer);
        let has_forbidden_holder = self.going.iter().any(|peer| self.rule.forbids(peer));
        if has_forbidden_holder || self.context.spaces.peers.keys().any(is_ruled_out) {
            Obstacle::NoAllowedPeer
        } else {
            Obstacle::NoRoom
        }
    }

    /// Returns whether the running keepers are too few, or a holder that is to go stands in for a silent one.
    fn awaits_silent_keeper(&self) -> bool {
        let running = self.keepers.iter().filter(|peer| self.liveness(peer).is_up()).count();
        let stands_in = |peer| self.liveness(peer) == Liveness::Staying && self.found.is_complete_on(peer);
        running < self.min || (running < self.keepers.len() && self.going.iter().any(stands_in))
    }
}
