//! Statistics of one or more simulation runs.

use std::ops::AddAssign;

/// Event counts of one or more simulation runs. A zero count means that the runs never exercised that case.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RaftSummary {
    /// Changes that were acknowledged.
    pub acknowledged: u64,
    /// Changes that were refused, because their precondition did not hold or there was no pin to remove.
    pub rejected: u64,
    /// The number of changes whose outcome the client never learned.
    pub unknown: u64,
    /// Retried requests that were recognised as duplicates by their ID.
    pub repeated: u64,
    /// Strongly consistent reads.
    pub strong_reads: u64,
    /// The number of reads served directly from a peer's local store.
    pub local_reads: u64,
    /// The number of Raft RPCs delivered.
    pub messages: u64,
    /// The number of Raft RPCs and replies that the network dropped.
    pub lost_messages: u64,
    /// Power failures.
    pub crashes: u64,
    /// Restarts after a graceful shutdown.
    pub restarts: u64,
    /// Disks that were replaced by empty ones.
    pub lost_disks: u64,
    /// Writes that failed.
    pub failed_writes: u64,
    /// Membership changes.
    pub member_changes: u64,
    /// How often the leader changed.
    pub leaders: u64,
    /// Virtual time, in milliseconds.
    pub millis: u64,
    /// A hash of the event sequence, for checking that a seed reproduces the same run.
    pub course: u64,
}

impl AddAssign for RaftSummary {
    fn add_assign(&mut self, other: Self) {
        self.acknowledged += other.acknowledged;
        self.rejected += other.rejected;
        self.unknown += other.unknown;
        self.repeated += other.repeated;
        self.strong_reads += other.strong_reads;
        self.local_reads += other.local_reads;
        self.messages += other.messages;
        self.lost_messages += other.lost_messages;
        self.crashes += other.crashes;
        self.restarts += other.restarts;
        self.lost_disks += other.lost_disks;
        self.failed_writes += other.failed_writes;
        self.member_changes += other.member_changes;
        self.leaders += other.leaders;
        self.millis += other.millis;
        // Combine the digests by addition, so that the result does not depend on the order in which runs finish.
        self.course = self.course.wrapping_add(other.course);
    }
}

impl std::fmt::Display for RaftSummary {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "{} changes acknowledged, {} refused, {} unknown, {} recognised as repeated; {} strong and {} local reads; {} messages, {} lost; {} power failures, {} restarts, {} lost disks, {} failed writes, {} changes of members, {} leaders; {:.1} hours of virtual time; course {:016x}",
            self.acknowledged,
            self.rejected,
            self.unknown,
            self.repeated,
            self.strong_reads,
            self.local_reads,
            self.messages,
            self.lost_messages,
            self.crashes,
            self.restarts,
            self.lost_disks,
            self.failed_writes,
            self.member_changes,
            self.leaders,
            self.millis as f64 / 3_600_000.0,
            self.course,
        )
    }
}
