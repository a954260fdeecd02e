//! Tells a first start from a start after the loss of the store (ADR 0034).

use super::kubo_denylist;
use cluster_admin::{OpenedState, RaftRecord};
use cluster_blockstore::Node;
use cluster_config::Prepared;
use cluster_core::{
    UnixMillis,
    pinset::store_origin::{self, StoreOrigin},
    ports::{
        Datastore,
        datastore::{Batch, Durability, StoreError, Tree},
    },
};
use std::time::UNIX_EPOCH;

/// Key of the row in [`Tree::Meta`] which says that the folder had no traces of an earlier start when the store was new.
const UNUSED_FOLDER_KEY: &[u8] = b"unused-folder";

/// Records in a new store that no peer has run in its folder. Call this before the node is opened: after a crash, the
/// index of this very start would pass for the trace of an earlier one.
pub(super) fn note_unused_folder(store: &dyn Datastore) -> Result<(), StoreError> {
    if store_origin::read(&*store.snapshot()?)?.0 != StoreOrigin::Replacement {
        return Ok(());
    }
    let mut batch = Batch::new();
    batch.put(Tree::Meta, UNUSED_FOLDER_KEY, [1_u8]);
    store.commit(batch, Durability::Flushed)
}

/// Looks for traces of an earlier start outside the store. Call this before the node is opened.
pub(super) fn has_run_before(Prepared { base, config, .. }: &Prepared) -> bool {
    match &config.embedded {
        Some(embedded) => base.join(&embedded.folder).join("index").exists(),
        // `init` writes a peerstore, so a folder without one was put together from saved files.
        None => {
            base.join(kubo_denylist::FILE).exists() || !base.join(&config.cluster.peerstore_file).exists()
        }
    }
}

/// Returns when a peer beside Kubo last saved its peerstore, if it has run in this folder.
pub(super) fn last_run(Prepared { base, config, .. }: &Prepared) -> Option<UnixMillis> {
    base.join(kubo_denylist::FILE).exists().then_some(())?;
    let saved = base.join(&config.cluster.peerstore_file).metadata().ok()?.modified().ok()?;
    Some(UnixMillis(saved.duration_since(UNIX_EPOCH).ok()?.as_millis().try_into().ok()?))
}

/// Whether a peer without a log of Raft has a cluster with other members to go back to.
#[derive(Clone, Copy)]
pub(super) enum EarlierCluster {
    /// The peer is new, or the operator has replaced its store.
    Absent,
    /// The peer has run before, and nothing says that it had other members.
    Possible,
    /// The peer has recorded that it had other members.
    Certain,
}

/// Call this after [`classify`], and before the swarm saves its peerstore.
pub(super) fn earlier_cluster(
    Prepared { base, config, .. }: &Prepared,
    opened: &OpenedState,
) -> Result<EarlierCluster, StoreError> {
    let (origin, _) = store_origin::read(&*opened.store.snapshot()?)?;
    if origin == StoreOrigin::Established || opened.is_just_cleaned()? {
        return Ok(EarlierCluster::Absent);
    }
    let replaces_another = !origin.is_final() && base.join(&config.cluster.peerstore_file).exists();
    Ok(match RaftRecord::read(base) {
        Some(record) if record.had_other_members => EarlierCluster::Certain,
        Some(_) => EarlierCluster::Possible,
        // The record may be lost too, and 0.6.0 kept none.
        None if replaces_another => EarlierCluster::Possible,
        None => EarlierCluster::Absent,
    })
}

/// Records the origin of a new store, before any upload can reach the node.
pub(super) async fn classify(
    store: &dyn Datastore,
    node: Option<&Node>,
    last_run: Option<UnixMillis>,
) -> Result<(), StoreError> {
    if store_origin::read(&*store.snapshot()?)?.0 != StoreOrigin::Replacement {
        return Ok(());
    }
    let is_folder_unused = store.snapshot()?.get(Tree::Meta, UNUSED_FOLDER_KEY)?.is_some();
    let origin = match node {
        // Not its pins: it lists none without its index, or while a disk is missing.
        Some(node) if node.figures().blocks > 0 || matches!(node.has_unknown_pins().await, Ok(true)) => {
            StoreOrigin::Lost
        }
        _ if is_folder_unused => StoreOrigin::First,
        Some(_) => StoreOrigin::WithoutContent,
        // Kubo may not run yet, so a job asks it.
        None => return last_run.map_or(Ok(()), |time| store_origin::note_last_run(store, time)),
    };
    store_origin::set(store, origin)
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_datastore::MemoryStore;

    fn origin(store: &dyn Datastore) -> StoreOrigin {
        store_origin::read(&*store.snapshot().unwrap()).unwrap().0
    }

    #[tokio::test]
    async fn a_store_is_the_first_if_an_interrupted_start_has_found_its_folder_unused() {
        let store = MemoryStore::new();
        store_origin::begin(&store, StoreOrigin::Replacement, UnixMillis(1)).unwrap();
        classify(&store, None, None).await.unwrap();
        assert_eq!(origin(&store), StoreOrigin::Replacement);

        note_unused_folder(&store).unwrap();
        classify(&store, None, None).await.unwrap();
        assert_eq!(origin(&store), StoreOrigin::First);
    }
}
