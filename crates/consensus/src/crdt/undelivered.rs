//! Keeps the blocks that no other peer is known to have from being taken for pruned
//! (adr/0022-safe-needs-evidence.md).
//!
//! A process that is put back to a snapshot goes on with its run, which thus *forks*. A floor that was made from the other
//! branch covers its new blocks, though nobody has seen them. Only their author can tell: the floor's last block of that
//! run is not one that it wrote.
//!
//! A peer that has stored such a block drops its pins when it takes that floor over. So once the author has met a block of
//! the other branch, nothing counts as delivered until it has the floors of all writers.

use super::{
    CrdtBackend, Floor,
    reconcile::Entry,
    rows::{MergedRow, Stamp},
};
use cluster_core::{
    pinset::{RowReader, RowWriter, Staged},
    ports::datastore::{Snapshot, StoreError, Tree},
};

const VERSION: u8 = 1;

/// Key of the row in [`Tree::Meta`] that exists while this peer has such blocks. They have greater priorities than the
/// one in the row.
pub const UNDELIVERED_KEY: &[u8] = b"crdt/undelivered";

/// Key of the row in [`Tree::Meta`] that exists from when this peer meets the other branch until it has all floors.
pub(super) const FORKED_KEY: &[u8] = b"crdt/forked";

pub(crate) fn has_forked(view: &dyn Snapshot) -> Result<bool, StoreError> {
    Ok(view.get(Tree::Meta, FORKED_KEY)?.is_some())
}

/// Reads the priority above which this peer's blocks may be undelivered.
pub(crate) fn undelivered_above(view: &dyn Snapshot) -> Result<Option<u64>, StoreError> {
    Ok(view.get(Tree::Meta, UNDELIVERED_KEY)?.and_then(|row| RowReader::new(&row, VERSION)?.int()))
}

/// Returns whether the floor `theirs` covers `element` although it may have been made without it.
pub(super) fn is_forked(
    view: &dyn Snapshot,
    theirs: &Floor,
    above: u64,
    element: &Entry,
) -> Result<bool, StoreError> {
    let tip = element.run.and_then(|run| theirs.tips.get(&run));
    let (Some(tip), Some(block)) = (tip, element.block()) else { return Ok(false) };
    let is_own = |id: &[u8]| -> Result<bool, StoreError> {
        let row = view.prefix(Tree::Merged, id, 1)?.pop().and_then(|(_, row)| MergedRow::decode(&row));
        Ok(row.is_some_and(|row| row.walk == 0 && !row.is_absent))
    };
    Ok(element.priority > above
        && theirs.covers(element.stamp())
        && !Floor::read(view)?.covers(element.stamp())
        && is_own(&block.0)?
        && !is_own(&tip.to_be_bytes())?)
}

impl CrdtBackend {
    pub(super) fn on_written(&mut self, staged: &mut Staged, priority: u64) {
        if self.undelivered_to.replace(priority).is_none() {
            put(staged, priority - 1);
        }
    }

    /// Notes a block that has come from another peer.
    pub(super) fn on_arrived(&self, staged: &mut Staged, stamp: Stamp) {
        if stamp.run.is_some() && stamp.run == self.run {
            staged.put(Tree::Meta, FORKED_KEY.to_vec(), Vec::new());
        }
    }

    pub(super) fn on_delivered(&mut self, staged: &mut Staged, priority: u64) {
        match self.undelivered_to {
            Some(last) if last > priority => put(staged, priority),
            Some(_) => {
                self.undelivered_to = None;
                staged.delete(Tree::Meta, UNDELIVERED_KEY.to_vec());
            }
            None => {}
        }
    }
}

fn put(staged: &mut Staged, above: u64) {
    staged.put(Tree::Meta, UNDELIVERED_KEY.to_vec(), RowWriter::new(VERSION).int(above).finish());
}
