//! The optional on-disk engine: sled, a log-structured B-tree.

mod data_files;
mod engine;
mod failure;
mod open_tree;
mod pieces;
mod recent;
mod sled_snapshot;
mod waker;

use crate::folder_lock::FolderLock;
use crate::gate::Gate;
use crate::sync_failure::{self, SyncFailure};
use crate::{EngineKind, OpenError, durable_file, engine_marker};
use cluster_core::ports::datastore::{Batch, Datastore, Durability, Snapshot, StoreError};
use engine::Engine;
use parking_lot::{Mutex, MutexGuard};
use sled_snapshot::SledSnapshot;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The subfolder of the store that holds sled's files.
const DATABASE: &str = "sled";
/// The memory budget is divided by this to get sled's cache size, because the cache grows to several times its
/// configured size and sled has per-page overhead too.
const BUDGET_PER_CACHE: u64 = 4;
/// Smallest useful cache, in bytes.
const SMALLEST_CACHE: u64 = 4 * 1024 * 1024;
/// Lazy commits are buffered in memory, and flushed once they total this many bytes.
const MAX_PENDING_BYTES: usize = 4 * 1024 * 1024;
/// If sled's log has only zeros past this offset, it holds no rows and is left over from an interrupted creation.
const UNUSED_LOG: usize = 4096;
/// Minimum size of the test write with which recovery checks for disk space. Reopening sled needs room for the rest of
/// the last log segment and a snapshot of the page table.
const PROBE_LEN: u64 = 4 * pieces::SEGMENT as u64;

/// A [`Datastore`] over sled.
///
/// * A flushed commit is one atomic sled batch, a sled flush, and an `fdatasync`, because sled's flush does not sync.
/// * A lazy commit stays in memory until the next flushed one, and reaches the engine in the same batch.
/// * The engine has no snapshots. The row versions that open snapshots need are kept in memory. While a long snapshot
///   is open, commits get [`StoreError::Busy`].
/// * All `Tree`s share a single sled tree.
/// * After a failed write the store is read-only. The old handle still serves reads, as far as sled can, until
///   [`Datastore::recover`] reopens the files. If a sync failed, recovery first copies all files, because the page
///   cache may hold data that never reached the disk (see `sync_failure`). This needs space for a second copy of the
///   log, which is nearly the whole store.
///
/// A quarter of the memory budget is the engine's cache. The engine also keeps some data of each page in memory, so it
/// needs more memory as the store grows.
pub struct SledStore {
    folder: PathBuf,
    cache: u64,
    lock: Arc<FolderLock>,
    /// Serializes writes to the store.
    writer: Mutex<()>,
    gate: Gate<Arc<Engine>>,
    failure: SyncFailure,
}

impl SledStore {
    /// Opens the store in `folder`, or creates it if the folder is empty, with `memory_budget` bytes for caches and
    /// buffers. Discards any torn, unsynced write at the end of the log.
    ///
    /// # Errors
    /// [`OpenError::OtherEngine`]; [`StoreError::Locked`] while another handle or process has it open;
    /// [`StoreError::Damaged`] naming file or folder; [`StoreError::DiskFull`] and other errors of the disk.
    pub fn open(folder: &Path, memory_budget: u64) -> Result<Self, OpenError> {
        durable_file::create_folder(folder)?;
        let lock = Arc::new(FolderLock::take(folder)?);
        let cache = (memory_budget / BUDGET_PER_CACHE).max(SMALLEST_CACHE);
        let complete = engine_marker::check(folder, EngineKind::Sled)?;
        let failure = SyncFailure::read(folder)?;
        let database = folder.join(DATABASE);
        if !complete {
            remove_unfinished(folder, cache)?;
            failure.rewrite_files(&[])?;
        } else if failure.is_noted() {
            rewrite_files(&failure, &database)?;
        }
        let opened = Engine::open(&database, cache, Arc::clone(&lock), complete);
        let engine = opened.inspect_err(|error| note_disk_error(&failure, error))?;
        if !complete {
            durable_file::sync_folder(folder)?;
            engine_marker::write(folder, EngineKind::Sled)?;
        }
        Ok(Self {
            folder: folder.to_owned(),
            cache,
            lock,
            writer: Mutex::new(()),
            gate: Gate::new(folder, Arc::new(engine)),
            failure,
        })
    }

    fn flush(&self, engine: &Engine, _writer: &MutexGuard<'_, ()>) -> Result<(), StoreError> {
        engine.flush().map_err(|error| self.fail(engine, error))
    }

    /// Makes the store read-only after `error`, and returns the error.
    fn fail(&self, engine: &Engine, error: StoreError) -> StoreError {
        if engine.lost_writes() {
            self.failure.note();
        }
        self.gate.fail(error)
    }

    /// Reopens and closes sled to make it checkpoint its page table, which it does only on open. The next start is then
    /// fast, because it loads the checkpoint instead of scanning the log. As a result, corrupt pages are detected only
    /// when they are read.
    fn checkpoint(&self) {
        let arranged = Engine::open(&self.folder.join(DATABASE), self.cache, Arc::clone(&self.lock), true);
        if let Err(error) = arranged {
            note_disk_error(&self.failure, &error);
            // Only warn, since all data is already durable. If the error persists, the next start reports it.
            tracing::warn!(store = %self.folder.display(), %error, "cannot write a checkpoint while closing the store; no data is lost, but the next start will be slow");
        }
    }

    fn view(&self, is_long: bool) -> Result<Box<dyn Snapshot>, StoreError> {
        let engine = self.gate.readable(Arc::clone)?;
        Ok(Box::new(SledSnapshot::take(engine, is_long)))
    }
}

