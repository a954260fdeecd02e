//! Chooses the copies to move so that all peers hold the same share of their capacity (reference/copies.md#rebalance).
//!
//! The peers give in turn, the fullest first. A copy moves only from above the mean fill to below it, so none moves back.
//! The fills are read once and then kept up to date here, because Kubo reports no less before it collects garbage.

use super::{Mover, PinCopies, Swap};
use crate::{PeerId, Pin, PinKey, pinset::holder_sets::HolderSet, placement::PeerSpaces};
use std::collections::BTreeMap;

/// A fill that differs from the mean by less than this part of it is even enough.
const TOLERANCE: f64 = 0.015;

/// One turn of all givers.
#[derive(Debug, Clone, Copy)]
struct Pass {
    /// A giver is compared with the peers that share so many of its tags. The spread of pins over regions can keep one
    /// region fuller than another, but not one peer fuller than its neighbour.
    depth: usize,
    /// Whether a copy may take a peer beyond the mean. Large pins do, so they are used only for what small ones leave.
    may_cross: bool,
}

/// The state of one rebalance.
#[derive(Debug, Clone)]
pub struct Balance {
    /// All running peers.
    spaces: PeerSpaces,
    /// The bytes of each peer that takes part, with the moves so far.
    held: BTreeMap<PeerId, u64>,
    /// The passes that are left, the present one last.
    passes: Vec<Pass>,
    /// The peers that are still to give in this pass, the present one last.
    givers: Vec<PeerId>,
    /// The last key that was read of the present giver's pins.
    after: Option<PinKey>,
}

impl Balance {
    /// Begins a rebalance among those `spaces` that know their fill, and for which `stays` is true.
    pub fn new(spaces: PeerSpaces, stays: impl Fn(&PeerId) -> bool) -> Self {
        let able = spaces
            .peers
            .iter()
            .filter(|(peer, space)| stays(peer) && space.may_confirm && space.capacity > 0);
        let held = able.filter_map(|(peer, space)| Some((*peer, space.held?))).collect();
        let deepest = spaces.layout.rule("").tags.depth();
        let passes_at = |depth| [true, true, false].map(|may_cross| Pass { depth, may_cross });
        let passes = (0..=deepest).rev().flat_map(passes_at).collect();
        let mut balance = Self { spaces, held, passes, givers: Vec::new(), after: None };
        balance.line_up_givers();
        balance.skip_to_giver();
        balance
    }

    /// Returns the bytes that each peer holds after the moves so far.
    pub fn held(&self) -> &BTreeMap<PeerId, u64> {
        &self.held
    }

    fn line_up_givers(&mut self) {
        let mut givers = Vec::from_iter(self.held.keys().copied());
        givers.sort_by(|a, b| self.fill(a).total_cmp(&self.fill(b)));
        self.givers = givers;
    }

    fn skip_to_giver(&mut self) {
        while let Some(pass) = self.passes.last() {
            match self.givers.last() {
                Some(giver) if self.has_too_much(giver, pass.depth) => return,
                Some(_) => drop((self.givers.pop(), self.after.take())),
                None => {
                    self.passes.pop();
                    self.line_up_givers();
                }
            }
        }
        self.givers.clear();
    }

    /// Lists the peers that share the first `depth` tags of `peer`.
    fn neighbours(&self, peer: &PeerId, depth: usize) -> Vec<PeerId> {
        let rule = self.spaces.layout.rule("");
        let tags = |peer| rule.tags.of(peer).iter().take(depth);
        self.held.keys().filter(|other| tags(*other).eq(tags(peer))).copied().collect()
    }

    fn has_too_much(&self, giver: &PeerId, depth: usize) -> bool {
        let neighbours = self.neighbours(giver, depth);
        let is_repeated = depth > 0 && neighbours == self.neighbours(giver, depth - 1);
        let mean = self.mean(&neighbours);
        !is_repeated && neighbours.iter().any(|taker| self.is_uneven(giver, taker, mean))
    }

