//! Decides when to get rid of the rows that every scan has to skip.
//!
//! A deleted row leaves a deletion marker until a compaction reaches the last level. Some indexes are used as queues, and
//! each block of the history replaces a head, so they gather markers quickly. An overwritten row, such as a counter, stays
//! until its memtable is flushed. A store to which nobody writes does neither by itself.

use super::layout::Space;
use cluster_core::ports::datastore::Write;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Fewer deletion markers than this do not justify a compaction: skipping them takes only a few milliseconds.
const MIN_MARKERS: u64 = 10_000;

/// The same for [`Space::Small`], where each upload and many rounds of jobs skip them.
const MIN_SMALL_MARKERS: u64 = 1000;

/// One extra deletion marker is tolerated per this many rows, because larger keyspaces are more expensive to
/// compact.
const ROWS_PER_MARKER: u64 = 100;

/// Nearly every commit overwrites some rows of [`Space::Small`]. So many justify a flush.
const MIN_COMMITS: u64 = 100;

/// Counts what commits leave behind, and detects whether the store is idle.
#[derive(Debug, Default)]
pub(super) struct DeadRows {
    /// The deletion markers of each keyspace.
    markers: [AtomicU64; Space::ALL.len()],
    commits: AtomicU64,
    /// The `last_commit` passed to the previous call of [`DeadRows::is_idle`].
    seen: AtomicU64,
}

/// Resets `count` if it has reached `enough`, and returns whether it has.
fn take(count: &AtomicU64, enough: u64) -> bool {
    let has_enough = count.load(Relaxed) >= enough;
    if has_enough {
        count.store(0, Relaxed);
    }
    has_enough
}

impl DeadRows {
    /// Counts a commit.
    pub(super) fn count(&self, writes: &[Write]) {
        self.commits.fetch_add(1, Relaxed);
        for deletion in writes.iter().filter(|write| write.value.is_none()) {
            self.markers[Space::of(deletion.tree) as usize].fetch_add(1, Relaxed);
        }
    }

    /// Returns whether nothing was committed since the previous call.
    pub(super) fn is_idle(&self, last_commit: u64) -> bool {
        self.seen.swap(last_commit, Relaxed) == last_commit
    }

    /// Returns whether `space` has so many deletion markers among its `rows` that it should be compacted. If so, the count
    /// begins anew.
    pub(super) fn take_markers(&self, space: Space, rows: u64) -> bool {
        let least = if space == Space::Small { MIN_SMALL_MARKERS } else { MIN_MARKERS };
        take(&self.markers[space as usize], least + rows / ROWS_PER_MARKER)
    }

    /// Returns whether the memtable of [`Space::Small`] should be flushed. If so, the count begins anew.
    pub(super) fn take_versions(&self) -> bool {
        take(&self.commits, MIN_COMMITS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_store_is_idle_between_two_looks_without_a_commit() {
        let dead = DeadRows::default();
        assert_eq!([1, 1, 2, 2].map(|last| dead.is_idle(last)), [false, true, false, true]);
    }

    #[test]
    fn many_markers_are_merged_once() {
        let dead = DeadRows::default();
        dead.markers[Space::Indexes as usize].store(19_999, Relaxed);
        assert!(!dead.take_markers(Space::Indexes, 1_000_000), "one too few");
        dead.markers[Space::Indexes as usize].store(20_000, Relaxed);
        assert!(!dead.take_markers(Space::Small, 0), "they are in another keyspace");
        assert!(dead.take_markers(Space::Indexes, 1_000_000));
        assert!(!dead.take_markers(Space::Indexes, 1_000_000), "done");
    }
}
