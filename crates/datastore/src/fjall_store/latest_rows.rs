//! A small cache of the rows that were written last.
//!
//! A new pin and its tracker row are read three times within milliseconds of being written. Each search of a memtable
//! follows some twenty pointers, most of them to memory that the processor has not cached.

use cluster_core::ports::datastore::Tree;
use fjall::Slice;
use parking_lot::{Mutex, MutexGuard};
use xxhash_rust::xxh3::xxh3_64;

/// Number of rows in the cache. A row replaces the one whose key has the same hash.
const SLOTS: usize = 4096;

/// Longer values are not cached, which bounds the cache's memory.
const MAX_VALUE: usize = 1024;

/// Returns whether the rows of a tree are usually looked up right after they are written.
pub(super) fn is_read_soon(tree: Tree) -> bool {
    matches!(tree, Tree::Pins | Tree::Tracker | Tree::Tables | Tree::TableIndex)
}

/// Holds the latest value of some keys. Every write to a key that is looked up here must be passed to
/// [`LatestRows::note`], before any snapshot shows it.
pub(super) struct LatestRows(Vec<Mutex<Option<LatestRow>>>);

struct LatestRow {
    commit: u64,
    key: Slice,
    value: Slice,
}

impl LatestRows {
    pub(super) fn new() -> Self {
        Self((0..SLOTS).map(|_| Mutex::new(None)).collect())
    }

    /// Notes that the commit with the number `commit` has written `key`, or deleted it if `value` is `None`.
    pub(super) fn note(&self, commit: u64, key: Slice, value: Option<Slice>) {
        let mut slot = self.slot(&key);
        *slot = value.filter(|value| value.len() <= MAX_VALUE).map(|value| LatestRow { commit, key, value });
    }

    /// Forgets all rows, in place of noting each of a large batch.
    pub(super) fn clear(&self) {
        self.0.iter().for_each(|slot| *slot.lock() = None);
    }

    /// Returns the value that `key` had after the commit with the number `commit`, if it is cached.
    pub(super) fn get(&self, commit: u64, key: &[u8]) -> Option<Vec<u8>> {
        let slot = self.slot(key);
        slot.as_ref().filter(|row| row.commit <= commit && *row.key == *key).map(|row| row.value.to_vec())
    }

    fn slot(&self, key: &[u8]) -> MutexGuard<'_, Option<LatestRow>> {
        self.0[xxh3_64(key) as usize % SLOTS].lock()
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
        assert_eq!([rows.get(6, b"key"), rows.get(7, b"key")], [None, Some(b"new".to_vec())]);
        assert_eq!(rows.get(7, b"other"), None);
        for replacement in [None, Some(vec![0; MAX_VALUE + 1].into())] {
            rows.note(8, "key".into(), Some("new".into()));
            rows.note(9, "key".into(), replacement);
            assert_eq!(rows.get(9, b"key"), None);
        }
    }
}