impl Datastore for SledStore {
    fn engine(&self) -> &'static str {
        EngineKind::Sled.name()
    }

    fn folder(&self) -> &Path {
        &self.folder
    }

    fn snapshot(&self) -> Result<Box<dyn Snapshot>, StoreError> {
        self.view(false)
    }

    /// Opens a long-lived snapshot. Commits are rejected while it is open, because the old version of every row they
    /// overwrite would have to stay in memory.
    fn long_snapshot(&self) -> Result<Box<dyn Snapshot>, StoreError> {
        self.view(true)
    }

    fn commit(&self, batch: Batch, durability: Durability) -> Result<(), StoreError> {
        let writer = self.writer.lock();
        let engine = self.gate.writable(Arc::clone)?;
        if batch.is_empty() {
            return match durability {
                Durability::Flushed => self.flush(&engine, &writer),
                Durability::Lazy => Ok(()),
            };
        }
        if engine.is_exported() {
            return Err(StoreError::Busy);
        }
        engine.stage(batch).map_err(|error| self.fail(&engine, error))?;
        match durability {
            Durability::Lazy if engine.pending_bytes() < MAX_PENDING_BYTES => {
                engine.show();
                Ok(())
            }
            Durability::Lazy | Durability::Flushed => self.flush(&engine, &writer),
        }
    }

    fn sync(&self) -> Result<(), StoreError> {
        let writer = self.writer.lock();
        let engine = self.gate.writable(Arc::clone)?;
        self.flush(&engine, &writer)
    }

    fn recover(&self) -> Result<(), StoreError> {
        let _writer = self.writer.lock();
        match self.gate.writable(|engine| engine.is_exported()) {
            Ok(false) => return Ok(()),
            Ok(true) => return Err(StoreError::Busy),
            Err(StoreError::Closed) => return Err(StoreError::Closed),
            Err(_) => {}
        }
        let database = self.folder.join(DATABASE);
        let files = if self.failure.is_noted() { durable_file::files_below(&database)? } else { Vec::new() };
        self.gate.probe(PROBE_LEN.max(sync_failure::largest(&files)))?;
        // Each snapshot holds an `Arc` of the engine, so a count above 1 means that snapshots are still open.
        self.gate.drop_failed(|engine| Arc::strong_count(engine) > 1)?;
        if self.failure.is_noted() {
            rewrite_files(&self.failure, &database)?;
        }
        let opened = Engine::open(&database, self.cache, Arc::clone(&self.lock), true);
        let engine = opened.inspect_err(|error| note_disk_error(&self.failure, error))?;
        self.gate.reopen(Arc::new(engine));
        tracing::info!(store = %self.folder.display(), "the store is writable again");
        Ok(())
    }

    fn disk_usage(&self) -> Result<u64, StoreError> {
        durable_file::occupied(&self.folder)
    }

    /// Always `false`: sled compacts its log only during writes, never in the background.
    fn is_compacting(&self) -> bool {
        false
    }

    /// sled has no deletion markers to compact, so this only frees the row versions kept for snapshots that
    /// have since been dropped.
    fn tidy(&self) -> Result<(), StoreError> {
        self.gate.writable(Arc::clone)?.prune();
        Ok(())
    }

    fn close(&self) -> Result<(), StoreError> {
        let _writer = self.writer.lock();
        let Some(engine) = self.gate.close()? else { return Ok(()) };
        if let Err(error) = engine.flush() {
            if engine.lost_writes() {
                self.failure.note();
            }
            return Err(error);
        }
        // Skip the checkpoint if a snapshot still holds the engine, since writing it requires reopening sled.
        if let Some(engine) = Arc::into_inner(engine) {
            drop(engine);
            self.checkpoint();
        }
        Ok(())
    }
}

/// Replaces each of sled's files with a fresh copy. Needed after a failed sync, when the page cache may hold data that
/// never reached the disk.
fn rewrite_files(failure: &SyncFailure, database: &Path) -> Result<(), StoreError> {
    open_tree::wait_until_released(database)?;
    failure.rewrite_files(&durable_file::files_below(database)?)
}

/// Records an I/O error that occurred while opening the store. The kernel reports a write error only once, so the next
/// attempt would miss it. A full disk need not be recorded: it makes the `write` call itself fail, before any data can
/// be lost.
fn note_disk_error(failure: &SyncFailure, error: &StoreError) {
    if matches!(error, StoreError::Io { .. }) {
        failure.note();
    }
}

/// Removes a database whose creation was interrupted. Fails instead if the database contains rows.
fn remove_unfinished(folder: &Path, cache: u64) -> Result<(), StoreError> {
    let database = folder.join(DATABASE);
    if !database.is_dir() {
        return Ok(());
    }
    let log = database.join(data_files::LOG);
    let holds_rows = match log.metadata() {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => false,
        Err(error) => return Err(StoreError::io("read", log, error)),
        Ok(found) => match Engine::holds_rows(&database, cache) {
            Ok(holds_rows) => holds_rows,
            // sled cannot open the log, so it is either half-created or corrupt. Assume that a log longer than one
            // segment holds rows and must not be deleted.
            Err(_) if found.len() > pieces::SEGMENT as u64 => true,
            Err(_) => {
                let bytes = std::fs::read(&log).map_err(|error| StoreError::io("read", &log, error))?;
                bytes.iter().skip(UNUSED_LOG).any(|byte| *byte != 0)
            }
        },
    };
    if !holds_rows {
        return durable_file::remove_folder(&database);
    }
    let detail = "the file is missing, though the store holds rows".to_owned();
    Err(StoreError::Damaged { path: folder.join("ENGINE"), detail })
}

#[cfg(test)]
mod tests;
