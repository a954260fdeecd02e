//! Derives the kinds and numbers of faults in a simulation run from its random seed.

use crate::crdt::Chance;
use std::time::Duration;

/// The fault settings of one simulation run. Rates are per thousand.
#[derive(Debug, Clone)]
pub(super) struct Faults {
    /// How many members the cluster starts with.
    pub(super) founders: usize,
    /// Number of extra peers that may join the cluster later.
    pub(super) spares: usize,
    pub(super) keys: usize,
    pub(super) clients: usize,
    /// How many requests each client makes.
    pub(super) requests: u64,
    /// How long the simulation keeps injecting faults.
    pub(super) duration: Duration,
    /// Upper bound of the normal disk latency, in milliseconds.
    pub(super) disk: u64,
    /// Upper bound of the normal network latency, in milliseconds.
    pub(super) way: u64,
    pub(super) lost: u32,
    /// Messages per thousand that are delayed by up to several seconds.
    pub(super) slow: u32,
    pub(super) crashes: u64,
    pub(super) restarts: u64,
    pub(super) pauses: u64,
    pub(super) partitions: u64,
    pub(super) failed_writes: u64,
    pub(super) clock_jumps: u64,
    /// How many times to replace a peer's disk with an empty one.
    pub(super) lost_disks: u64,
    pub(super) member_changes: u64,
    /// The number of Raft log entries between snapshots, and the number of entries that are kept in the log although a
    /// snapshot covers them.
    pub(super) snapshot: (u64, u64),
    /// Number of strongly consistent reads that the simulator makes on top of the clients' reads.
    pub(super) reads: u64,
}

/// A snapshot threshold that no run reaches, which effectively disables snapshots.
const NO_SNAPSHOTS: u64 = 10_000;

impl Faults {
    /// Returns whether Raft snapshots and log compaction are enabled in this run.
    pub(super) fn has_snapshots(&self) -> bool {
        self.snapshot.0 < NO_SNAPSHOTS
    }

    pub(super) fn of(chance: &mut Chance) -> Self {
        // Randomly disable each kind of fault, so that some runs test a fault in isolation.
        let mut up_to = |max: u64| if chance.permille(400) { 0 } else { chance.within(1..max + 1) };
        let crashes = up_to(5);
        let restarts = up_to(2);
        let pauses = up_to(4);
        let partitions = up_to(4);
        let failed_writes = up_to(3);
        let clock_jumps = up_to(3);
        let member_changes = up_to(5);
        let lost = up_to(120) as u32;
        let slow = up_to(60) as u32;
        // Never combine lost disks with membership changes. After a peer loses its disk, the remaining majority must
        // remove it from the voters, and another membership change would interfere with that.
        let lost_disks = if member_changes == 0 { chance.within(0..4) } else { 0 };
        let threshold = if chance.permille(600) { chance.within(5..40) } else { NO_SNAPSHOTS };
        Self {
            founders: if chance.permille(700) { 3 } else { 5 },
            spares: if member_changes == 0 { 0 } else { 1 + chance.index(2) },
            keys: 1 + chance.index(3),
            clients: 2 + chance.index(4),
            requests: chance.within(4..14),
            duration: Duration::from_millis(chance.within(3_000..9_000) + 1_500 * lost_disks),
            disk: chance.within(0..12),
            way: chance.within(1..20),
            lost,
            slow,
            crashes,
            restarts,
            pauses,
            partitions,
            failed_writes,
            clock_jumps,
            lost_disks,
            member_changes,
            snapshot: (threshold, threshold / 4),
            reads: chance.within(10..60),
        }
    }
}
