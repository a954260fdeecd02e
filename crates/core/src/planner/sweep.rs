//! One pass over the pins that need the planner, those with the fewest living copies first. It reads only indexes that
//! list such pins.

use super::{Obstacle, Stuck, liveness::LivenessOfPeers};
use crate::{Backoff, PeerId, Pin, PinKey, pinset::holder_sets::HolderSet, placement::Layout};
use std::{
    collections::{BTreeSet, VecDeque},
    time::Duration,
};

/// The pauses between passes that change nothing, while pins are stuck.
pub(super) const PAUSES: Backoff = Backoff { first: Duration::from_secs(2), max: Duration::from_mins(10) };

/// A list of pins, in key order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    /// The pins that a peer has failed to pin for lack of room.
    Misfits(PeerId),
    /// The pins with more or fewer allocations than their factors allow.
    Irregular,
    /// The pins that are allocated to a peer.
    Allocated(PeerId),
}

/// The pins that the planner wants to read next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PageRequest {
    /// The list to read.
    pub source: Source,
    /// The last key that was read of it.
    pub after: Option<PinKey>,
    /// The most pins to read.
    pub limit: usize,
}

/// A part of a sweep: the pins of a list that have so many running holders. Misfits count as having none.
type Leg = (usize, Source);

/// Returns the leg that deals with the pins of `set`; `None` if they need nothing.
fn leg_of(set: &HolderSet, liveness: &LivenessOfPeers, layout: &Layout) -> Option<Leg> {
    let rule = layout.rule(&set.policy);
    let going = set.peers.iter().find(|peer| !liveness.of(peer).keeps_pins() || rule.forbids(peer));
    let source =
        going.map(|peer| Source::Allocated(*peer)).or(set.is_irregular().then_some(Source::Irregular))?;
    Some((set.peers.iter().filter(|peer| liveness.of(peer).is_up()).count(), source))
}

#[derive(Debug)]
pub(super) struct Sweep {
    /// The legs that are left, each with the last key that was read.
    legs: VecDeque<(Leg, Option<PinKey>)>,
    pub(super) stuck: Vec<Stuck>,
    /// Whether the sweep has changed a pin.
    pub(super) has_acted: bool,
}

impl Sweep {
    pub(super) fn over(sets: &[(HolderSet, u64)], liveness: &LivenessOfPeers, layout: &Layout) -> Self {
        let legs = BTreeSet::from_iter(sets.iter().filter_map(|(set, _)| leg_of(set, liveness, layout)));
        Self { legs: legs.into_iter().map(|leg| (leg, None)).collect(), stuck: Vec::new(), has_acted: false }
    }

    /// Puts the misfits of `peer` before all other pins.
    pub(super) fn add_misfits(&mut self, peer: PeerId) {
        let leg = (0, Source::Misfits(peer));
        if self.legs.iter().all(|(other, _)| *other != leg) {
            self.legs.push_front((leg, None));
        }
    }

    /// Returns where the sweep goes on; `None` at its end.
    pub(super) fn place(&self) -> Option<(Source, Option<PinKey>)> {
        self.legs.front().map(|((_, source), after)| (*source, after.clone()))
    }

    /// Returns whether `pin`, which is from the present list, belongs to the present leg.
    pub(super) fn concerns(&self, pin: &Pin, liveness: &LivenessOfPeers, layout: &Layout) -> bool {
        self.legs.front().is_some_and(|(leg, _)| {
            let needed = HolderSet::of(pin).map(|set| leg_of(&set, liveness, layout));
            needed == Some(Some(*leg)) || (needed == Some(None) && matches!(leg.1, Source::Misfits(_)))
        })
    }

    /// Goes on after `key`, or with the next leg if that is `None`.
    pub(super) fn advance(&mut self, key: Option<PinKey>) {
        match self.legs.front_mut() {
            Some((_, after)) if key.is_some() => *after = key,
            _ => drop(self.legs.pop_front()),
        }
    }

    pub(super) fn note(&mut self, obstacle: Obstacle, pin: &Pin) {
        match self.stuck.iter_mut().find(|stuck| stuck.obstacle == obstacle) {
            Some(stuck) => stuck.pins += 1,
            None => self.stuck.push(Stuck { obstacle, pins: 1, example: pin.cid }),
        }
    }
}
