//! Brings back the spread of pins that an outage has lowered (reference/copies.md#the-spread).
//!
//! The counts by holder set say whether there are such pins, and whose list has them. Each move raises the spread of its pin, so
//! the moves come to an end.

use super::{Mover, PinCopies, Swap, sweep::PAUSES};
use crate::{
    PeerId, Pin, PinKey, UnixMillis,
    pinset::holder_sets::HolderSet,
    placement::{self, Occasion, PeerSpace, PeerSpaces, Rule},
};
use std::time::Duration;

/// Which pins may move.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SpreadScope {
    /// Those that are spread less than their policy demands.
    AgainstPolicy,
    /// Also the others that [may move unasked](HolderSet::may_be_spread).
    Unrequested,
    /// All, because an operator has asked for a rebalance.
    All,
}

impl SpreadScope {
    pub(super) fn covers(self, set: &HolderSet, rule: &Rule) -> bool {
        self == Self::All
            || (self == Self::Unrequested && set.may_be_spread())
            || rule.lacks_spread(&set.peers)
    }
}

/// One pass over the pins that could be spread better.
#[derive(Debug, Clone)]
pub struct Spreading {
    scope: SpreadScope,
    /// All running peers, with the moves so far.
    spaces: PeerSpaces,
    /// The peers that run and stay. The pins of any other are for healing and drains.
    staying: Vec<PeerId>,
    /// Those of them that can take a copy.
    takers: Vec<PeerId>,
    /// The peers whose pins are still to be read, the present one last.
    lists: Vec<PeerId>,
    /// The last key that was read of the present list.
    after: Option<PinKey>,
    has_moved: bool,
}

impl Spreading {
    /// Begins a pass among those `spaces` for which `stays` is true.
    pub fn new(
        spaces: PeerSpaces,
        sets: &[(HolderSet, u64)],
        scope: SpreadScope,
        stays: impl Fn(&PeerId) -> bool,
    ) -> Self {
        let staying = Vec::from_iter(spaces.peers.keys().copied().filter(stays));
        // The giver releases its copy only on the word of peers that may confirm.
        let can_take = |space: &PeerSpace| space.takes_pins && space.may_confirm;
        let takers = staying.iter().copied().filter(|peer| can_take(&spaces.peers[peer])).collect();
        let mut pass =
            Self { scope, spaces, staying, takers, lists: Vec::new(), after: None, has_moved: false };
        for (set, _) in sets {
            let is_listed = set.peers.iter().any(|peer| pass.lists.contains(peer));
            if !is_listed && pass.may_improve(set) {
                pass.lists.extend(set.peers.first());
            }
        }
        pass
    }

    /// Returns the peers' space as it will be after the moves.
    pub fn into_spaces(self) -> PeerSpaces {
        self.spaces
    }

    fn may_improve(&self, set: &HolderSet) -> bool {
        let rule = self.spaces.layout.rule(&set.policy);
        self.scope.covers(set, &rule)
            && set.peers.iter().all(|peer| self.staying.contains(peer))
            && rule.is_poorly_spread(set, &self.takers)
    }

    /// Finds the move that raises the spread most. Of holders that are alike in that, the fullest gives.
    fn best_swap(&self, found: &PinCopies, set: &HolderSet) -> Option<Swap> {
        let rule = self.spaces.layout.rule(&set.policy);
        let givers = self.spaces.least_full_first(|_| 0, |peer, _| may_give(&found.pin, &rule, peer));
        let swaps = givers.into_iter().filter_map(|giver| {
            let giver_stays = set.peers.len() < set.max;
            let mut holders =
                Vec::from_iter(set.peers.iter().copied().filter(|peer| giver_stays || *peer != giver));
            let taker = self.best_taker(found, &rule, &holders, |taker| {
                rule.tags.move_raises_spread(set, &giver, taker)
            })?;
            holders.push(taker);
            Some((rule.tags.spread(&holders), Swap { giver, taker }))
        });
        swaps.max_by(|(one, _), (other, _)| one.cmp(other)).map(|(_, swap)| swap)
    }

