//! `state restore` with the file of `cluster-ctl backup` (`docs/guides/backup.md`).
//!
//! The file has no history, so any peer can take it, and begins a new one, which is the same on each peer. The new store
//! replaces the current one only after the end of the file is authenticated.

use crate::{
    BackupError, StateError, StateRestore, cleanup,
    convert::trust_all_members,
    expiring::Expiring,
    fill::{Layout, fill_from_rows},
    import::keep_pins,
    kept_trust,
    later_tables::{self, LaterUnpins},
    opened::{options, set_up},
    progress::Progress,
    revived_pins, sequences,
};
use cluster_backup::{Encrypted, Identity, Manifest, Passphrase, ReadError, Reader};
use cluster_config::{ConsensusKind, KeyringFile, Prepared};
use cluster_core::{
    UnixMillis,
    pinset::store_origin::StoreOrigin,
    ports::consensus::Etag,
    ports::datastore::Datastore,
    tables::{Change, OnlyListedTrusted, Retired, Trusted, Voucher, Write, stored},
};
use cluster_datastore::{BuildPurpose, Generations};
use cluster_runtime::now;
use std::{fs::File, io::BufReader};

pub(crate) fn run(prepared: &Prepared, restore: &StateRestore) -> Result<(), StateError> {
    let config = &prepared.config;
    let source = &restore.source;
    if config.cluster.follower_mode {
        return Err(BackupError::Follower.into());
    }
    let reader = decrypt(prepared, restore)?;
    let manifest = reader.manifest.clone();
    if !manifest.is_supported() {
        return Err(
            BackupError::Newer { path: source.clone(), written_by: format!("on {}", manifest.peer) }.into()
        );
    }
    let path = prepared.base.join(&config.datastore.folder);
    let had_store = path.exists();
    crate::late_mount::check_store(&prepared.base, &prepared.config)?;
    let generations = Generations::open(&path, options(config))?;
    let building = generations.build(BuildPurpose::Restore { source: source.display().to_string() })?;
    let store = building.store()?;
    set_up(&*store, &path, &prepared.identity.id(), StoreOrigin::Established)?;
    reader.ancestry().add_to(&*store)?;
    let rows = reader.checked().map(|row| row.map_err(|error| unreadable(restore, error).into()));
    let progress = Progress::of_pins_to_store("restoring", manifest.contents.pins + manifest.contents.shards)
        .with_shards(manifest.contents.shards);
    // It may well be damaged, which is why it is replaced.
    let old = generations.current_of_any_engine().ok();
    let layout = Layout { consensus: config.consensus.kind(), run: run_of(&manifest) };
    let pins = fill_from_rows(prepared, layout, &store, &path, rows, || progress.advance(1))?;
    drop(progress);
    if layout.consensus == ConsensusKind::Crdt
        && let Some(replaced) = old.as_ref().and_then(|old| old.snapshot().ok())
    {
        revived_pins::pin_again(prepared, &store, &*replaced, layout.run)?;
    }
    later_tables::merge_revocations(&*store, &prepared.base)?;
    let has_later_tables =
        later_tables::merge(&*store, old.as_deref(), prepared.identity.id(), LaterUnpins::Undone)?;
    let expiring = Expiring::postpone(prepared, layout.consensus, &store, old.as_deref())?;
    let created = UnixMillis(manifest.created_unix_ms);
    sequences::reserve(&*store, prepared.identity.id(), created)?;
    if let Some(old) = old {
        keep_pins(&*old, &prepared.base)?;
        _ = old.close();
    }
    match config.consensus.kind() {
        ConsensusKind::Crdt => {
            let writers =
                manifest.other_peers.iter().chain([&manifest.peer]).filter_map(|peer| peer.parse().ok());
            kept_trust::restrict_if_opened_since(prepared, &*store, writers)?;
            trust_itself(prepared, &*store)?;
        }
        ConsensusKind::Raft => trust_all_members(prepared, &*store)?,
    }
    kept_trust::warn_if_unknown(prepared, &*store)?;
    drop(store);
    if had_store {
        cleanup::finish(prepared, building, true)?;
    } else {
        building.finish()?;
    }
    tracing::info!(target: "service", pins, "state restored");
    report(prepared, &manifest, has_later_tables);
    expiring.report();
    Ok(())
}

