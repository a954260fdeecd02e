//! An in-memory storage engine for tests.

mod fail_mode;
mod memory_snapshot;
mod state;
mod versions;

pub use fail_mode::FailMode;

use crate::EngineKind;
use cluster_core::ports::datastore::{Batch, Datastore, Durability, Snapshot, StoreError};
use memory_snapshot::MemorySnapshot;
use parking_lot::RwLock;
use state::{FOLDER, Mode, State, Surviving};
use std::path::Path;
use std::sync::Arc;

/// A [`Datastore`] in memory. It is deterministic: it uses no threads, clocks or random numbers.
///
/// It tracks which commits would be durable on a real disk, so that [`MemoryStore::power_cut`] can simulate a crash.
/// Snapshots copy no data, and the cost of a commit depends only on its size.
#[derive(Clone, Default)]
pub struct MemoryStore {
    state: Arc<RwLock<State>>,
}

impl MemoryStore {
    /// Makes an empty store.
    pub fn new() -> Self {
        Self::default()
    }

    /// Simulates a power cut: returns a new store with only the commits up to the last flush.
    #[must_use]
    pub fn power_cut(&self) -> Self {
        let state = self.state.read();
        // If the last commit reported an error but still reached the disk, all earlier commits survive too.
        let (until, survivor) = match &state.mode {
            Mode::Failed { surviving: Surviving::Batch(batch), .. } => (state.latest, Some(batch.clone())),
            Mode::Failed { surviving: Surviving::Unflushed, .. } => (state.latest, None),
            _ => (state.durable, None),
        };
        let mut surviving =
            State { rows: state.rows.at(until), latest: until, durable: until, ..State::default() };
        if let Some(batch) = survivor {
            surviving.apply(batch, Durability::Flushed);
        }
        Self { state: Arc::new(RwLock::new(surviving)) }
    }

    /// Makes the next commit or sync fail. [`FailMode::Unknown`] skips `Durability::Lazy` commits and fails the next
    /// flushed commit or sync instead. The store is then read-only until [`Datastore::recover`] is called.
    pub fn fail_next_commit(&self, mode: FailMode) {
        self.state.write().next_write = Some(mode);
    }

    /// Counts the commits that a power cut would lose.
    pub fn unflushed_commits(&self) -> u64 {
        let state = self.state.read();
        state.latest - state.durable
    }
}

impl Datastore for MemoryStore {
    fn engine(&self) -> &'static str {
        EngineKind::Memory.name()
    }

    fn folder(&self) -> &Path {
        Path::new(FOLDER)
    }

    fn snapshot(&self) -> Result<Box<dyn Snapshot>, StoreError> {
        let mut state = self.state.write();
        if matches!(state.mode, Mode::Closed) {
            return Err(StoreError::Closed);
        }
        let at = state.latest;
        state.views.add(at, false);
        Ok(Box::new(MemorySnapshot::new(self.state.clone(), at)))
    }

    fn long_snapshot(&self) -> Result<Box<dyn Snapshot>, StoreError> {
        self.snapshot()
    }

    fn commit(&self, batch: Batch, durability: Durability) -> Result<(), StoreError> {
        let mut state = self.state.write();
        state.check_open()?;
        if batch.is_empty() && durability == Durability::Lazy {
            return Ok(());
        }
        state.inject(Some(&batch).filter(|batch| !batch.is_empty()), durability)?;
        if batch.is_empty() {
            state.durable = state.latest;
            state.prune();
        } else {
            state.apply(batch, durability);
        }
        Ok(())
    }

    fn sync(&self) -> Result<(), StoreError> {
        let mut state = self.state.write();
        state.check_open()?;
        state.inject(None, Durability::Flushed)?;
        state.durable = state.latest;
        state.prune();
        Ok(())
    }

    fn recover(&self) -> Result<(), StoreError> {
        let mut state = self.state.write();
        match std::mem::take(&mut state.mode) {
            Mode::Open => {}
            Mode::Failed { surviving, .. } => {
                // Mimic an on-disk engine, where reopening replays whatever survived the failure and makes it durable.
                match surviving {
                    Surviving::Batch(batch) => state.apply(batch, Durability::Flushed),
                    Surviving::Durable => state.rows = state.rows.at(state.durable),
                    Surviving::Nothing | Surviving::Unflushed => {}
                }
                state.durable = state.latest;
                state.prune();
            }
            Mode::Closed => {
                state.mode = Mode::Closed;
                return Err(StoreError::Closed);
            }
        }
        Ok(())
    }

    fn disk_usage(&self) -> Result<u64, StoreError> {
        Ok(self.state.read().rows.bytes())
    }

    fn tidy(&self) -> Result<(), StoreError> {
        Ok(())
    }

    fn is_compacting(&self) -> bool {
        false
    }

    fn close(&self) -> Result<(), StoreError> {
        let mut state = self.state.write();
        match &state.mode {
            Mode::Open => {
                state.inject(None, Durability::Flushed)?;
                state.durable = state.latest;
            }
            Mode::Closed => return Ok(()),
            Mode::Failed { .. } => {
                let failed = state.check_open();
                state.mode = Mode::Closed;
                return failed;
            }
        }
        state.mode = Mode::Closed;
        Ok(())
    }
}

#[cfg(test)]
mod tests;