    fn best_taker(
        &self,
        found: &PinCopies,
        rule: &Rule,
        staying: &[PeerId],
        helps: impl Fn(&PeerId) -> bool,
    ) -> Option<PeerId> {
        let spaces = &self.spaces;
        let size_on = |peer: &PeerId| found.size_on(peer);
        let candidates = spaces.least_full_first(size_on, |peer, _| {
            self.takers.contains(peer)
                && helps(peer)
                && spaces.can_take(peer, &found.pin.allocations, size_on(peer))
                && !spaces.is_cut_off(peer, found.sources())
        });
        let occasion = Occasion { staying, have_blocks: &found.have_most_blocks(), ..Occasion::default() };
        placement::order(candidates, rule, occasion).first().copied()
    }

    fn change_held(&mut self, peer: &PeerId, change: impl FnOnce(u64) -> u64) {
        if let Some(space) = self.spaces.peers.get_mut(peer) {
            space.held = space.held.map(change);
        }
    }
}

/// A copy on a peer that the user has named moves only for a policy.
fn may_give(pin: &Pin, rule: &Rule, peer: &PeerId) -> bool {
    pin.allocations.contains(peer) && (!pin.named.contains(peer) || rule.lacks_spread(&pin.allocations))
}

impl Mover for Spreading {
    fn place(&self) -> Option<(PeerId, Option<PinKey>)> {
        self.lists.last().map(|peer| (*peer, self.after.clone()))
    }

    fn advance(&mut self, key: Option<PinKey>) {
        self.after = key;
        if self.after.is_none() {
            self.lists.pop();
        }
    }

    fn concerns(&self, pin: &Pin) -> bool {
        let rule = self.spaces.layout.rule(pin.options.policy());
        let has_giver = pin.allocations.iter().any(|peer| may_give(pin, &rule, peer));
        has_giver && HolderSet::of(pin).is_some_and(|set| self.may_improve(&set))
    }

    fn offer(&mut self, found: &PinCopies) -> Option<Swap> {
        let set = HolderSet::of(&found.pin).filter(|_| found.is_settled())?;
        let swap @ Swap { giver, taker } = self.best_swap(found, &set)?;
        self.spaces.reserve(&taker, found.size_on(&taker));
        self.change_held(&taker, |held| held.saturating_add(found.size_on(&taker)));
        if set.peers.len() == set.max {
            self.spaces.release(&giver, found.size_on(&giver));
            self.change_held(&giver, |held| held.saturating_sub(found.size_on(&giver)));
        }
        self.has_moved = true;
        Some(swap)
    }
}

/// Says when a pass begins.
#[derive(Debug, Default)]
pub(super) struct SpreadSchedule {
    /// Since when there have been pins that could be spread better.
    poor_since: Option<UnixMillis>,
    /// Whether some of them break their policy.
    pub(super) is_urgent: bool,
    next_pass: UnixMillis,
    idle_passes: u32,
    /// Whether a rebalance waits for the spread.
    pub(super) is_requested: bool,
}

impl SpreadSchedule {
    pub(super) fn set_poor(&mut self, now: UnixMillis, is_poor: bool) {
        self.poor_since = is_poor.then(|| self.poor_since.unwrap_or(now));
    }

    /// Ends the pause, because the pins that could not move may be able to now.
    pub(super) fn retry(&mut self) {
        self.next_pass = UnixMillis::default();
        self.idle_passes = 0;
    }

    /// Returns the scope of the pass that is due. A site that has just returned may fail again, so it gets the `grace` period first.
    pub(super) fn due(&self, now: UnixMillis, grace: Duration) -> Option<SpreadScope> {
        if self.is_requested {
            return Some(SpreadScope::All);
        }
        let has_lasted = self.poor_since.is_some_and(|since| now.since(since) >= grace);
        let scope = has_lasted
            .then_some(SpreadScope::Unrequested)
            .or(self.is_urgent.then_some(SpreadScope::AgainstPolicy));
        scope.filter(|_| now >= self.next_pass)
    }

    pub(super) fn on_pass_ended(&mut self, now: UnixMillis, pass: &Spreading) {
        self.idle_passes = if pass.has_moved { 1 } else { self.idle_passes + 1 };
        self.next_pass = now.plus(PAUSES.after(self.idle_passes));
        // One pass is enough for a request. Repeating it until nothing moves would never end if a move always failed.
        self.is_requested &= pass.scope != SpreadScope::All;
    }
}
