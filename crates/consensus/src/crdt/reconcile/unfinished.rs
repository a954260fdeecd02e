//! What a store remembers of its reconciliations.

use crate::crdt::floor::read_message;
use cluster_core::ports::{
    datastore::{Snapshot, StoreError, Tree},
    history::{Progress, UNFINISHED_KEY},
};
use prost::Message;

/// Key of the row that a store has once a reconciliation has begun in it, or it has given up missing blocks.
pub(super) const RECONCILED_KEY: &[u8] = b"crdt/reconciled";

/// Key of the row that a follower's store has once it has dropped a history.
pub(super) const RESET_KEY: &[u8] = b"crdt/reset";

/// The row that says that the pinset is incomplete. While it exists, the tracker unpins no removed pin.
#[derive(Clone, PartialEq, Message)]
pub(in crate::crdt) struct Unfinished {
    /// The heads of the source.
    #[prost(bytes = "vec", repeated, tag = "1")]
    pub(super) heads: Vec<Vec<u8>>,
    #[prost(uint64, tag = "2")]
    pub(super) done: u64,
    #[prost(uint64, tag = "3")]
    pub(super) total: u64,
}

impl Unfinished {
    pub(in crate::crdt) fn read(view: &dyn Snapshot) -> Result<Option<Self>, StoreError> {
        read_message(view, Tree::Frontier, UNFINISHED_KEY)
    }

    pub(in crate::crdt) fn progress(&self) -> Progress {
        Progress { done: self.done, total: self.total }
    }
}

/// Returns whether the store may have elements whose blocks it never had.
pub(in crate::crdt) fn has_reconciled(view: &dyn Snapshot) -> Result<bool, StoreError> {
    Ok(view.get(Tree::Meta, RECONCILED_KEY)?.is_some())
}

/// Returns whether the store may have pins without elements.
///
/// # Errors
/// When the store cannot be read.
pub fn was_reset(view: &dyn Snapshot) -> Result<bool, StoreError> {
    Ok(view.get(Tree::Meta, RESET_KEY)?.is_some())
}