    fn taker(&self, pin: &Pin, size_on: impl Fn(&PeerId) -> u64) -> Option<PeerId> {
        let giver = self.givers.last().filter(|giver| !pin.named.contains(giver))?;
        let set = HolderSet::of(pin).filter(|set| !set.is_irregular() && set.peers.contains(giver))?;
        let others = Vec::from_iter(set.peers.iter().copied().filter(|peer| peer != giver));
        let rule = self.spaces.layout.rule(&set.policy);
        let is_as_good = |taker: &PeerId| rule.allows(taker) && rule.tags.is_as_far(taker, giver, &others);
        let pass = self.passes.last()?;
        let neighbours = self.neighbours(giver, pass.depth);
        let allowed = Vec::from_iter(neighbours.iter().copied().filter(is_as_good));
        // If the two means differ, a peer that goes beyond either may have to undo that in a later pass.
        let means = [self.mean(&neighbours), self.mean(&allowed)];
        let share = |peer| size_on(peer) as f64 / self.spaces.peers[peer].capacity as f64;
        let suits = |taker, mean: f64| {
            let given = self.fill(giver) - share(giver);
            let taken = self.fill(taker) + share(taker);
            let stay_on_their_sides = given >= mean * (1.0 - TOLERANCE) && taken <= mean * (1.0 + TOLERANCE);
            self.is_uneven(giver, taker, mean)
                && (stay_on_their_sides || (pass.may_cross && given >= taken * (1.0 - TOLERANCE)))
        };
        let able = allowed.iter().filter(|taker| {
            // Otherwise the fills would be evened by storing shared blocks twice.
            size_on(taker) / 2 <= size_on(giver)
                && means.iter().all(|mean| suits(*taker, *mean))
                && self.spaces.can_take(taker, &set.peers, size_on(taker))
        });
        able.min_by(|a, b| self.fill(a).total_cmp(&self.fill(b))).copied()
    }

    fn is_uneven(&self, giver: &PeerId, taker: &PeerId, mean: f64) -> bool {
        let excess = self.fill(giver) - mean;
        let lack = mean - self.fill(taker);
        excess.min(lack) > 0.0 && excess.max(lack) > mean * TOLERANCE
    }

    fn mean(&self, pool: &[PeerId]) -> f64 {
        let capacity: f64 = pool.iter().map(|peer| self.spaces.peers[peer].capacity as f64).sum();
        pool.iter().map(|peer| self.held[peer] as f64).sum::<f64>() / capacity
    }

    fn fill(&self, peer: &PeerId) -> f64 {
        self.held[peer] as f64 / self.spaces.peers[peer].capacity as f64
    }
}

impl Mover for Balance {
    fn place(&self) -> Option<(PeerId, Option<PinKey>)> {
        self.givers.last().map(|giver| (*giver, self.after.clone()))
    }

    fn advance(&mut self, key: Option<PinKey>) {
        self.after = key;
        if self.after.is_none() {
            self.givers.pop();
        }
        self.skip_to_giver();
    }

    fn concerns(&self, pin: &Pin) -> bool {
        self.taker(pin, |_| 0).is_some()
    }

    fn offer(&mut self, found: &PinCopies) -> Option<Swap> {
        let is_settled = found.size > 0 && found.is_settled();
        let giver = *self.givers.last()?;
        let taker = self.taker(&found.pin, |peer| found.size_on(peer)).filter(|_| is_settled)?;
        // A pin that has fewer holders than its maximum gains one instead.
        if HolderSet::of(&found.pin).is_some_and(|set| set.peers.len() == set.max) {
            self.held.entry(giver).and_modify(|held| *held = held.saturating_sub(found.size_on(&giver)));
        }
        self.held.entry(taker).and_modify(|held| *held = held.saturating_add(found.size_on(&taker)));
        self.spaces.reserve(&taker, found.size_on(&taker));
        Some(Swap { giver, taker })
    }
}
