//! The mark that an operator sets on the DAG with `state crdt`. It says whether the next start scans for missing
//! blocks.

use cluster_core::{
    pinset::{RowReader, RowWriter, Staged},
    ports::datastore::{Batch, Datastore, Durability, Snapshot, StoreError, Tree},
};

const VERSION: u8 = 1;
const KEY: &[u8] = b"crdt/mark";

/// A flag that an operator sets to force or skip the startup scan for missing blocks. It is deleted once acted on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mark {
    /// Blocks may be missing. The next start scans for them, even if `repair_interval` turns scans off. Scans repeat,
    /// also after a restart, until one finds nothing.
    Dirty,
    /// No blocks are missing. The next start skips its first scan.
    Clean,
}

impl Mark {
    /// Reads the mark; `None` when none was set, or when it has taken effect.
    ///
    /// # Errors
    /// When the store fails.
    pub fn read(view: &dyn Snapshot) -> Result<Option<Self>, StoreError> {
        let row = view.get(Tree::Meta, KEY)?;
        let number = row.as_deref().and_then(|row| RowReader::new(row, VERSION)?.byte());
        Ok(match number {
            Some(1) => Some(Self::Dirty),
            Some(2) => Some(Self::Clean),
            _ => None,
        })
    }

    /// Stores the mark durably. Nothing else may write to the store meanwhile.
    ///
    /// # Errors
    /// When the store fails.
    pub fn write(self, store: &dyn Datastore) -> Result<(), StoreError> {
        let number = match self {
            Self::Dirty => 1,
            Self::Clean => 2,
        };
        let mut batch = Batch::new();
        batch.put(Tree::Meta, KEY, RowWriter::new(VERSION).byte(number).finish());
        store.commit(batch, Durability::Flushed)
    }

    pub(super) fn clear(staged: &mut Staged) {
        staged.delete(Tree::Meta, KEY.to_vec());
    }
}
