//! Decides when to compact the index keyspace to get rid of deletion markers.
//!
//! A deleted row leaves a deletion marker until a compaction reaches the last level. Some indexes are used as
//! queues, so they accumulate deletion markers quickly, and every scan has to skip over them.

use std::sync::atomic::{AtomicU64, Ordering};

/// Fewer deletion markers than this do not justify a compaction: skipping them takes only a few milliseconds.
const MIN_MARKERS: u64 = 10_000;

/// One extra deletion marker is tolerated per this many rows, because larger keyspaces are more expensive to
/// compact.
const ROWS_PER_MARKER: u64 = 100;

/// Counts the deletion markers in the index keyspace, and detects whether the store is idle.
#[derive(Debug, Default)]
pub(super) struct DeletionMarkers {
    deleted: AtomicU64,
    /// The `last_commit` passed to the previous call of [`DeletionMarkers::should_merge`].
    seen: AtomicU64,
}

impl DeletionMarkers {
    /// Adds the rows deleted by a commit to the deletion marker count.
    pub(super) fn add(&self, deleted: usize) {
        self.deleted.fetch_add(deleted as u64, Ordering::Relaxed);
    }

    /// Returns whether to compact now: nothing was committed since the previous call, and there are many
    /// deletion markers relative to `rows`. If so, resets the deletion marker count.
    pub(super) fn should_merge(&self, last_commit: u64, rows: u64) -> bool {
        let is_idle = self.seen.swap(last_commit, Ordering::Relaxed) == last_commit;
        let many = self.deleted.load(Ordering::Relaxed) >= MIN_MARKERS + rows / ROWS_PER_MARKER;
        if is_idle && many {
            self.deleted.store(0, Ordering::Relaxed);
        }
        is_idle && many
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_markers_are_merged_once_and_only_when_idle() {
        let markers = DeletionMarkers::default();
        markers.add(19_999);
        assert!(!markers.should_merge(1, 1_000_000), "not idle");
        assert!(!markers.should_merge(1, 1_000_000), "one too few");
        markers.add(1);
        assert!(!markers.should_merge(2, 1_000_000), "not idle");
        assert!(markers.should_merge(2, 1_000_000));
        assert!(!markers.should_merge(2, 1_000_000), "done");
    }
}
