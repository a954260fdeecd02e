//! The open fjall database with its keyspaces.

use super::{
    MemoryBudget,
    commit_marker::CommitMarker,
    failure::{BACKGROUND_FAILURE, translate},
    latest_rows::LatestRows,
    layout::Space,
    merger::Merger,
    private_formats::{journal, table_check},
    tuning,
};
use crate::{folder_lock::FolderLock, stored_key::KeyForm};
use cluster_core::ports::datastore::StoreError;
use fjall::{Database, Keyspace, PersistMode};
use lsm_tree::AbstractTree as _;
use std::{
    ops::Bound,
    panic::{AssertUnwindSafe, catch_unwind},
    path::{Path, PathBuf},
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

/// Maximum total size of the journals in bytes, which bounds the replay after a crash. Above it, fjall flushes the
/// oldest rows to SSTables and deletes their journals. This is the smallest value that fjall accepts.
const JOURNAL_LIMIT: u64 = 64 * 1024 * 1024;
/// Number of fjall's flush and compaction threads. With more than one, the first thread only flushes, and busy-loops by
/// dequeuing and requeuing pending compactions. On two cores, that cost a sixth of a large import's time.
const WORKERS: usize = 1;
/// Commits wait while a keyspace has more than this many memtables queued for flushing. Must be below fjall's own write
/// stall (at four), which never ends if the background threads have died.
const WAITING_BUFFERS: usize = 2;
/// Commits wait while a keyspace has at least this many SSTables awaiting compaction. Must be below fjall's own write
/// stall (at thirty), which never ends if the background threads have died.
const UNMERGED_TABLES: usize = 24;
/// Polling interval while waiting for flushes or compactions to catch up.
const ROOM_POLL: Duration = Duration::from_millis(2);
/// Timeout for flushing full memtables to SSTables.
const FLUSH_DEADLINE: Duration = Duration::from_secs(60);

/// The open fjall database in the store's `db` folder. Dropping the last reference stops fjall's background threads.
pub(super) struct Engine {
    // Must be dropped before the database; fields are dropped in order.
    merger: Merger,
    pub(super) database: Database,
    pub(super) latest: LatestRows,
    pub(super) keys: KeyForm,
    spaces: Vec<Keyspace>,
    budget: MemoryBudget,
    folder: PathBuf,
    _lock: Arc<FolderLock>,
}

impl Engine {
    /// Opens the fjall database, and returns it with the `CommitMarker` of its last commit. Creates the database files
    /// if `complete` is false, meaning that the store is new or its creation was interrupted. A store that has
    /// whole keys keeps them, whatever `keys` says: to rewrite millions of pins would take minutes.
    pub(super) fn open(
        folder: &Path,
        budget: MemoryBudget,
        keys: KeyForm,
        lock: Arc<FolderLock>,
        complete: bool,
    ) -> Result<(Self, CommitMarker), StoreError> {
        // Check the SSTables before truncating the journal, so that a store with a corrupt table is left unmodified.
        table_check::check(folder)?;
        let logged = if folder.is_dir() { journal::cut_torn_end(folder)? } else { None };
        // fjall may panic on corrupt files.
        let opened = catch_unwind(AssertUnwindSafe(|| Self::open_database(folder, budget, complete)));
        let (database, spaces) = opened.unwrap_or_else(|_| {
            let detail = "the engine panicked while it opened its files; the log has details".to_owned();
            Err(StoreError::Damaged { path: folder.to_owned(), detail })
        })?;
        let merger = Merger::start(database.clone(), spaces.clone())
            .map_err(|error| StoreError::io("start a thread for", folder, error))?;
        let mut engine = Self {
            merger,
            database,
            latest: LatestRows::new(),
            keys,
            spaces,
            budget,
            folder: folder.to_owned(),
            _lock: lock,
        };
        if keys == KeyForm::Short && engine.has_keys(KeyForm::Whole)? {
            if engine.has_keys(KeyForm::Short)? {
                let detail = "its keys are in two different forms".to_owned();
                return Err(StoreError::Damaged { path: folder.to_owned(), detail });
            }
            engine.keys = KeyForm::Whole;
        }
        let last = engine.last_commit()?;
        if let Some(logged) = logged
            && logged.number > last.number
        {
            return Err(StoreError::Damaged {
                path: folder.to_owned(),
                detail: format!(
                    "the journal ends with commit {}, but the opened store with commit {}",
                    logged.number, last.number
                ),
            });
        }
        Ok((engine, last))
    }

    fn open_database(
        folder: &Path,
        budget: MemoryBudget,
        complete: bool,
    ) -> Result<(Database, Vec<Keyspace>), StoreError> {
        let fail = |error| translate(error, "open", folder);
        let database = Database::builder(folder)
            .cache_size(budget.block_cache())
            .max_journaling_size(JOURNAL_LIMIT)
            // Disable journal compression: fjall verifies a compressed item by recompressing it, so a newer compressor
            // with different output would make valid items look corrupt.
            .journal_compression(fjall::CompressionType::None)
            .worker_threads(WORKERS)
            .open()
            .map_err(fail)?;
        let found = database.list_keyspace_names();
        let mut spaces = Vec::with_capacity(Space::ALL.len());
        for space in Space::ALL {
            // Without this check, fjall would silently recreate a missing keyspace as an empty one.
            if complete && !found.iter().any(|name| **name == *space.name()) {
                let detail = format!("the keyspace {} is missing", space.name());
                return Err(StoreError::Damaged { path: folder.to_owned(), detail });
            }
            spaces.push(database.keyspace(space.name(), || tuning::options(space, budget)).map_err(fail)?);
        }
        Ok((database, spaces))
    }

    pub(super) fn space(&self, space: Space) -> &Keyspace {
        &self.spaces[space as usize]
    }

    /// Returns the folder of `space`, for use in error messages.
    pub(super) fn folder_of(&self, space: Space) -> PathBuf {
        self.space(space).path().to_owned()
    }

    /// Returns whether any row has a key that only `form` gives it.
    fn has_keys(&self, form: KeyForm) -> Result<bool, StoreError> {
        for tree in KeyForm::differing_trees() {
            let space = self.space(Space::of(tree));
            let all = form.range(tree, Bound::Unbounded, Bound::Unbounded);
            if let Some(row) = all.and_then(|all| space.range(all).next()) {
                return row.key().map(|_| true).map_err(|error| translate(error, "read", space.path()));
            }
        }
        Ok(false)
    }

    fn last_commit(&self) -> Result<CommitMarker, StoreError> {
        let row = self
            .space(Space::Small)
            .get(CommitMarker::key())
            .map_err(|error| translate(error, "read", &self.folder_of(Space::Small)))?;
        match row {
            None => Ok(CommitMarker::default()),
            Some(value) => CommitMarker::decode(&CommitMarker::key(), &value).ok_or(StoreError::Damaged {
                path: self.folder_of(Space::Small),
                detail: "the number of the last commit cannot be read".to_owned(),
            }),
        }
    }

    /// Returns whether a background thread has failed, after which the database must be opened again.
    pub(super) fn is_poisoned(&self) -> bool {
        self.merger.has_failed()
            || matches!(self.database.persist(PersistMode::Buffer), Err(fjall::Error::Poisoned))
    }

    /// Queues each full memtable to be flushed to an SSTable in the background.
    ///
    /// `tuning` disables fjall's automatic memtable rotation, because it can deadlock. Every commit that finds a
    /// memtable full sends a message to fjall's worker, and these can fill the queue during a compaction. If the worker
    /// then sends itself a message, it blocks on a queue that only it drains.
    pub(super) fn hand_over_full_buffers(&self) -> Result<(), StoreError> {
        for (space, keyspace) in Space::ALL.into_iter().zip(&self.spaces) {
            if keyspace.tree.active_memtable().size() >= self.budget.memtable(space) {
                keyspace.rotate_memtable().map_err(|error| translate(error, "write", keyspace.path()))?;
            }
        }
        Ok(())
    }

    /// Waits until a commit would not hit fjall's write stall. Unlike that stall, this returns an error instead of
    /// hanging if the background threads have died.
    pub(super) fn wait_for_room(&self) -> Result<(), StoreError> {
        let has_room = |space: &Keyspace| {
            let unmerged = space.tree.l0_run_count();
            self.merger.note_unmerged(unmerged);
            space.sealed_memtable_count() <= WAITING_BUFFERS && unmerged < UNMERGED_TABLES
        };
        while !self.spaces.iter().all(has_room) {
            if self.is_poisoned() {
                let cause = BACKGROUND_FAILURE.to_owned();
                return Err(StoreError::ReadOnly { path: self.folder.clone(), cause });
            }
            thread::sleep(ROOM_POLL);
        }
        Ok(())
    }

    /// Returns whether a flush or compaction is in progress.
    pub(super) fn is_busy(&self) -> bool {
        self.database.outstanding_flushes() > 0
            || self.database.active_compactions() > 0
            || self.spaces.iter().any(|space| space.sealed_memtable_count() > 0)
    }

    /// Runs a major compaction of `space`, which discards deletion markers and old row versions.
    pub(super) fn merge(&self, space: Space) -> Result<(), StoreError> {
        let space = self.space(space);
        let fail = |error| translate(error, "merge", space.path());
        space.rotate_memtable().map_err(fail)?;
        if self.wait_until_flushed(std::slice::from_ref(space)) {
            space.major_compact().map_err(fail)?;
        }
        Ok(())
    }

    /// Waits until the full memtables of `spaces` are flushed. Returns `false` on timeout, or if fjall's background
    /// threads have died.
    fn wait_until_flushed(&self, spaces: &[Keyspace]) -> bool {
        let deadline = Instant::now() + FLUSH_DEADLINE;
        while spaces.iter().any(|space| space.sealed_memtable_count() > 0) {
            if self.is_poisoned() || Instant::now() > deadline {
                return false;
            }
            thread::sleep(ROOM_POLL);
        }
        true
    }

    /// Flushes all memtables to SSTables, so that the journal is no longer needed. Returns whether the flush completed.
    pub(super) fn flush_all(&self) -> Result<bool, StoreError> {
        let fail = |error| translate(error, "write", &self.folder);
        self.database.persist(PersistMode::SyncAll).map_err(fail)?;
        for space in &self.spaces {
            space.rotate_memtable().map_err(fail)?;
        }
        Ok(self.wait_until_flushed(&self.spaces)
            && self.spaces.iter().all(|space| space.tree.get_highest_memtable_seqno().is_none()))
    }
}
