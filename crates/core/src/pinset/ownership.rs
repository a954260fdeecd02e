//! Guards against using another peer's store, or an unexpectedly empty store.

use super::row_codec::RowWriter;
use crate::ports::datastore::{Batch, Cursor, Datastore, Durability, StoreError, Tree};

const VERSION: u8 = 1;
/// Key of the row in [`Tree::Meta`] with the ID of the peer that owns the store.
const IDENTITY_KEY: &[u8] = b"peer";
/// Key of the row in [`Tree::Meta`] that [`accept_empty`] writes.
const SETTLED_KEY: &[u8] = b"settled";

/// Records `peer` as the store's owner if it has none yet. If a different peer owns the store, returns that peer's ID.
///
/// # Errors
/// When the store fails.
pub fn bind_peer(store: &dyn Datastore, peer: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
    match bound_peer(store)? {
        Some(bound) if bound == peer => Ok(None),
        Some(other) => Ok(Some(other)),
        None => rebind_peer(store, peer).map(|()| None),
    }
}

/// Returns the ID of the store's owner.
///
/// # Errors
/// When the store fails.
pub fn bound_peer(store: &dyn Datastore) -> Result<Option<Vec<u8>>, StoreError> {
    store.snapshot()?.get(Tree::Meta, IDENTITY_KEY)
}

/// Records `peer` as the store's owner, in place of any other.
///
/// # Errors
/// When the store fails.
pub fn rebind_peer(store: &dyn Datastore, peer: &[u8]) -> Result<(), StoreError> {
    let mut batch = Batch::new();
    batch.put(Tree::Meta, IDENTITY_KEY, peer);
    store.commit(batch, Durability::Flushed)
}

/// The trees that show whether a store has been used: once it has held a pin or received a block, at least one of them
/// is non-empty.
const TREES_OF_USE: [Tree; 5] = [Tree::Pins, Tree::Pending, Tree::Heads, Tree::Frontier, Tree::Blocks];

/// Returns whether the store has never been used and [`accept_empty`] has not been called. If Go IPFS Cluster state
/// exists alongside such a store, the peer refuses to start, since the operator's pins would appear to be lost.
///
/// # Errors
/// When the store fails.
pub fn is_unexpectedly_empty(store: &dyn Datastore) -> Result<bool, StoreError> {
    if store.snapshot()?.get(Tree::Meta, SETTLED_KEY)?.is_some() {
        return Ok(false);
    }
    for tree in TREES_OF_USE {
        if !Cursor::all(tree).next_page(store, 1)?.is_empty() {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Marks the store as intentionally empty; see [`is_unexpectedly_empty`].
///
/// # Errors
/// When the store fails.
pub fn accept_empty(store: &dyn Datastore) -> Result<(), StoreError> {
    let mut batch = Batch::new();
    batch.put(Tree::Meta, SETTLED_KEY, RowWriter::new(VERSION).int(1).finish());
    store.commit(batch, Durability::Flushed)
}
