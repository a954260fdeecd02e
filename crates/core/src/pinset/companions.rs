//! The writers that have had the state of this store. A peer that has lost its own gets that back only from a store which
//! names it here: any other is of a cluster that never had its pins (ADR 0034).

use crate::{
    PeerId,
    ports::datastore::{Batch, Cursor, Datastore, Durability, MAX_PAGE, Snapshot, StoreError, Tree},
};
use std::collections::BTreeMap;

/// Prefix of the rows in [`Tree::Meta`].
const PREFIX: &[u8] = b"companion/";

/// Key of the row in [`Tree::Meta`] with the ID that this peer had before it lost its identity.
const FORMER_ID_KEY: &[u8] = b"former-peer";

/// The ID of each writer, with that of its IPFS daemon, which is empty if it is not known. Both are text.
pub type Companions = BTreeMap<String, String>;

/// Reads the companions of a store.
///
/// # Errors
/// When the store fails.
pub fn read(view: &dyn Snapshot) -> Result<Companions, StoreError> {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let mut cursor = Cursor::prefix(Tree::Meta, PREFIX);
    let mut companions = Companions::new();
    while !cursor.is_done() {
        let rows = cursor.next_page_of(view, MAX_PAGE)?;
        companions.extend(rows.iter().map(|(key, daemon)| (text(&key[PREFIX.len()..]), text(daemon))));
    }
    Ok(companions)
}

/// Adds `companions`. This is not synced: those that a crash takes back are met again.
///
/// # Errors
/// When the store fails.
pub fn add(store: &dyn Datastore, companions: &Companions) -> Result<(), StoreError> {
    let mut batch = Batch::new();
    for (peer, daemon) in companions {
        batch.put(Tree::Meta, [PREFIX, peer.as_bytes()].concat(), daemon.as_bytes());
    }
    store.commit(batch, Durability::Lazy)
}

/// Returns the ID under which its companions have known this peer, if it has taken a new one.
///
/// # Errors
/// When the store fails.
pub fn former_id(view: &dyn Snapshot) -> Result<Option<PeerId>, StoreError> {
    Ok(view.get(Tree::Meta, FORMER_ID_KEY)?.and_then(|id| PeerId::from_bytes(&id).ok()))
}

/// Records the answer of [`former_id`].
///
/// # Errors
/// When the store fails.
pub fn set_former_id(store: &dyn Datastore, id: PeerId) -> Result<(), StoreError> {
    let mut batch = Batch::new();
    batch.put(Tree::Meta, FORMER_ID_KEY, id.to_bytes());
    store.commit(batch, Durability::Flushed)
}
