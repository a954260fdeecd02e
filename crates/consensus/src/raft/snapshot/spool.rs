//! The spool: a staging area for incoming snapshot chunks. They are stored in the `RaftLog` tree, keyed by the start of
//! their range. They survive restarts and can be reused for a later snapshot from any member.

use super::{
    super::{
        position::LogPosition,
        rows::{SPOOLED, broken, position_row, read_position, spool_key},
    },
    chunk::{Chunk, ChunkError, ChunkName, Digest, Place, Sum, sum_of},
    chunk_source::own_chunk,
};
use cluster_core::ports::datastore::{Batch, Datastore, Durability, Snapshot, StoreError, Tree};
use parking_lot::Mutex;
use std::{ops::Bound, sync::Arc};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Number of rows deleted in one batch.
const CLEAR_ROWS: usize = 64;

/// The staging area for incoming snapshot chunks. Cheap to clone. Access requires the exclusive [`HeldSpool`] guard, so
/// that a new snapshot cannot overwrite the one being installed.
#[derive(Clone)]
pub(in super::super) struct Spool {
    store: Arc<dyn Datastore>,
    room: Arc<Semaphore>,
    /// The log position of the newest snapshot with chunks in the spool.
    latest: Arc<Mutex<Option<LogPosition>>>,
}

impl std::fmt::Debug for Spool {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Spool").field("latest", &self.latest).finish_non_exhaustive()
    }
}

/// Exclusive access to the spool, until it is dropped. All methods block on disk I/O.
///
/// Writes are not flushed. The chunks are needed after a power cut only if the row `installing` exists. That row is
/// written after the chunks, and the store keeps the order of writes. So if the row exists, the chunks exist too.
#[derive(Debug)]
pub(in super::super) struct HeldSpool {
    spool: Spool,
    #[expect(dead_code, reason = "dropped, never read")]
    permit: OwnedSemaphorePermit,
}

impl Spool {
    /// Opens the spool with the chunks that are left from before a restart. Does blocking disk I/O.
    pub(in super::super) fn open(store: Arc<dyn Datastore>) -> Result<Self, StoreError> {
        let row = store.snapshot()?.get(Tree::RaftLog, SPOOLED)?;
        let latest = row.and_then(|row| read_position(&row));
        Ok(Self { store, room: Arc::new(Semaphore::new(1)), latest: Arc::new(Mutex::new(latest)) })
    }

    /// Locks the spool for exclusive use. Returns `None` if another [`HeldSpool`] exists.
    pub(in super::super) fn hold(&self) -> Option<HeldSpool> {
        let permit = self.room.clone().try_acquire_owned().ok()?;
        Some(HeldSpool { spool: self.clone(), permit })
    }

    fn latest(&self) -> Option<LogPosition> {
        *self.latest.lock()
    }

    /// Returns whether the spool holds only obsolete chunks, because `applied` has reached their newest snapshot's
    /// position.
    pub(in super::super) fn is_outdated(&self, applied: Option<LogPosition>) -> bool {
        self.latest().is_some_and(|latest| applied.is_some_and(|applied| latest.index <= applied.index))
    }
}

impl HeldSpool {
    /// Returns, for each offered chunk, whether the sender needs to transfer it. Chunks that match this peer's own rows
    /// are copied locally instead. `last` is the last log entry in the snapshot.
    pub(in super::super) fn missing(
        &mut self,
        last: LogPosition,
        offered: &[ChunkName],
    ) -> Result<Vec<bool>, StoreError> {
        self.note(last)?;
        let view = self.spool.store.snapshot()?;
        let mut missing = Vec::with_capacity(offered.len());
        for name in offered {
            let spooled = view.get(Tree::RaftLog, &spool_key(&name.place))?;
            let is_here =
                spooled.is_some_and(|bytes| sum_of(&bytes) == name.sum && Chunk::decode(&bytes).is_ok());
            let is_own = !is_here && self.take_own(&*view, name)?;
            missing.push(!is_here && !is_own);
        }
        Ok(missing)
    }

