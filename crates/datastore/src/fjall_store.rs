//! The default on-disk storage engine, based on the LSM-tree database fjall.

mod commit_marker;
mod dead_rows;
mod engine;
mod failure;
mod fjall_snapshot;
mod large_batch;
mod latest_rows;
mod layout;
mod many_keys;
mod memory_budget;
mod merger;
mod private_formats;
mod rows;
mod tuning;

pub use memory_budget::MemoryBudget;

use crate::{
    EngineKind, OpenError, durable_file, engine_marker,
    folder_lock::FolderLock,
    gate::Gate,
    stored_key::KeyForm,
    sync_failure::{self, SyncFailure},
};
use cluster_core::ports::datastore::{Batch, Datastore, Durability, Snapshot, StoreError, Tree};
use commit_marker::CommitMarker;
use dead_rows::DeadRows;
use engine::Engine;
use fjall::{OwnedWriteBatch, PersistMode, Slice};
use fjall_snapshot::{FjallSnapshot, View};
use layout::Space;
use parking_lot::{Mutex, MutexGuard};
use private_formats::{journal, missing_files, table_check, version};
use std::{
    io,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

/// After a failed write, [`Datastore::recover`] first writes at least this many bytes, to test whether the disk accepts
/// data again.
const PROBE_LEN: u64 = 1024 * 1024;

/// A [`Datastore`] over fjall.
///
/// * A flushed commit is one journal batch and one `fdatasync`. The journal is created at its full length, so
///   `fdatasync` rarely has to update the file size too.
/// * A lazy commit is one batch in the journal, without a sync. The journal has all commits in their order, so a crash
///   can lose only the latest ones.
/// * A commit of several megabytes is written as whole tables, and always synced (see `large_batch`).
/// * A snapshot never sees a partially applied commit.
/// * After a failed write the store is read-only. The old handle still serves reads until [`Datastore::recover`]
///   reopens the files. Recovery first copies the journals to new files, because the page cache may hold journal data
///   that never reached the disk (see `sync_failure`).
pub struct FjallStore {
    folder: PathBuf,
    budget: MemoryBudget,
    keys: KeyForm,
    lock: Arc<FolderLock>,
    writer: Mutex<CommitMarker>,
    gate: Gate<Opened>,
    failure: SyncFailure,
    dead_rows: DeadRows,
    /// The last commit at the end of [`Datastore::shrink`]; the greatest number once the old tables are deleted.
    shrunk_at: AtomicU64,
}

/// The open database, and the `View` of the latest commit that is handed to new snapshots.
struct Opened {
    view: Arc<View>,
    engine: Arc<Engine>,
}

impl Opened {
    fn new(engine: Engine, last: CommitMarker) -> Self {
        let engine = Arc::new(engine);
        Self { view: View::take(&engine, last.number), engine }
    }

    /// Returns whether any reader still uses the database. Without readers, `engine` has two references: this struct's
    /// and the view's.
    fn is_read(&self) -> bool {
        Arc::strong_count(&self.view) > 1 || Arc::strong_count(&self.engine) > 2
    }
}

impl FjallStore {
    /// Opens the store in `folder`, or creates it if the folder is empty, with `memory_budget` bytes for caches and
    /// buffers. Truncates any torn, unsynced write at the end of the journal.
    ///
    /// # Errors
    /// [`OpenError::OtherEngine`]; [`StoreError::Locked`] while another handle or process has it open;
    /// [`StoreError::NewerFormat`], with nothing changed; [`StoreError::Damaged`] naming the file;
    /// [`StoreError::DiskFull`] and other errors of the disk.
    pub fn open(folder: &Path, memory_budget: u64) -> Result<Self, OpenError> {
        Self::open_as(folder, memory_budget, KeyForm::Short)
    }

    /// Like [`FjallStore::open`], but never shortens keys. The stored formats of a node have whole keys.
    ///
    /// # Errors
    /// As [`FjallStore::open`].
    pub fn open_with_whole_keys(folder: &Path, memory_budget: u64) -> Result<Self, OpenError> {
        Self::open_as(folder, memory_budget, KeyForm::Whole)
    }

    fn open_as(folder: &Path, memory_budget: u64, keys: KeyForm) -> Result<Self, OpenError> {
        durable_file::create_folder(folder)?;
        let lock = Arc::new(FolderLock::take(folder)?);
        let budget = MemoryBudget::new(memory_budget);
        let database = folder.join("db");
        let complete = engine_marker::check(folder, EngineKind::Fjall)?;
        if complete && !database.is_dir() {
            let detail = "the folder is missing".to_owned();
            return Err(StoreError::Damaged { path: database, detail }.into());
        }
        version::check(&database, complete)?;
        if complete {
            missing_files::check(folder, &database)?;
        }
        let failure = SyncFailure::read(folder)?;
        let mut disk_full = None;
        if !complete {
            remove_unfinished(folder, &database)?;
            failure.rewrite_files(&[])?;
        } else if failure.is_noted() {
            match failure.rewrite_files(&journal::list(&database)?) {
                Ok(()) => {}
                Err(error @ StoreError::DiskFull { .. }) => disk_full = Some(error),
                Err(error) => return Err(error.into()),
            }
        }
        let opened = Engine::open(&database, budget, keys, Arc::clone(&lock), complete)
            .and_then(|opened| large_batch::complete(opened, folder));
        let (engine, last) = opened.inspect_err(|error| note_disk_error(&failure, error))?;
        missing_files::note_open(folder)?;
        if !complete {
            // fjall does not sync the directory entries of the folders it creates, so a power cut could lose those
            // folders and the journal inside.
            durable_file::sync_folders(&database)?;
            engine_marker::write(folder, EngineKind::Fjall)?;
        }
        let store = Self {
            folder: folder.to_owned(),
            budget,
            keys,
            lock,
            writer: Mutex::new(synced(last)),
            gate: Gate::new(folder, Opened::new(engine, last)),
            failure,
            dead_rows: DeadRows::default(),
            shrunk_at: u64::MAX.into(),
        };
        if let Some(disk_full) = disk_full {
            // The previous run had a write failure, and recovering from it requires copying the journals, for which
            // there is no disk space. Stay read-only until `recover` succeeds.
            store.fail(disk_full);
        }
        Ok(store)
    }

    /// Makes the store read-only after `error`, and returns the error.
    fn fail(&self, error: StoreError) -> StoreError {
        self.failure.note();
        self.gate.fail(error)
    }

    /// Returns the fjall handle for writing, or an error if the store is read-only or closed.
    fn engine(&self) -> Result<Arc<Engine>, StoreError> {
        self.gate.writable(|opened| Arc::clone(&opened.engine))
    }

    /// Syncs the journal, which makes all commits so far durable.
    fn persist(&self, writer: &mut CommitMarker, engine: &Engine) -> Result<(), StoreError> {
        match engine.database.persist(PersistMode::SyncData) {
            Ok(()) => {
                self.confirm_sync(engine)?;
                *writer = synced(*writer);
                Ok(())
            }
            Err(error) => Err(self.fail(failure::translate(error, "sync", &self.folder))),
        }
    }

    /// Checks that a seemingly successful sync lost no data. The kernel reports a write error only once: if a fjall
    /// background thread received it, our sync succeeds, and the only sign of failure is that the database is poisoned.
    fn confirm_sync(&self, engine: &Engine) -> Result<(), StoreError> {
        if engine.is_poisoned() {
            let source = io::Error::other(failure::BACKGROUND_FAILURE);
            return Err(self.fail(StoreError::io("sync", &self.folder, source)));
        }
        Ok(())
    }

    /// Makes all commits so far visible to new snapshots. Holding `writer` guarantees that no commit is in progress.
    fn publish(&self, writer: &MutexGuard<'_, CommitMarker>) {
        self.gate.change(|opened| opened.view = View::take(&opened.engine, writer.number));
    }

    /// Replaces the shared `View` with a fresh one, so that fjall can delete files that only the old view references.
    /// Does nothing while a write is in progress.
    fn refresh(&self) {
        if let Some(writer) = self.writer.try_lock() {
            self.publish(&writer);
        }
    }
}

impl Datastore for FjallStore {
    fn engine(&self) -> &'static str {
        EngineKind::Fjall.name()
    }

    fn folder(&self) -> &Path {
        &self.folder
    }

    fn snapshot(&self) -> Result<Box<dyn Snapshot>, StoreError> {
        let view = self.gate.readable(|opened| Arc::clone(&opened.view))?;
        Ok(Box::new(FjallSnapshot(view)))
    }

    fn recent(&self, trees: &[Tree], key: &[u8]) -> Option<Vec<Vec<u8>>> {
        self.gate.without_waiting(|Opened { view, engine }| {
            trees.iter().map(|tree| view.recent(*tree, &engine.keys.key(*tree, key))?).collect()
        })
    }

    /// Commits continue while the snapshot is open, but fjall frees no memtable or SSTable until it is dropped. Memory
    /// use therefore grows with the data written (about 0.8 GiB for 500,000 pins).
    fn long_snapshot(&self) -> Result<Box<dyn Snapshot>, StoreError> {
        self.snapshot()
    }

    fn commit(&self, batch: Batch, durability: Durability) -> Result<(), StoreError> {
        let mut writer = self.writer.lock();
        let engine = self.engine()?;
        if batch.is_empty() {
            return match durability {
                Durability::Flushed => self.persist(&mut writer, &engine),
                Durability::Lazy => Ok(()),
            };
        }
        let writes = rows::deduplicated(batch);
        rows::check(&writes, &self.folder)?;
        engine
            .hand_over_full_buffers()
            .and_then(|()| engine.wait_for_room())
            .map_err(|error| self.fail(error))?;
        let marker = CommitMarker { number: writer.number + 1, synced: writer.synced };
        self.dead_rows.count(&writes);
        let is_large = large_batch::is_large(&writes);
        let durability = if is_large { Durability::Flushed } else { durability };
        engine.latest.begin(marker.number);
        let written = if is_large {
            engine.latest.clear();
            large_batch::commit(&engine, &self.folder, writes, marker.number)
        } else {
            let mode = match durability {
                Durability::Flushed => PersistMode::SyncData,
                Durability::Lazy => PersistMode::Buffer,
            };
            let mut prepared = OwnedWriteBatch::with_capacity(engine.database.clone(), writes.len() + 1)
                .durability(Some(mode));
            prepared.insert(engine.space(Space::Small), CommitMarker::key(), marker.value());
            let mut key = Vec::new();
            for write in writes {
                engine.keys.write_key(write.tree, &write.key, &mut key);
                let space = Space::of(write.tree);
                let key = Slice::from(&key[..]);
                let value = write.value.map(Slice::from);
                if latest_rows::is_read_soon(write.tree) {
                    // If the commit fails, no view of this engine ever gets its number.
                    engine.latest.note(marker.number, key.clone(), value.clone());
                }
                match value {
                    Some(value) => prepared.insert(engine.space(space), key, value),
                    None => prepared.remove(engine.space(space), key),
                }
            }
            prepared.commit().map_err(|error| failure::translate(error, "write", &self.folder))
        };
        written.map_err(|error| self.fail(error))?;
        *writer = match durability {
            Durability::Flushed => {
                self.confirm_sync(&engine)?;
                synced(marker)
            }
            Durability::Lazy => marker,
        };
        self.publish(&writer);
        Ok(())
    }

    fn sync(&self) -> Result<(), StoreError> {
        let mut writer = self.writer.lock();
        let engine = self.engine()?;
        self.persist(&mut writer, &engine)
    }

    fn recover(&self) -> Result<(), StoreError> {
        let mut writer = self.writer.lock();
        match self.gate.writable(|opened| opened.engine.is_poisoned()) {
            Ok(false) => return Ok(()),
            // A fjall background thread has failed, but no commit has hit the error yet. Mark the store read-only now.
            Ok(true) => drop(self.fail(self.gate.read_only(failure::BACKGROUND_FAILURE))),
            Err(StoreError::Closed) => return Err(StoreError::Closed),
            Err(_) => {}
        }
        let database = self.folder.join("db");
        self.gate.probe(PROBE_LEN.max(sync_failure::largest(&journal::list(&database)?)))?;
        self.gate.drop_failed(Opened::is_read)?;
        self.failure.rewrite_files(&journal::list(&database)?)?;
        let opened = Engine::open(&database, self.budget, self.keys, Arc::clone(&self.lock), true)
            .and_then(|opened| large_batch::complete(opened, &self.folder));
        let (engine, last) = opened.inspect_err(|error| note_disk_error(&self.failure, error))?;
        *writer = synced(last);
        self.gate.reopen(Opened::new(engine, last));
        tracing::info!(store = %self.folder.display(), last_commit = last.number, "the store is writable again");
        Ok(())
    }

    fn disk_usage(&self) -> Result<u64, StoreError> {
        self.refresh();
        durable_file::occupied(&self.folder)
    }

    fn is_compacting(&self) -> bool {
        self.refresh();
        self.gate.writable(|opened| opened.engine.is_busy()).unwrap_or(false)
    }

    fn tidy(&self) -> Result<(), StoreError> {
        let (engine, last) = {
            let writer = self.writer.lock();
            (self.engine()?, writer.number)
        };
        let is_idle = self.dead_rows.is_idle(last);
        for space in [Space::Indexes, Space::Small] {
            if is_idle && self.dead_rows.take_markers(space, engine.space(space).approximate_len() as u64) {
                engine.merge(space)?;
            }
        }
        // Replace the view, which would otherwise keep the pre-compaction SSTables on disk.
        self.refresh();
        // fjall deletes the tables that it has replaced only when a memtable is handed over.
        let has_replaced_tables = last > self.shrunk_at.load(Ordering::Relaxed);
        if has_replaced_tables {
            self.shrunk_at.store(u64::MAX, Ordering::Relaxed);
        }
        let has_old_versions = is_idle && self.dead_rows.take_versions();
        if has_replaced_tables || has_old_versions {
            let handed_over = engine.space(Space::Small).rotate_memtable();
            handed_over.map_err(|error| failure::translate(error, "write", &self.folder))?;
        }
        Ok(())
    }

    fn shrink(&self) -> Result<(), StoreError> {
        // The engine is taken anew each time, so that closing the store ends the work.
        Space::ALL.into_iter().try_for_each(|space| self.engine()?.merge(space))?;
        self.shrunk_at.store(self.writer.lock().number, Ordering::Relaxed);
        Ok(())
    }

    fn close(&self) -> Result<(), StoreError> {
        let _writer = self.writer.lock();
        let Some(Opened { view, engine }) = self.gate.close()? else { return Ok(()) };
        drop(view);
        let flushed = engine.flush_all();
        if flushed.is_err() || engine.is_poisoned() {
            self.failure.note();
        }
        let flushed = flushed?;
        drop(engine);
        // Once all rows are flushed to SSTables, truncate the journal to speed up the next start. This is safe only
        // with a single journal: replaying older journals without the newest would resurrect deleted rows.
        if flushed && let [only] = &*journal::list(&self.folder.join("db"))? {
            journal::truncate(only, 0)?;
            missing_files::note_closed(&self.folder, only);
        }
        Ok(())
    }
}

/// Records a disk error that occurred while opening the store. The kernel reports a write error only once, so the next
/// attempt to open the store would miss it.
fn note_disk_error(failure: &SyncFailure, error: &StoreError) {
    if matches!(error, StoreError::Io { .. } | StoreError::DiskFull { .. }) {
        failure.note();
    }
}

/// Returns `marker` updated to say that all commits up to `marker.number` are synced.
fn synced(marker: CommitMarker) -> CommitMarker {
    CommitMarker { number: marker.number, synced: marker.number }
}

/// Removes a database whose creation was interrupted. Fails instead if the database contains rows.
fn remove_unfinished(folder: &Path, database: &Path) -> Result<(), StoreError> {
    if !database.is_dir() {
        return Ok(());
    }
    if journal::cut_torn_end(database)?.is_some() || table_check::holds_tables(database)? {
        let detail = "the file is missing, though the store holds rows".to_owned();
        return Err(StoreError::Damaged { path: folder.join("ENGINE"), detail });
    }
    durable_file::remove_folder(database)
}

#[cfg(test)]
mod tests;
