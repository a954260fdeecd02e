//! A small cache of the rows that were written or looked up last.
//!
//! A new pin, its tracker row and its claim are read several times within milliseconds. Each search of a memtable
//! follows some twenty pointers, most of them to memory that the processor has not cached.

use cluster_core::ports::datastore::Tree;
use fjall::Slice;
use parking_lot::{Mutex, MutexGuard};
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use xxhash_rust::xxh3::xxh3_64;

/// Number of rows in the cache. A row replaces the one whose key has the same hash.
const SLOTS: usize = 16_384;

/// Longer values are not cached, which bounds the cache's memory.
const MAX_VALUE: usize = 1024;

/// Returns whether the rows of a tree are usually looked up right after they are written.
pub(super) fn is_read_soon(tree: Tree) -> bool {
    matches!(tree, Tree::Pins | Tree::Tracker | Tree::Tables | Tree::TableIndex)
}

/// Holds the latest value of some keys. Every write to a key that is looked up here must be passed to
/// [`LatestRows::note`], before any snapshot shows it.
pub(super) struct LatestRows {
    slots: Vec<Mutex<Option<LatestRow>>>,
    /// The number of the last commit that has begun.
    newest: AtomicU64,
}

struct LatestRow {
    commit: u64,
    key: Slice,
    /// `None` if there is no such row.
    value: Option<Slice>,
}

impl LatestRows {
    pub(super) fn new() -> Self {
        Self { slots: (0..SLOTS).map(|_| Mutex::new(None)).collect(), newest: AtomicU64::new(0) }
    }

    /// Must be called before the rows of a commit are noted or forgotten.
    pub(super) fn begin(&self, commit: u64) {
        self.newest.store(commit, SeqCst);
    }

    /// Notes that the commit with the number `commit` has written `key`, or deleted it if `value` is `None`.
    pub(super) fn note(&self, commit: u64, key: Slice, value: Option<Slice>) {
        let mut slot = self.slot(&key);
        // Empty rows are entries of indexes, which are read in ranges.
        match value.filter(|value| (1..=MAX_VALUE).contains(&value.len())) {
            Some(value) => *slot = Some(LatestRow { commit, key, value: Some(value) }),
            None => drop(slot.take_if(|row| row.key == key)),
        }
    }

    /// Notes what a snapshot of `commit` has found, unless a later commit may have changed it.
    pub(super) fn note_found(&self, commit: u64, key: &[u8], value: Option<&[u8]>) {
        let mut slot = self.slot(key);
        if self.newest.load(SeqCst) <= commit && value.is_none_or(|value| value.len() <= MAX_VALUE) {
            // A copy, because the engine's value would keep its whole block in memory.
            *slot = Some(LatestRow { commit, key: key.into(), value: value.map(Slice::from) });
        }
    }

    /// Forgets all rows, in place of noting each of a large batch.
    pub(super) fn clear(&self) {
        self.slots.iter().for_each(|slot| *slot.lock() = None);
    }

    /// Returns what `key` had after the commit with the number `commit`, if that is cached.
    pub(super) fn get(&self, commit: u64, key: &[u8]) -> Option<Option<Vec<u8>>> {
        let slot = self.slot(key);
        let row = slot.as_ref().filter(|row| row.commit <= commit && *row.key == *key)?;
        Some(row.value.as_deref().map(<[u8]>::to_vec))
    }

    fn slot(&self, key: &[u8]) -> MutexGuard<'_, Option<LatestRow>> {
        self.slots[xxh3_64(key) as usize % SLOTS].lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_only_with_the_latest_value_and_only_to_snapshots_that_show_it() {
        let rows = LatestRows::new();
        rows.note(5, "key".into(), Some("old".into()));
        rows.note(7, "key".into(), Some("new".into()));
        assert_eq!([rows.get(6, b"key"), rows.get(7, b"key")], [None, Some(Some(b"new".to_vec()))]);
        assert_eq!(rows.get(7, b"other"), None);
        for replacement in [None, Some(vec![0; MAX_VALUE + 1].into())] {
            rows.note(8, "key".into(), Some("new".into()));
            rows.note(9, "key".into(), replacement);
            assert_eq!(rows.get(9, b"key"), None);
        }
    }

    #[test]
    fn keeps_what_was_found_only_until_a_commit_may_have_changed_it() {
        let rows = LatestRows::new();
        rows.note_found(5, b"key", None);
        assert_eq!([rows.get(4, b"key"), rows.get(6, b"key")], [None, Some(None)]);
        rows.begin(6);
        rows.note(6, "key".into(), Some("".into()));
        rows.note_found(5, b"key", None);
        assert_eq!(rows.get(6, b"key"), None);
    }
}
