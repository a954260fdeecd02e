//! Checks the rows of the Merkle-CRDT against each other and against the blocks.
//!
//! The check computes each key's winning element independently of the merge code, so it also catches merge bugs.

mod graph;
mod published;

use super::{
    Floor,
    reconcile::has_reconciled,
    rows::{MergedRow, PendingRow, WalkRow},
};
use cluster_core::{
    pinset::check::CheckReport,
    ports::datastore::{Cursor, Datastore, Snapshot, StoreError, Tree},
};
use std::collections::BTreeMap;

/// Number of rows read at a time.
const PAGE: usize = 1024;

/// Checks the rows of the Merkle-CRDT. Nothing may write to the store meanwhile. The memory needed depends on the
/// largest block, the open walks and the elements of one key, not on the size of the pinset.
///
/// # Errors
/// When the store fails.
pub fn check(store: &dyn Datastore) -> Result<CheckReport, StoreError> {
    let snapshot = store.long_snapshot()?;
    let floor = Floor::read(&*snapshot)?;
    let has_all_blocks = !floor.exists() && !has_reconciled(&*snapshot)?;
    let (report, walks) = Default::default();
    let mut checker = Checker { snapshot: &*snapshot, report, walks, floor, has_all_blocks };
    checker.read_walks()?;
    checker.check_heads()?;
    checker.check_frontier()?;
    checker.check_merged()?;
    let in_blocks = checker.check_blocks()?;
    checker.check_keys(in_blocks)?;
    checker.check_tombstones()?;
    Ok(checker.report)
}

struct Checker<'a> {
    snapshot: &'a dyn Snapshot,
    report: CheckReport,
    walks: BTreeMap<u64, WalkRow>,
    floor: Floor,
    /// Whether all of the pinset came in blocks that are still stored. Otherwise their links prove nothing.
    has_all_blocks: bool,
}

impl Checker<'_> {
    fn each(
        &mut self,
        tree: Tree,
        mut visit: impl FnMut(&mut Self, &[u8], &[u8]) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let mut cursor = Cursor::all(tree);
        while !cursor.is_done() {
            for (key, row) in cursor.next_page_of(self.snapshot, PAGE)? {
                visit(self, &key, &row)?;
            }
        }
        Ok(())
    }

    fn has(&self, tree: Tree, key: &[u8]) -> Result<bool, StoreError> {
        Ok(self.snapshot.get(tree, key)?.is_some())
    }

    fn merged(&self, block: &[u8]) -> Result<Option<MergedRow>, StoreError> {
        Ok(self.snapshot.get(Tree::Merged, block)?.as_deref().and_then(MergedRow::decode))
    }

    fn pending(&self, key: &[u8]) -> Result<Option<PendingRow>, StoreError> {
        Ok(self.snapshot.get(Tree::Pending, key)?.as_deref().and_then(PendingRow::decode))
    }
}
