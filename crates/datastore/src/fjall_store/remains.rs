//! Decides when to compact the index keyspace to get rid of deletion markers.
//!
//! A deleted row leaves a deletion marker until a compaction reaches the last level. Some indexes are used as
//! queues, so they accumulate deletion markers quickly, and every scan has to skip over them.

use std::sync::atomic::{AtomicU64, Ordering};

/// Fewer deletion markers than this do not justify a compaction: skipping them takes only a few milliseconds.
const FEW: u64 = 10_000;

/// One extra deletion marker is tolerated per this many rows, because larger keyspaces are more expensive to
/// compact.
const ROWS_PER_MARK: u64 = 100;

/// Counts the deletion markers in the index keyspace, and detects whether the store is idle.
#[derive(Debug, Default)]
pub(super) struct Remains {
    deleted: AtomicU64,
    /// The `last_commit` passed to the previous call of [`Remains::are_due`].
    seen: AtomicU64,
}

impl Remains {
    /// Adds the rows deleted by a commit to the deletion marker count.
    pub(super) fn add(&self, deleted: usize) {
        self.deleted.fetch_add(deleted as u64, Ordering::Relaxed);
    }

    /// Returns whether to compact now: nothing was committed since the previous call, and there are many
    /// deletion markers relative to `rows`. If so, resets the deletion marker count.
    pub(super) fn are_due(&self, last_commit: u64, rows: u64) -> bool {
        let at_rest = self.seen.swap(last_commit, Ordering::Relaxed) == last_commit;
        let many = self.deleted.load(Ordering::Relaxed) >= FEW + rows / ROWS_PER_MARK;
        if at_rest && many {
            self.deleted.store(0, Ordering::Relaxed);
        }
        at_rest && many
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_marks_are_due_once_and_only_at_rest() {
        let remains = Remains::default();
        remains.add(19_999);
        assert!(!remains.are_due(1, 1_000_000), "not at rest");
        assert!(!remains.are_due(1, 1_000_000), "one too few");
        remains.add(1);
        assert!(!remains.are_due(2, 1_000_000), "not at rest");
        assert!(remains.are_due(2, 1_000_000));
        assert!(!remains.are_due(2, 1_000_000), "done");
    }
}
