//! Statistics of one or more simulation runs.

use std::ops::AddAssign;

/// Event counts of one or more simulation runs. A zero count means that the runs never exercised that case.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Summary {
    /// Operations that were acknowledged.
    pub acknowledged: u64,
    /// Operations that were rejected, for example because of a failed precondition.
    pub rejected: u64,
    /// Operations whose outcome the client never learned, or that were lost in a crash.
    pub unknown: u64,
    /// Retried requests that were recognised as duplicates by their ID.
    pub repeated: u64,
    /// Blocks that were written.
    pub blocks: u64,
    /// Blocks from other replicas that were merged.
    pub merged: u64,
    /// Power failures.
    pub crashes: u64,
    /// Commits that failed.
    pub failed_commits: u64,
    /// Messages that were lost, including those lost to partitions.
    pub lost_messages: u64,
    /// Copies that were unpinned while their pin stayed in the pinset.
    pub released: u64,
    /// Pin requests that failed for lack of space or of a source.
    pub refused_fetches: u64,
    /// Announcements of heads that were sent.
    pub announcements: u64,
    /// Questions to partners.
    pub questions: u64,
    /// Reconciliations that were completed.
    pub reconciled: u64,
    /// Reconciliations that were given up, not counting those that a power failure ended.
    pub cut: u64,
    /// Prunings that a replica began.
    pub prunings: u64,
    /// Backups that were restored.
    pub restores: u64,
    /// Checks of a replica's counters and other derived rows against recomputed values.
    pub audits: u64,
    /// Virtual time, in milliseconds.
    pub millis: u64,
}

impl AddAssign for Summary {
    fn add_assign(&mut self, other: Self) {
        self.acknowledged += other.acknowledged;
        self.rejected += other.rejected;
        self.unknown += other.unknown;
        self.repeated += other.repeated;
        self.blocks += other.blocks;
        self.merged += other.merged;
        self.crashes += other.crashes;
        self.failed_commits += other.failed_commits;
        self.lost_messages += other.lost_messages;
        self.released += other.released;
        self.refused_fetches += other.refused_fetches;
        self.announcements += other.announcements;
        self.questions += other.questions;
        self.reconciled += other.reconciled;
        self.cut += other.cut;
        self.prunings += other.prunings;
        self.restores += other.restores;
        self.audits += other.audits;
        self.millis += other.millis;
    }
}

impl std::fmt::Display for Summary {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "{} operations acknowledged, {} refused, {} unknown, {} recognised as repeated; {} blocks written, {} merged; {} power failures, {} failed commits, {} messages lost; {} surplus copies released, {} fetches without space or source; {} announcements, {} questions; {} reconciliations completed, {} cut; {} prunings, {} backups restored; {} recounts; {:.1} hours of virtual time",
            self.acknowledged,
            self.rejected,
            self.unknown,
            self.repeated,
            self.blocks,
            self.merged,
            self.crashes,
            self.failed_commits,
            self.lost_messages,
            self.released,
            self.refused_fetches,
            self.announcements,
            self.questions,
            self.reconciled,
            self.cut,
            self.prunings,
            self.restores,
            self.audits,
            self.millis as f64 / 3_600_000.0
        )
    }
}