/// Returns the run of the restored blocks. Peers that restore one backup thus have the same blocks, and an unpin on one
/// of them applies to all.
fn run_of(manifest: &Manifest) -> u64 {
    // Blocks of one run must never differ, and a release with another format may pack other ones.
    let name =
        format!("{} {} {}", manifest.peer, manifest.created_unix_ms, cluster_core::pinset::format::FORMAT);
    let Etag(hash) = Etag::of(name.as_bytes());
    u64::from_be_bytes(hash.first_chunk().copied().unwrap_or_default())
}

fn unreadable(restore: &StateRestore, source: ReadError) -> BackupError {
    BackupError::Unreadable { path: restore.source.clone(), source }
}

fn decrypt(prepared: &Prepared, restore: &StateRestore) -> Result<Reader<BufReader<File>>, BackupError> {
    let unreadable = |error| unreadable(restore, error);
    let file = File::open(&restore.source).map_err(|error| unreadable(error.into()))?;
    let file = Encrypted::open(BufReader::new(file)).map_err(unreadable)?;
    if file.needs_passphrase() {
        let passphrase =
            Passphrase::given(restore.passphrase_file.as_deref())?.map_or_else(Passphrase::ask, Ok)?;
        return file.with_passphrase(passphrase).map_err(unreadable);
    }
    let mut identities = restore.identity.as_deref().map(Identity::read_all).transpose()?.unwrap_or_default();
    identities.push(Identity::of_peer(prepared.identity.keypair())?);
    for secret in
        KeyringFile::of(&prepared.base).read()?.secrets.iter().chain(&prepared.config.cluster.secret)
    {
        identities.push(Identity::of_cluster(secret)?);
    }
    file.with_identities(&identities).map_err(unreadable)
}

/// A new identity is not on the restored list of trusted peers, so those that get the list from it would stop listening to it.
pub(crate) fn trust_itself(prepared: &Prepared, store: &dyn Datastore) -> Result<(), StateError> {
    let view = store.snapshot()?;
    let local = prepared.identity.id();
    let rows = stored::small_tables(&*view)?;
    if rows.has::<OnlyListedTrusted>(&()) && !rows.has::<Trusted>(&local) && !rows.has::<Retired>(&local) {
        let writes = vec![Write::put::<Trusted>(&local, &Voucher::new(&local, prepared.identity.keypair()))];
        Change::from(stored::stamp(&*view, writes, local, now())?).store(store)?;
    }
    Ok(())
}

fn report(prepared: &Prepared, manifest: &Manifest, has_later_tables: bool) {
    let created = cluster_api_types::Timestamp::from(UnixMillis(manifest.created_unix_ms));
    eprintln!("restored the backup of {created} ({})", manifest.contents.listed());
    manifest.lacks.iter().for_each(|what| eprintln!("warning: the backup lacks {what}"));
    eprintln!("pins that were made later are not listed, but their content is not unpinned");
    if has_later_tables {
        eprintln!(
            "later changes of tenants, tokens, claims and names are kept from the replaced store, removals too. To undo \
             them, run `state cleanup` and restore again"
        );
    }
    eprintln!("later takedowns apply only if this folder has seen them: check `cluster-ctl deny ls`");
    if manifest.contents.tokens > 0 {
        eprintln!(
            "tokens that were revoked later stay so only if this folder has seen that: check `cluster-ctl token ls`"
        );
    }
    let local = prepared.identity.id().to_string();
    if manifest.peer != local && !manifest.other_peers.contains(&local) {
        eprintln!(
            "this peer is new to the backup, which is from {}. For each peer that is gone, run `cluster-ctl files take` and \
             `cluster-ctl peers rm --forget`",
            manifest.peer
        );
    }
    if prepared.config.consensus.crdt().is_some() {
        eprintln!(
            "on followers that run Go or a release before 0.6.0, run `state cleanup`: until then, they miss the removal of each pin from before this restore"
        );
    }
    if !manifest.other_peers.is_empty() {
        let otherwise = match prepared.config.consensus.kind() {
            ConsensusKind::Crdt => {
                "a store that is left merges with this one, which brings back pins that were removed since"
            }
            ConsensusKind::Raft => {
                "this is the only member of a new Raft cluster, and each further restore founds another"
            }
        };
        eprintln!("on the other peers, run `state cleanup`, and start them with --bootstrap: {otherwise}");
    }
}
