//! The steps of the [rule](super::step) that give a pin new holders.

use super::{
    CopyState, Obstacle,
    liveness::Liveness,
    step::{Case, Step},
};
use crate::{
    PeerId,
    placement::{self, Occasion, PeerSpace},
};

impl Case<'_> {
    /// Returns whether a new holder can get the content. One that was too large for a holder must have come from somewhere.
    fn can_be_fetched(&self) -> bool {
        self.found.has_source() || self.unfit > 0 || !self.found.pin.options.origins.is_empty()
    }

    /// Has one peer look for lost content outside the cluster. Once it has that, it is a source like any other.
    pub(super) fn rescue(&self) -> Option<Step> {
        let has_lost_holder = self.going.iter().any(|peer| self.liveness(peer) == Liveness::Lost);
        if self.can_be_fetched() || !has_lost_holder {
            return None;
        }
        let can_try = |peer: &PeerId| {
            let fetches_outside =
                self.context.spaces.peers.get(peer).is_some_and(|space| space.fetches_outside);
            fetches_outside && self.liveness(peer) == Liveness::Staying
        };
        if let Some(keeper) = self.keepers.iter().find(|peer| can_try(peer)) {
            let has_failed = matches!(self.found.copies.get(keeper), Some(CopyState::NotFetched { .. }));
            return Some(if has_failed { Step::Stuck(Obstacle::NoSource) } else { Step::Rescue(*keeper) });
        }
        if self.keepers.len() == self.max {
            return None;
        }
        // The lost holder is dropped on this peer's word.
        self.best_taker(&self.keepers, |peer, space| can_try(peer) && space.may_confirm).map(Step::Rescue)
    }

    /// Finds holders in place of those that go or are missing. Returns `None` if the pin needs none, or has to do without.
    pub(super) fn replace_holders(&self) -> Option<Step> {
        let must_replace = self.keepers.len() < self.max && !self.going.is_empty();
        let must_heal = self.keepers.len() < self.min && self.context.heals;
        if !must_replace && !must_heal {
            return None;
        }
        // Each peer that tries keeps what it got. So content that fits nowhere must not go round the whole cluster.
        let takers = if self.unfit > self.max { Vec::new() } else { self.choose_takers() };
        if !self.can_be_fetched() {
            return Some(self.move_without_source(&takers));
        }
        if takers.is_empty() {
            return self.reason_to_expect_taker().map(Step::Stuck);
        }
        if self.awaits_better_taker(&takers) {
            return Some(Step::Stuck(Obstacle::HolderAway));
        }
        Some(Step::Widen(takers))
    }

    /// A drain lacks no copy. So it waits for a silent peer, if `takers` would lower the spread or pass over a peer that the user named.
    fn awaits_better_taker(&self, takers: &[PeerId]) -> bool {
        let is_drained = |peer| {
            self.liveness(peer) == Liveness::Leaving { is_up: true } && self.found.is_complete_on(peer)
        };
        let named = &self.found.pin.named;
        if self.going.is_empty()
            || !self.going.iter().all(is_drained)
            || takers.iter().all(|taker| named.contains(taker))
        {
            return false;
        }
        let tags = &self.rule.tags;
        let holders = [self.keepers.as_slice(), takers].concat();
        let lowers_spread = tags.spread(&holders) < tags.spread(&self.found.pin.allocations);
        self.absent_takers()
            .iter()
            .any(|peer| named.contains(peer) || (lowers_spread && tags.raises_spread(peer, &holders)))
    }

    /// A silent holder may have the only complete copy, so only those go that are known to lack one.
    fn move_without_source(&self, takers: &[PeerId]) -> Step {
        let holders = [self.keepers.as_slice(), takers].concat();
        if self.only_partial_copies_go() && holders.len() >= self.min {
            Step::Narrow(holders)
        } else {
            Step::Stuck(Obstacle::NoSource)
        }
    }

    /// Says why a peer may take the pin later, although none can now. Narrowing now would leave it with fewer copies for good.
    fn reason_to_expect_taker(&self) -> Option<Obstacle> {
        if !self.absent_takers().is_empty() {
            return Some(Obstacle::HolderAway);
        }
        // A copy in flight may bring most of the blocks, and then this one fits beside it.
        let may_fit = |(peer, space): (&PeerId, &PeerSpace)| {
            space.may_share(self.found.size) && space.takes_pins && self.could_take(peer)
        };
        let may_wait = self.context.is_moving && self.keepers.len() >= self.min && self.unfit == 0;
        (may_wait && self.context.spaces.peers.iter().any(may_fit)).then_some(Obstacle::NoRoom)
    }

    fn could_take(&self, peer: &PeerId) -> bool {
        self.rule.allows(peer) && !self.found.pin.allocations.contains(peer)
    }

    /// Lists the peers that lack the pin and are expected back. Without healing, no peer is ever given up, so none is awaited.
    fn absent_takers(&self) -> Vec<PeerId> {
        let away = self.context.liveness.away(|peer| self.context.spaces.peers.contains_key(peer));
        away.filter(|peer| self.context.heals && self.could_take(peer)).copied().collect()
    }

    /// Chooses as many new holders as the maximum allows.
    fn choose_takers(&self) -> Vec<PeerId> {
        let may_confirm =
            |peer: &PeerId| self.context.spaces.peers.get(peer).is_some_and(|space| space.may_confirm);
        // A peer that gives up its copy does so only on the word of peers that may confirm.
        let must_confirm = self.going.iter().any(may_confirm);
        let has_surplus_copy = |peer: &&PeerId| {
            self.could_take(peer) && self.liveness(peer) == Liveness::Staying && may_confirm(peer)
        };
        let mut holders = self.keepers.clone();
        // These are listed only if they have the last complete copies.
        holders.extend(self.found.copies.keys().filter(has_surplus_copy).take(self.max - self.keepers.len()));
        while holders.len() < self.max
            && let Some(taker) = self.best_taker(&holders, |_, space| space.may_confirm || !must_confirm)
        {
            holders.push(taker);
        }
        holders.split_off(self.keepers.len())
    }

    /// Returns the best place for one more copy beside those on `staying`, among the peers that have room and that `admit` accepts.
    fn best_taker(&self, staying: &[PeerId], admit: impl Fn(&PeerId, &PeerSpace) -> bool) -> Option<PeerId> {
        let spaces = self.context.spaces;
        let holders = [staying, &self.going].concat();
        let size_on = |peer: &PeerId| self.found.size_on(peer);
        let candidates = spaces.least_full_first(size_on, |peer, space| {
            self.liveness(peer) == Liveness::Staying
                && spaces.can_take(peer, &holders, size_on(peer))
                && admit(peer, space)
        });
        // They are not ruled out, because two Kubos may have a path that their peers lack.
        let cut_off = Vec::from_iter(
            candidates.iter().copied().filter(|peer| spaces.is_cut_off(peer, self.found.sources())),
        );
        let occasion = Occasion {
            staying,
            named: &self.found.pin.named,
            doubtful: &cut_off,
            have_blocks: &self.found.have_most_blocks(),
            ..Occasion::default()
        };
        placement::order(candidates, &self.rule, occasion).first().copied()
    }
}

#[cfg(test)]
mod tests;
