//! A simulated disk that may lose its power in the middle of a write.

use super::shown::INSTALLING;
use crate::crdt::Chance;
use cluster_core::ports::datastore::{Batch, Datastore, Durability, Snapshot, StoreError, Tree, Write};
use cluster_datastore::{FailMode, MemoryStore};
use parking_lot::Mutex;
use std::{
    io,
    path::{Path, PathBuf},
};
use tokio_util::sync::CancellationToken;

/// An in-memory store that can lose power during any write. Unsynced (lazy) writes usually become durable at the next
/// flush, but sometimes earlier, as with an operating system's background writeback.
pub(super) struct Disk {
    inner: MemoryStore,
    /// Called after each write that changes the store's durable contents.
    watch: Box<dyn Fn(&MemoryStore) + Send + Sync>,
    /// Called when a snapshot installation begins, so that the simulator can read the store mid-installation. Randomly
    /// timed reads would miss this state, which lasts almost no virtual time.
    on_install: Box<dyn Fn() + Send + Sync>,
    state: Mutex<State>,
    dead: CancellationToken,
}

struct State {
    chance: Chance,
    /// The scheduled power failure, if any: the number of writes left before it, and whether the interrupted write is
    /// applied.
    cut: Option<(u64, bool)>,
    survivor: Option<MemoryStore>,
    /// Whether one of the next writes will fail.
    fails: bool,
    /// If set, the power fails this many writes after the next installation of a snapshot.
    cut_after_install: Option<u64>,
}

/// Probability, per thousand, that an unsynced write becomes durable before the next flush.
const EAGER: u32 = 100;

impl Disk {
    pub(super) fn new(
        inner: MemoryStore,
        chance: Chance,
        watch: impl Fn(&MemoryStore) + Send + Sync + 'static,
        on_install: impl Fn() + Send + Sync + 'static,
    ) -> Self {
        let state = State { chance, cut: None, survivor: None, fails: false, cut_after_install: None };
        Self {
            inner,
            watch: Box::new(watch),
            on_install: Box::new(on_install),
            state: Mutex::new(state),
            dead: CancellationToken::new(),
        }
    }

    /// Lets `writes` more writes complete, then cuts the power during the following write. The interrupted write is
    /// applied only if `is_last_made` is true.
    pub(super) fn cut_after(&self, writes: u64, is_last_made: bool) {
        self.state.lock().cut = Some((writes, is_last_made));
    }

    /// Like [`Self::cut_after`], but starts counting writes once the next snapshot has been installed. The interrupted
    /// write is not applied.
    pub(super) fn cut_after_install(&self, writes: u64) {
        self.state.lock().cut_after_install = Some(writes);
    }

    pub(super) fn fail_next(&self, mode: FailMode) {
        self.state.lock().fails = true;
        self.inner.fail_next_commit(mode);
    }

    /// Cancels planned power failures.
    pub(super) fn cancel_faults(&self) {
        let mut state = self.state.lock();
        state.cut = None;
        state.cut_after_install = None;
    }

    /// Returns the token that is cancelled when the power fails.
    pub(super) fn dead(&self) -> CancellationToken {
        self.dead.clone()
    }

    /// Takes the data that survived the power failure. If the power is still on, returns the data that would survive.
    pub(super) fn left(&self) -> MemoryStore {
        self.state.lock().survivor.take().unwrap_or_else(|| self.inner.power_cut())
    }

    /// Returns the data that would survive if the power failed now.
    pub(super) fn would_be_left(&self) -> MemoryStore {
        self.state.lock().survivor.clone().unwrap_or_else(|| self.inner.power_cut())
    }

    pub(super) fn store(&self) -> &MemoryStore {
        &self.inner
    }

    fn off() -> StoreError {
        let source = io::Error::other("the power is off");
        StoreError::Io { action: "write", path: PathBuf::from("(disk)"), source }
    }

    /// Performs the write `work`, and triggers the scheduled power failure if it is due. Fails once the power is off.
    fn write(&self, work: impl FnOnce() -> Result<(), StoreError>) -> Result<(), StoreError> {
        if self.dead.is_cancelled() {
            return Err(Self::off());
        }
        let mut state = self.state.lock();
        let is_last_made = match state.cut.take() {
            Some((0, is_last_made)) => is_last_made,
            cut => {
                state.cut = cut.map(|(writes, is_last_made)| (writes - 1, is_last_made));
                let done = work();
                state.fails &= done.is_ok();
                return done;
            }
        };
        if is_last_made {
            // Perform the write but discard its result: the power fails before the caller can see it.
            let _ = work();
        }
        state.survivor = Some(self.inner.power_cut());
        self.dead.cancel();
        Err(Self::off())
    }
}

impl Datastore for Disk {
    fn engine(&self) -> &'static str {
        self.inner.engine()
    }
    fn folder(&self) -> &Path {
        self.inner.folder()
    }
    fn snapshot(&self) -> Result<Box<dyn Snapshot>, StoreError> {
        self.inner.snapshot()
    }
    fn long_snapshot(&self) -> Result<Box<dyn Snapshot>, StoreError> {
        self.inner.long_snapshot()
    }
    fn commit(&self, batch: Batch, durability: Durability) -> Result<(), StoreError> {
        let is_mark = |write: &&Write| write.tree == Tree::RaftState && write.key == INSTALLING;
        let begins_install = batch.writes().iter().find(is_mark).map(|write| write.value.is_some());
        self.write(|| self.inner.commit(batch, durability))?;
        if begins_install == Some(true) {
            (self.on_install)();
        }
        let mut state = self.state.lock();
        if begins_install == Some(false)
            && let Some(writes) = state.cut_after_install.take()
        {
            state.cut = Some((writes, false));
            return Ok(());
        }
        match durability {
            Durability::Lazy if state.fails || !state.chance.permille(EAGER) => return Ok(()),
            Durability::Lazy => self.inner.sync()?,
            Durability::Flushed => {}
        }
        drop(state);
        (self.watch)(&self.inner.power_cut());
        Ok(())
    }
    fn sync(&self) -> Result<(), StoreError> {
        self.write(|| self.inner.sync())?;
        (self.watch)(&self.inner.power_cut());
        Ok(())
    }
    fn recover(&self) -> Result<(), StoreError> {
        if self.dead.is_cancelled() { Err(Self::off()) } else { self.inner.recover() }
    }
    fn disk_usage(&self) -> Result<u64, StoreError> {
        self.inner.disk_usage()
    }
    fn is_compacting(&self) -> bool {
        false
    }
    fn tidy(&self) -> Result<(), StoreError> {
        Ok(())
    }
    fn close(&self) -> Result<(), StoreError> {
        self.inner.close()
    }
}
