//! Proves that a store knows everything that has happened to the blocks on a disk (ADR 0039).
//!
//! Each start of a peer begins a *run* with a random ID, and counts the changes of its node. The count goes to the store first,
//! and then to the disks. A single ID would not do: an old copy of the store has it too, and would count on past a disk that is away.

use crate::{
    pinset::{RowReader, RowWriter},
    ports::datastore::{Batch, Datastore, Durability, Snapshot, StoreError, Tree},
};

const VERSION: u8 = 1;

/// Key of the row in [`Tree::Meta`]. Only a copy of the whole store may have it.
const KEY: &[u8] = b"node-runs";

/// A disk that has missed more starts than this proves nothing.
const MAX_RUNS: usize = 64;

/// A point in the life of a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Revision {
    /// The random ID of the run.
    pub run: u64,
    /// How many changes the run had counted.
    pub changes: u64,
}

/// The last revision of each recent run of a store, the latest last.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StoreRuns(Vec<Revision>);

impl StoreRuns {
    /// Reads the runs of a store. A new one has none.
    ///
    /// # Errors
    /// When the store fails.
    pub fn read(view: &dyn Snapshot) -> Result<Self, StoreError> {
        let row = view.get(Tree::Meta, KEY)?.unwrap_or_default();
        let Some(mut row) = RowReader::new(&row, VERSION) else { return Ok(Self::default()) };
        let revisions = std::iter::from_fn(|| Some(Revision { run: row.int()?, changes: row.int()? }));
        Ok(Self(revisions.collect()))
    }

    /// Returns whether the store has been at `revision`.
    pub fn covers(&self, revision: Revision) -> bool {
        self.0.iter().any(|known| known.run == revision.run && known.changes >= revision.changes)
    }

    /// Returns where the store is now.
    pub fn latest(&self) -> Option<Revision> {
        self.0.last().copied()
    }

    fn count_change(&mut self, run: u64) {
        match self.0.last_mut() {
            Some(latest) if latest.run == run => latest.changes += 1,
            _ => self.0.push(Revision { run, changes: 1 }),
        }
        if self.0.len() > MAX_RUNS {
            self.0.remove(0);
        }
    }
}

/// Counts a change in the run with the ID `run`, durably, and returns the new runs. Blocks. Calls must not overlap.
///
/// # Errors
/// When the store fails.
pub fn advance(store: &dyn Datastore, run: u64) -> Result<StoreRuns, StoreError> {
    let mut runs = StoreRuns::read(&*store.snapshot()?)?;
    runs.count_change(run);
    let row = runs.0.iter().fold(RowWriter::new(VERSION), |row, it| row.int(it.run).int(it.changes));
    let mut batch = Batch::new();
    batch.put(Tree::Meta, KEY, row.finish());
    store.commit(batch, Durability::Flushed)?;
    Ok(runs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_copy_never_catches_up_by_counting_on() {
        let mut store = StoreRuns::default();
        store.count_change(7);
        let mut copy = store.clone();
        store.count_change(7);
        let on_disk = store.latest().unwrap();
        for runs in [&mut store, &mut copy] {
            (0..5).for_each(|_| runs.count_change(8));
        }
        assert!(store.covers(on_disk));
        assert!(!copy.covers(on_disk));
    }
}
