//! Tells the embedded node which pins this peer holds (reference/embedded-node.md#rebuilding-the-index).

use crate::Node;
use cluster_core::{
    PinDepth,
    pinset::{TrackedState, read::TrackedCursor},
    ports::{Datastore, ipfs_connector::IpfsError},
};
use std::sync::Arc;

/// Number of pins that are read from the store at a time. The node's pins wait for one such page at most.
const PAGE: usize = 256;

/// Returns whether a pin in this state may have blocks on this peer that must stay.
pub fn keeps_content(state: TrackedState) -> bool {
    state.may_hold() && !state.wants_unpin()
}

/// Has `node` keep the blocks of the pins in `store`.
pub async fn adopt(node: &Node, store: Arc<dyn Datastore>) -> Result<(), IpfsError> {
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
    node.adopt_pins(next_page).await
}
