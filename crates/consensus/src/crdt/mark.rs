//! The dirty or clean flag that an operator sets with the `state crdt` command. It controls whether the peer scans the
//! DAG for missing blocks at its next startup.

use cluster_core::{
    pinset::{RowReader, RowWriter, Staged},
    ports::{
        datastore::{Batch, Datastore, Durability, Snapshot, StoreError, Tree},
        history::UNFINISHED_KEY,
    },
};

const VERSION: u8 = 1;
const KEY: &[u8] = b"crdt/mark";

/// A flag that an operator sets to force or skip the startup scan for missing blocks. It is deleted once acted on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mark {
    /// Blocks may be missing. The peer scans for them at its next startup, even if `repair_interval` disables scans,
    /// and keeps rescanning, across restarts, until no blocks are missing.
    Dirty,
    /// No blocks are missing, so the peer skips the scan at its next startup. Also gives up an unfinished
    /// reconciliation, which would hold back unpins for ever if no other peer is left.
    Clean,
}

impl Mark {
    /// Reads the operator's mark. Returns `None` if no mark was set, or if the peer has already acted on it and deleted
    /// it.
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
        if self == Self::Clean {
            batch.delete(Tree::Frontier, UNFINISHED_KEY);
        }
        store.commit(batch, Durability::Flushed)
    }

    pub(super) fn clear(staged: &mut Staged) {
        staged.delete(Tree::Meta, KEY.to_vec());
    }
}
