//! `state import`: replaces the pinset with the pins read from a file (reference/state.md#exports).
//!
//! The pins are committed to a new store as ordinary pin operations, so they replicate to other peers as usual. The new
//! store replaces the current one only after the whole input has been read, so invalid input changes nothing.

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
use cluster_runtime::now;
use std::{
    fs::File,
    io::{self, Read},
    path::Path,
    sync::{Arc, mpsc},
    thread::{self, JoinHandle},
};

/// Number of pins that the reader thread sends to the writer at a time.
const CHUNK: usize = 256;

/// Capacity, in chunks, of the channel from the reader thread to the writer.
const CHUNKS: usize = 16;

pub(super) fn run(prepared: &Prepared, options: &StateImport) -> Result<(), StateError> {
    match &options.file {
        Some(path) => {
            let file = File::open(path).map_err(|source| StateError::File {
                action: "read",
                path: path.clone(),
                source,
            })?;
            let progress = Progress::of_file("importing", &file);
            let input = progress.reading(file);
            import(prepared, options, input, progress)
        }
        None => {
            eprintln!("reading from stdin, Ctrl-D to finish");
            let progress = Progress::of_input("importing");
            import(prepared, options, progress.reading(io::stdin()), progress)
        }
    }
}

fn import(
    prepared: &Prepared,
    options: &StateImport,
    input: impl Read + Send + 'static,
    progress: Progress,
) -> Result<(), StateError> {
    let old = OldState::open(prepared)?;
    let source = options.file.as_deref().unwrap_or(Path::new("standard input")).display().to_string();
    let building = old.generations.build(BuildPurpose::Import { source })?;
    let store = building.store()?;
    let peer = prepared.identity.id();
    make_ready(&*store, &old.path, &peer)?;
    go_store::accept_empty(&*store)?;
    let (chunks, reader) = read_ahead(input, options.clone())?;
    let count = fill(prepared, prepared.config.consensus.kind(), &store, chunks)?;
    if reader.join().is_err() {
        return Err(StateError::Reader);
    }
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
    chunks: impl IntoIterator<Item = Chunk>,
) -> Result<u64, StateError> {
    let (config, local) = (&prepared.config, prepared.identity.id());
    match consensus {
        ConsensusKind::Crdt => {
            let backend = CrdtBackend::new(Packing::Immediate);
            stage_all(writer(store.clone(), config, local, backend)?, chunks)
        }
        ConsensusKind::Raft => {
            let count = stage_all(writer(store.clone(), config, local, RaftBackend::default())?, chunks)?;
            raft::create_cluster(&**store, local)?;
            Ok(count)
        }
    }
}

fn stage_all<B: Backend>(
    mut writer: Writer<B>,
    chunks: impl IntoIterator<Item = Chunk>,
) -> Result<u64, StateError> {
    let mut count = 0u64;
    for chunk in chunks {
        for pin in chunk? {
            count += 1;
            writer.stage(Input::Import(Box::new(pin)), now());
            if writer.is_full() {
                commit(&mut writer)?;
            }
        }
    }
    commit(&mut writer)?;
    Ok(count)
}

/// A chunk of pins to import, or the error that ended reading.
pub(super) type Chunk = Result<Vec<Pin>, StateError>;

/// Spawns a thread that parses and validates the pins and applies the command-line overrides. Do not join it if the
/// import fails: it may be blocked on input forever.
fn read_ahead(
    input: impl Read + Send + 'static,
    options: StateImport,
) -> Result<(mpsc::Receiver<Chunk>, JoinHandle<()>), StateError> {
    let (sender, chunks) = mpsc::sync_channel(CHUNKS);
    let read = move || {
        let mut chunk = Vec::new();
        pin_reader::read(input, &options, |pin| match pin {
            Ok(pin) => {
                chunk.push(pin);
                chunk.len() < CHUNK || sender.send(Ok(std::mem::take(&mut chunk))).is_ok()
            }
            Err(error) => sender.send(Err(error)).is_ok(),
        });
        // Sending fails only if the import has already failed and dropped the receiver.
        let _ = sender.send(Ok(chunk));
    };
    let reader = thread::Builder::new().name("import".to_owned()).spawn(read).map_err(StateError::Thread)?;
    Ok((chunks, reader))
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
