//! Remembers the backups that a store's state descends from (internals/state.md#the-ancestry-of-a-store).
//!
//! Such a state lacks nothing of those backups but what was removed on purpose, however long ago. The record is a row that no
//! import, restore or cleanup carries over, so a store that may lack something does not have it.

use crate::ports::datastore::{Batch, Datastore, Durability, Snapshot, StoreError, Tree};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Key of the row in [`Tree::Meta`].
const KEY: &[u8] = b"backups";
const VERSION: u8 = 1;

/// Older backups are forgotten. They are then compared row by row.
const MAX_BACKUPS: usize = 2048;

/// Tells one backup from all others. It is a hash of the file's random header, so it needs no key, and reveals nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct BackupId(pub u64);

/// Backups, each after the time of its snapshot in milliseconds since 1970. The times only decide which are forgotten first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ancestry(BTreeSet<(u64, BackupId)>);

impl Ancestry {
    /// Reads the ancestry of a store. A damaged row counts as empty, which only keeps a file.
    ///
    /// # Errors
    /// When the store fails.
    pub fn read(view: &dyn Snapshot) -> Result<Self, StoreError> {
        let row = view.get(Tree::Meta, KEY)?.unwrap_or_default();
        let [VERSION, entries @ ..] = row.as_slice() else { return Ok(Self::default()) };
        let numbers = Vec::from_iter(entries.as_chunks::<8>().0.iter().copied().map(u64::from_be_bytes));
        Ok(Self(numbers.as_chunks::<2>().0.iter().map(|[time, id]| (*time, BackupId(*id))).collect()))
    }

    /// Adds these backups to the ancestry of `store`, which must have all that they have.
    ///
    /// # Errors
    /// When the store fails.
    pub fn add_to(self, store: &dyn Datastore) -> Result<(), StoreError> {
        let mut all = Self::read(&*store.snapshot()?)?;
        all.extend(self);
        let entries = all.0.iter().flat_map(|(time, id)| [*time, id.0]).flat_map(u64::to_be_bytes);
        let mut batch = Batch::new();
        batch.put(Tree::Meta, KEY, Vec::from_iter([VERSION].into_iter().chain(entries)));
        store.commit(batch, Durability::Flushed)
    }

    /// Adds the backups of another ancestry.
    pub fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
        while self.0.len() > MAX_BACKUPS {
            self.0.pop_first();
        }
    }

    /// Adds one backup.
    #[must_use]
    pub fn with(mut self, id: BackupId, created_unix_ms: u64) -> Self {
        self.0.insert((created_unix_ms, id));
        self
    }

    /// Returns whether it has this backup.
    pub fn contains(&self, id: BackupId) -> bool {
        self.0.iter().any(|(_, known)| *known == id)
    }

    /// Returns whether it has no backup.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
