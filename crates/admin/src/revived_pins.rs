//! Lets a second restore of one backup bring back the pins that were removed after the first.
//!
//! Every restore of a backup writes the same blocks, so the cluster's tombstones apply to them too. Only the replaced store
//! can tell that the operator wants a removal undone, and has not simply restored this peer later than the others.

use crate::{StateError, opened::writer};
use cluster_config::Prepared;
use cluster_consensus::crdt::{CrdtBackend, Floor, Packing};
use cluster_core::{
    pinset::{Input, read},
    ports::datastore::{Cursor, Datastore, MAX_PAGE, Snapshot, Tree},
};
use cluster_runtime::now;
use std::sync::Arc;

/// Pins anew what `store` has from the blocks of `run`, and the `replaced` store has removed.
pub(crate) fn pin_again(
    prepared: &Prepared,
    store: &Arc<dyn Datastore>,
    replaced: &dyn Snapshot,
    run: u64,
) -> Result<(), StateError> {
    // The replaced store may be damaged, so a failed read tells nothing.
    let heads = store.snapshot()?.prefix(Tree::Heads, &[], 1)?;
    let has_merged = heads.iter().any(|(head, _)| matches!(replaced.get(Tree::Merged, head), Ok(Some(_))));
    let has_pruned = Floor::read(replaced).is_ok_and(|floor| floor.runs.contains_key(&run));
    if !has_merged && !has_pruned {
        return Ok(());
    }
    let backend = CrdtBackend::new(Packing::Immediate).in_run(cluster_runtime::random());
    let mut writer = writer(store.clone(), &prepared.config, prepared.identity.id(), backend)?;
    let mut cursor = Cursor::all(Tree::Pins);
    while !cursor.is_done() {
        let mut page = cursor.next_page(&**store, MAX_PAGE)?;
        page.retain(|(key, _)| matches!(replaced.get(Tree::Pins, key), Ok(None)));
        for pin in read::decode_pins(page) {
            writer.stage(Input::Import(Box::new(pin)), now());
        }
        writer.commit_unsynced(now()).map_err(|failed| failed.error)?;
    }
    Ok(())
}
