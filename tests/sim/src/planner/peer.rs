//! One simulated peer. Pins and peers are known by their numbers.

use cluster_core::{
    UnixMillis,
    planner::{CopyState, Planner, PlannerConfig},
};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// A pin's allocations. Of two versions, the greater wins.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Version {
    pub(super) number: u64,
    pub(super) author: usize,
    pub(super) holders: Vec<usize>,
}

/// A change on its way to a peer.
pub(super) struct Change {
    pub(super) arrives: u64,
    /// The side of the partition on which it was made, if there was one.
    pub(super) side: Option<bool>,
    pub(super) pin: usize,
    pub(super) version: Version,
}

pub(super) struct Peer {
    pub(super) config: PlannerConfig,
    pub(super) planner: Planner,
    pub(super) is_running: bool,
    /// Whether it has died for good, with its disk.
    pub(super) is_destroyed: bool,
    pub(super) is_draining: bool,
    pub(super) on_small_side: bool,
    /// When each other peer was last heard.
    pub(super) heard: Vec<Option<u64>>,
    /// How far its clocks are off, in milliseconds, and how many of their milliseconds make a second.
    pub(super) skew: (u64, u64),
    pub(super) region: Option<u64>,
    pub(super) capacity: u64,
    pub(super) used: u64,
    pub(super) misfits: u64,

    pub(super) pinset: Vec<Version>,
    /// By its pinset: how many pins each peer has, and which pins have too many or too few holders.
    pub(super) counts: Vec<u64>,
    pub(super) irregular: BTreeSet<usize>,
    pub(super) inbox: VecDeque<Change>,

    /// The pins of which it has a complete copy.
    pub(super) copies: BTreeSet<usize>,
    /// The pins that it should have and lacks, each with its state and the time of the next attempt.
    pub(super) lacking: BTreeMap<usize, (CopyState, u64)>,
    pub(super) surplus: BTreeSet<usize>,
    /// Bytes that it has fetched towards its next copy.
    pub(super) fetched: u64,
}

impl Peer {
    pub(super) fn takes_pins(&self) -> bool {
        !self.is_draining && self.used < self.capacity
    }

    pub(super) fn clock(&self, seconds: u64) -> UnixMillis {
        UnixMillis(self.skew.0 + seconds * self.skew.1)
    }

    /// Stops the peer. It forgets all that is not on its disk.
    pub(super) fn stop(&mut self) {
        self.is_running = false;
        self.misfits = 0;
        self.planner = Planner::new(self.config.clone());
        self.heard.fill(None);
    }

    /// Takes in a version of `pin`, whose factors are `min` and `max`. `me` is this peer's number.
    pub(super) fn apply(&mut self, me: usize, pin: usize, version: Version, (min, max): (usize, usize)) {
        if version <= self.pinset[pin] {
            return;
        }
        self.pinset[pin].holders.iter().for_each(|holder| self.counts[*holder] -= 1);
        version.holders.iter().for_each(|holder| self.counts[*holder] += 1);
        let set = |set: &mut BTreeSet<usize>, is_in| if is_in { set.insert(pin) } else { set.remove(&pin) };
        set(&mut self.irregular, !(min..=max).contains(&version.holders.len()));
        let is_allocated = version.holders.contains(&me);
        let has_copy = self.copies.contains(&pin);
        set(&mut self.surplus, has_copy && !is_allocated);
        if is_allocated && !has_copy {
            self.lacking.entry(pin).or_insert((CopyState::Fetching, 0));
        } else {
            self.lacking.remove(&pin);
        }
        self.pinset[pin] = version;
    }

    /// Returns what the peer says about `pin`; `None` if it is not allocated to it, as far as it knows.
    pub(super) fn state_of(&self, pin: usize) -> Option<CopyState> {
        let is_complete = self.copies.contains(&pin) && !self.surplus.contains(&pin);
        if is_complete { Some(CopyState::Complete) } else { self.lacking.get(&pin).map(|(state, _)| *state) }
    }
}