    /// Records the log position of the incoming snapshot, unless a newer one is already recorded.
    fn note(&self, last: LogPosition) -> Result<(), StoreError> {
        if self.spool.latest().is_some_and(|latest| latest.index >= last.index) {
            return Ok(());
        }
        let mut batch = Batch::new();
        batch.put(Tree::RaftLog, SPOOLED, position_row(last));
        self.spool.store.commit(batch, Durability::Lazy)?;
        *self.spool.latest.lock() = Some(last);
        Ok(())
    }

    /// Tries to build the chunk `name` from this peer's own rows and store it. Returns false if the rows do not match.
    fn take_own(&self, view: &dyn Snapshot, name: &ChunkName) -> Result<bool, StoreError> {
        let own = own_chunk(view, name)?.map(|chunk| chunk.encode());
        match own.filter(|bytes| sum_of(bytes) == name.sum) {
            Some(bytes) => self.put(&name.place, bytes).map(|()| true),
            None => Ok(false),
        }
    }

    fn put(&self, place: &Place, bytes: Vec<u8>) -> Result<(), StoreError> {
        let mut batch = Batch::new();
        batch.put(Tree::RaftLog, spool_key(place), bytes);
        self.spool.store.commit(batch, Durability::Lazy)
    }

    /// Stores a locally generated snapshot chunk.
    pub(in super::super) fn add(&mut self, chunk: &Chunk) -> Result<(), StoreError> {
        self.put(&chunk.place, chunk.encode())
    }

    /// Validates and stores a snapshot chunk received from another peer.
    pub(in super::super) fn add_foreign(
        &mut self,
        bytes: Vec<u8>,
    ) -> Result<Result<(), ChunkError>, StoreError> {
        match Chunk::decode(&bytes) {
            Ok(chunk) => self.put(&chunk.place, bytes).map(Ok),
            Err(error) => Ok(Err(error)),
        }
    }

    /// Returns whether the snapshot is complete: exactly `chunks` contiguous chunks that hash to `digest`. Fails on an
    /// unreadable chunk, which must be caught now because an installation cannot be rolled back.
    pub(in super::super) fn is_whole(&self, chunks: u64, digest: [u8; 32]) -> Result<bool, StoreError> {
        let mut found = Digest::default();
        let mut parts = Parts::default();
        while let Some((_, sum)) = parts.next(&*self.spool.store)? {
            found.add(sum);
        }
        Ok(parts.number == chunks && found.finish() == digest)
    }

    pub(in super::super) fn clear(&mut self) -> Result<(), StoreError> {
        let store = &self.spool.store;
        loop {
            let rows = store.snapshot()?.page(
                Tree::RaftLog,
                Bound::Included(SPOOLED),
                Bound::Unbounded,
                CLEAR_ROWS,
            )?;
            if rows.is_empty() {
                break;
            }
            let mut batch = Batch::new();
            rows.into_iter().for_each(|(key, _)| batch.delete(Tree::RaftLog, key));
            store.commit(batch, Durability::Lazy)?;
        }
        *self.spool.latest.lock() = None;
        Ok(())
    }
}

/// Reads the chunks of one snapshot in order: each begins where the one before ended. Other chunks in the spool belong
/// to other snapshots and are skipped.
#[derive(Debug)]
pub(in super::super) struct Parts {
    number: u64,
    next: Option<Place>,
}

impl Default for Parts {
    fn default() -> Self {
        Self { number: 0, next: Some(Place::FIRST) }
    }
}

impl Parts {
    /// Reads the next chunk and its checksum; `None` at the end. Does blocking disk I/O.
    ///
    /// # Errors
    /// When the chunk is missing or damaged.
    pub(in super::super) fn next(
        &mut self,
        store: &dyn Datastore,
    ) -> Result<Option<(Chunk, Sum)>, StoreError> {
        let Some(place) = self.next.take() else { return Ok(None) };
        let number = self.number;
        let bytes = store.snapshot()?.get(Tree::RaftLog, &spool_key(&place))?;
        let bytes = bytes.ok_or_else(|| broken(format!("part {number} of a snapshot is missing")))?;
        let chunk = Chunk::decode(&bytes).ok().filter(|chunk| chunk.place == place);
        let chunk = chunk.ok_or_else(|| broken(format!("part {number} of a snapshot cannot be read")))?;
        self.next = chunk.following();
        self.number += 1;
        Ok(Some((chunk, sum_of(&bytes))))
    }
}
