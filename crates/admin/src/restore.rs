//! `state restore`: restores the folder of `state backup`, including the CRDT heads and blocks, so that the peer keeps its history.
//!
//! The rows are written to a new store, which replaces the current one only once it has all rows. Of the current store,
//! only the tables are kept, if they can be read.
//!
//! A Raft member must not roll back, because the cluster relies on the log entries it has acknowledged since the
//! backup. With Raft, the pins are therefore restored into a new single-member cluster, as in an import.

use crate::{
    BackupError, StateError, StateRestore,
    backup_files::Backup,
    cleanup,
    expiring::Expiring,
    kept_trust,
    later_tables::{self, LaterUnpins},
    opened::{begin, make_ready, options},
    restore_file, sequences,
};
use cluster_config::{ConsensusKind, Prepared};
use cluster_consensus::raft;
use cluster_core::{
    UnixMillis,
    pinset::{format, store_origin::StoreOrigin},
    ports::datastore::{BULK_BYTES, Batch, Durability, StoreError, Tree},
};
use cluster_datastore::{BuildPurpose, Generations};
use std::{fs::File, io::Read, path::Path};

/// Estimated overhead per row in addition to its key and value, in bytes.
const ROW: usize = 32;

pub(crate) fn run(prepared: &Prepared, restore: &StateRestore) -> Result<(), StateError> {
    let source = &restore.source;
    if !is_folder_backup(source) {
        return restore_file::run(prepared, restore);
    }
    let backup = Backup::open(source)?;
    let peer = prepared.identity.id();
    if backup.manifest.peer != peer.to_string() {
        let path = source.clone();
        let bound = backup.manifest.peer;
        return Err(BackupError::OtherPeer { path, bound, found: peer.to_string() }.into());
    }
    if backup.manifest.store_format > format::FORMAT {
        let path = source.clone();
        let found = backup.manifest.store_format;
        return Err(StoreError::NewerFormat { path, found, supported: format::FORMAT }.into());
    }
    backup.verify()?;

    let path = prepared.base.join(&prepared.config.datastore.folder);
    crate::late_mount::check_store(&prepared.base, &prepared.config)?;
    let generations = Generations::open(&path, options(&prepared.config))?;

    let building = generations.build(BuildPurpose::Restore { source: source.display().to_string() })?;
    let store = building.store()?;
    let mut batch = Batch::new();
    let mut bytes = 0;
    let mut was_member = false;
    backup.read_rows(|tree, (key, value)| {
        if matches!(tree, Tree::RaftLog | Tree::RaftState) {
            was_member = true;
            return Ok(());
        }
        bytes += key.len() + value.len() + ROW;
        batch.put(tree, key, value);
        if bytes >= BULK_BYTES {
            bytes = 0;
            store.commit(std::mem::take(&mut batch), Durability::Lazy)?;
        }
        Ok(())
    })?;
    store.commit(batch, Durability::Lazy)?;
    make_ready(&*store, &path, &peer)?;
    begin(&*store, StoreOrigin::Established)?;
    format::forget_releases(&*store)?;
    crate::starts::forget_count(&*store)?;
    // It may well be damaged, which is why it is replaced.
    let old = generations.current_of_any_engine().ok();
    later_tables::merge(
        &*store,
        old.as_deref(),
        peer,
        if was_member { LaterUnpins::Undone } else { LaterUnpins::Kept },
    )?;
    later_tables::merge_revocations(&*store, &prepared.base)?;
    let is_unreadable = cleanup::is_unreadable(old.as_deref());
    let consensus = if was_member { ConsensusKind::Raft } else { ConsensusKind::Crdt };
    let expiring = Expiring::postpone(prepared, consensus, &store, old.as_deref())?;
    drop(old.map(|old| old.close()));
    sequences::reserve(&*store, peer, UnixMillis(backup.manifest.created_unix_ms))?;
    if was_member {
        raft::create_cluster(&*store, peer)?;
        tracing::warn!(
            target: "service",
            "restoring the backup made this peer the only member of a new cluster. Other peers must run `state \
             cleanup` before joining. To rejoin the previous cluster instead, discard the restored data with \
             `state cleanup`, then start with --bootstrap <member's address>"
        );
    }
    kept_trust::warn_if_unknown(prepared, &*store)?;
    drop(store);
    cleanup::finish(prepared, building, is_unreadable)?;
    expiring.report();
    tracing::info!(target: "service", rows = backup.manifest.rows, "state restored");
    Ok(())
}

/// Returns whether `source` is a folder or a JSON manifest. A pipe is not looked into, as that would consume it.
fn is_folder_backup(source: &Path) -> bool {
    let mut first = [0];
    let is_read =
        source.is_file() && File::open(source).and_then(|mut file| file.read_exact(&mut first)).is_ok();
    source.is_dir() || (is_read && first == *b"{")
}
