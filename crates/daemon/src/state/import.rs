//! `state import`: replaces the pinset with the pins read from a file (reference/state.md#exports).
//!
//! The pins are committed to a new store as ordinary pin operations, so they replicate to other peers as usual. The new
//! store replaces the current one only after the whole input has been read, so invalid input changes nothing.
//!
//! The pins are sorted by key first. In any other order, the store would write each row again and again while it merges
//! its tables, and the more often the larger the pinset is.

use super::{
    StateError, StateImport, cleanup, go_store,
    opened::{OldState, make_ready, writer},
    pin_reader,
    progress::Progress,
};
use crate::{config::ConsensusKind, prepared::Prepared};
use cluster_consensus::{
    crdt::{CrdtBackend, Packing},
    raft::{self, RaftBackend},
};
use cluster_core::{
    Pin,
    pinset::{Backend, CommitFailed, Input, Outcome, Writer},
    ports::datastore::{Datastore, StoreError},
};
use cluster_datastore::BuildPurpose;
use cluster_runtime::{Sorter, now};
use std::{
    fs::File,
    io::{self, Read},
    path::Path,
    sync::Arc,
};

pub(super) fn run(prepared: &Prepared, options: &StateImport) -> Result<(), StateError> {
    match &options.file {
        Some(path) => {
            let file = File::open(path).map_err(|source| StateError::File {
                action: "read",
                path: path.clone(),
                source,
            })?;
            let progress = Progress::of_file("reading", &file);
            let input = progress.reading(file);
            import(prepared, options, input, progress)
        }
        None => {
            eprintln!("reading from stdin, Ctrl-D to finish");
            let progress = Progress::of_input("reading");
            import(prepared, options, progress.reading(io::stdin()), progress)
        }
    }
}

fn import(
    prepared: &Prepared,
    options: &StateImport,
    input: impl Read,
    progress: Progress,
) -> Result<(), StateError> {
    let old = OldState::open(prepared)?;
    let source = options.file.as_deref().unwrap_or(Path::new("standard input")).display().to_string();
    let building = old.generations.build(BuildPurpose::Import { source })?;
    let store = building.store()?;
    let peer = prepared.identity.id();
    make_ready(&*store, &old.path, &peer)?;
    go_store::accept_empty(&*store)?;
    let sort_failed = |source| StateError::File {
        action: "sort the pins in a temporary file in",
        path: old.path.clone(),
        source,
    };
    let mut sorter = Sorter::new(old.path.clone());
    let total = pin_reader::read(input, options, |row| sorter.add(row).map_err(sort_failed))?;
    drop(progress);
    let progress = Progress::of_pins_to_store("importing", total);
    let pins = sorter.finish().map_err(sort_failed)?.map(|row| {
        progress.advance(1);
        row.map(|(key, value)| Pin::decode_lossy(&key, &value)).map_err(sort_failed)
    });
    let count = fill(prepared, prepared.config.consensus.kind(), &store, pins)?;
    drop(store);
    old.close()?;
    // `finish` also closes the new store, which flushes any unsynced commits to disk.
    cleanup::finish(prepared, building)?;
    drop(progress);
    tracing::info!(target: "service", pins = count, "state imported");
    Ok(())
}

/// Writes pins to an empty store in the layout used by `consensus`, and returns how many were written. With Raft, this
/// peer becomes the only member of a new cluster, which others can join.
pub(super) fn fill(
    prepared: &Prepared,
    consensus: ConsensusKind,
    store: &Arc<dyn Datastore>,
    pins: impl Iterator<Item = Result<Pin, StateError>>,
) -> Result<u64, StateError> {
    let (config, local) = (&prepared.config, prepared.identity.id());
    match consensus {
        ConsensusKind::Crdt => {
            let backend = CrdtBackend::new(Packing::Immediate);
            stage_all(writer(store.clone(), config, local, backend)?, pins)
        }
        ConsensusKind::Raft => {
            let count = stage_all(writer(store.clone(), config, local, RaftBackend::default())?, pins)?;
            raft::create_cluster(&**store, local)?;
            Ok(count)
        }
    }
}

fn stage_all<B: Backend>(
    mut writer: Writer<B>,
    pins: impl Iterator<Item = Result<Pin, StateError>>,
) -> Result<u64, StateError> {
    let mut count = 0u64;
    for pin in pins {
        count += 1;
        writer.stage(Input::Import(Box::new(pin?)), now());
        if writer.is_full() {
            commit(&mut writer)?;
        }
    }
    commit(&mut writer)?;
    Ok(count)
}

fn commit<B: Backend>(writer: &mut Writer<B>) -> Result<(), StoreError> {
    match writer.commit_unsynced(now()) {
        Ok(committed) => {
            debug_assert!(
                committed.outcomes.iter().all(|(_, outcome)| matches!(outcome, Outcome::Submit(Ok(_))))
            );
            Ok(())
        }
        Err(CommitFailed { error, .. }) => Err(error),
    }
}
