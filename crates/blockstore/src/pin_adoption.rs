//! Tells the embedded node which pins this peer holds (reference/embedded-node.md#when-the-index-is-built-again).

use crate::Node;
use cluster_core::{
    PinDepth,
    pinset::{TrackedState, events, read::TrackedCursor},
    ports::{Datastore, datastore::StoreError, ipfs_connector::IpfsError},
};
use std::sync::Arc;

/// Number of pins that are read from the store at a time. The node's pins wait for one such page at most.
const PAGE: usize = 256;

/// Returns whether a pin in this state may have blocks on this peer that must stay.
pub fn keeps_content(state: TrackedState) -> bool {
    state.may_hold() && !state.wants_unpin()
}

/// Returns a number that changes whenever the store is made anew or replaced. Blocks.
pub fn pinset_id(store: &dyn Datastore) -> Result<u64, StoreError> {
    events::history(&*store.snapshot()?).map(u64::from)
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
