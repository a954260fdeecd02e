//! Tells the embedded node which pins this peer holds (reference/embedded-node.md#rebuilding-the-index).

use crate::Node;
use cluster_core::{
    PinDepth,
    pinset::{TrackedState, events, read::TrackedCursor},
    ports::{
        Datastore,
        datastore::{Batch, Durability, StoreError, Tree},
        ipfs_connector::IpfsError,
    },
};
use std::sync::Arc;

/// Number of pins that are read from the store at a time. The node's pins wait for one such page at most.
const PAGE: usize = 256;

/// Key of the row in [`Tree::Meta`] that exists from the restore of a backup that is older than the packs until
/// `ipfs trust-pinset`.
const OLDER_THAN_CONTENT: &[u8] = b"older-than-content";

/// Returns whether a pin in this state may have blocks on this peer that must stay.
pub fn keeps_content(state: TrackedState) -> bool {
    state.may_hold() && !state.wants_unpin()
}

/// Returns a number that changes whenever the store is made anew or replaced. Blocks.
pub fn pinset_id(store: &dyn Datastore) -> Result<u64, StoreError> {
    events::history(&*store.snapshot()?).map(u64::from)
}

/// Records whether the pinset is from a backup that is older than the node's blocks. A node without its index cannot tell what
/// was pinned or written since then from garbage. Blocks.
pub fn set_older_than_content(store: &dyn Datastore, is_older: bool) -> Result<(), StoreError> {
    let mut batch = Batch::new();
    if is_older {
        batch.put(Tree::Meta, OLDER_THAN_CONTENT, [1]);
    } else {
        batch.delete(Tree::Meta, OLDER_THAN_CONTENT);
    }
    store.commit(batch, Durability::Flushed)
}

pub(crate) fn is_older_than_content(store: &dyn Datastore) -> Result<bool, StoreError> {
    Ok(store.snapshot()?.get(Tree::Meta, OLDER_THAN_CONTENT)?.is_some())
}

/// Has `node` take the pins in `store`, whose ID is `pinset`, for all that it must keep.
pub async fn adopt(node: &Node, store: Arc<dyn Datastore>, pinset: u64) -> Result<(), IpfsError> {
    let mut cursor = TrackedCursor::all();
    let next_page = move || {
        let page = cursor.next_page(&*store, PAGE);
        let page =
            page.map_err(|error| IpfsError::Storage { cause: format!("cannot read the pinset: {error}") })?;
        let kept = page.iter().filter(|tracked| keeps_content(tracked.row.state));
        let roots = kept.map(|tracked| {
            (tracked.key.cid(), tracked.pin.as_ref().map_or(PinDepth::RECURSIVE, |pin| pin.depth))
        });
        Ok((!page.is_empty()).then(|| roots.collect()))
    };
    node.adopt_pins(pinset, next_page).await
}
