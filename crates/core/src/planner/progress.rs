//! What the planner tells of its work.

use crate::Cid;
use std::time::Duration;

/// Why the planner cannot give a pin the copies that it should have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Obstacle {
    /// No running peer has a complete copy.
    NoSource,
    /// No peer can take another copy.
    NoRoom,
    /// A peer that is to hold the pin is silent, but not lost yet.
    HolderAway,
    /// A peer that is to hold the pin fails to fetch it, or does not answer.
    HolderFails,
    /// No peer that the pin's policy allows can take a copy.
    NoAllowedPeer,
}

impl Obstacle {
    /// All obstacles. Peers name one to each other by its place in this list.
    pub const ALL: [Self; 5] =
        [Self::NoSource, Self::NoRoom, Self::HolderAway, Self::HolderFails, Self::NoAllowedPeer];

    /// Returns the cause and the remedy, for an operator.
    pub fn explanation(self) -> &'static str {
        match self {
            Self::NoSource => {
                "no running peer has a complete copy: bring a holder back, or add the content again. Meanwhile a peer \
                 that can fetch from outside the cluster, if there is one, searches for it"
            }
            Self::NoRoom => {
                "no other peer has room for a copy: add a peer, free some space, or lower the factor. `pin add \
                 --shard` spreads a large pin over several peers"
            }
            Self::NoAllowedPeer => {
                "no other peer that their policy allows has room for a copy: add such a peer, or change the policy"
            }
            Self::HolderAway => "a peer that is to hold a copy is silent: bring it back, or drain it",
            Self::HolderFails => "a new holder does not get its copy: `cluster-ctl status` shows why",
        }
    }
}

/// The pins that have one obstacle.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stuck {
    /// What is in their way.
    pub obstacle: Obstacle,
    /// How many they are.
    pub pins: u64,
    /// One of them.
    pub example: Cid,
}

/// The planner's work at the moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Progress {
    /// Copies in flight.
    pub copies: u64,
    /// Their bytes.
    pub bytes: u64,
    /// Copies that were completed since the planner last was idle.
    pub copies_done: u64,
    /// Their bytes.
    pub bytes_done: u64,
    /// How long that took.
    pub busy_for: Duration,
    /// What the last sweep had to leave undone.
    pub stuck: Vec<Stuck>,
}

impl Progress {
    /// Estimates how long so many copies will take, by their bytes if these are known.
    pub fn time_for(&self, copies: u64, bytes: Option<u64>) -> Option<Duration> {
        let (left, done) = bytes
            .filter(|_| self.bytes_done > 0)
            .map_or((copies, self.copies_done), |bytes| (bytes, self.bytes_done));
        Duration::try_from_secs_f64(self.busy_for.as_secs_f64() * left as f64 / done as f64).ok()
    }
}
