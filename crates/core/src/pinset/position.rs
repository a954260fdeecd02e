//! The writer's sequence numbers for batches and for tracker row revisions.

use super::{
    row_codec::{RowReader, RowWriter},
    staged::Staged,
};
use crate::ports::datastore::{Snapshot, StoreError, Tree};

const VERSION: u8 = 1;
const POSITION: &[u8] = b"position";

/// The writer's sequence counters for batches and for tracker row revisions, persisted with every commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Position {
    /// Sequence number of the most recent batch.
    pub(super) batch: u64,
    /// The most recent revision number assigned to a tracker row.
    pub(super) revision: u64,
    /// The index `by-status` has all pins that were queued up to this batch; see [`newly_queued`](super::newly_queued).
    pub(super) indexed: u64,
}

impl Position {
    /// Loads the counters saved by the last commit. All are 0 in a new store.
    ///
    /// # Errors
    /// When the store fails.
    pub(super) fn load(snapshot: &dyn Snapshot) -> Result<Self, StoreError> {
        let row = snapshot.get(Tree::Meta, POSITION)?;
        let read = row.as_deref().and_then(|row| {
            let mut reader = RowReader::new(row, VERSION)?;
            let batch = reader.int()?;
            let revision = reader.int()?;
            // Up to format 4 the row ends here, and the index is always complete.
            Some(Self { batch, revision, indexed: reader.int().unwrap_or(batch) })
        });
        Ok(read.unwrap_or_default())
    }

    /// Writes the counters to `staged`, to be persisted by the next commit.
    pub(super) fn stage(self, staged: &mut Staged) {
        let row = RowWriter::new(VERSION).int(self.batch).int(self.revision).int(self.indexed).finish();
        staged.put(Tree::Meta, POSITION.to_vec(), row);
    }
}
