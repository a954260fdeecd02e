//! A disk that fails on demand.

use cluster_core::ports::datastore::{Batch, Datastore, Durability, Snapshot, StoreError, Tree};
use cluster_datastore::MemoryStore;
use parking_lot::Mutex;
use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

/// The part of Raft that writes a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Source {
    Log,
    Pinset,
    /// The spool for the chunks of an incoming snapshot.
    Spool,
}

impl Source {
    /// Recognises the source by its rows, because a simulation runs all workers on one thread.
    fn of(batch: &Batch) -> Option<Self> {
        batch.writes().iter().find_map(|write| match (write.tree, write.key.as_slice()) {
            (Tree::RaftLog, [0xff, ..]) => Some(Self::Spool),
            (Tree::RaftLog, _) => Some(Self::Log),
            (Tree::RaftState, b"applied") => Some(Self::Pinset),
            _ => None,
        })
    }
}

/// How the disk behaves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    Works,
    /// Every write fails, and so does recovering the store.
    Fails,
    /// The next write from this source fails, and the store stays read-only until `recover` is called.
    FailsOnce(Source),
    /// Writes from these sources are refused because the store is busy, as during an export.
    Busy(&'static [Source]),
}

#[derive(Debug)]
struct State {
    mode: Mode,
    is_read_only: bool,
    recovered: u32,
}

/// Controls how one disk behaves.
#[derive(Debug, Clone)]
pub(crate) struct Fault(Arc<Mutex<State>>);

impl Default for Fault {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(State { mode: Mode::Works, is_read_only: false, recovered: 0 })))
    }
}

impl Fault {
    pub(crate) fn set(&self, mode: Mode) {
        self.0.lock().mode = mode;
    }

    /// Returns how often the store was recovered after a failure.
    pub(crate) fn recovered(&self) -> u32 {
        self.0.lock().recovered
    }

    fn write(&self, source: Option<Source>) -> Result<(), StoreError> {
        let mut state = self.0.lock();
        if let Mode::Busy(busy) = state.mode
            && source.is_some_and(|source| busy.contains(&source))
        {
            return Err(StoreError::Busy);
        }
        let is_hit = match state.mode {
            Mode::FailsOnce(failing) => source == Some(failing),
            mode => mode == Mode::Fails,
        };
        if is_hit {
            state.is_read_only = true;
            if state.mode != Mode::Fails {
                state.mode = Mode::Works;
            }
        }
        if state.is_read_only {
            return Err(StoreError::ReadOnly { path: PathBuf::new(), cause: "on purpose".to_owned() });
        }
        Ok(())
    }
}

/// An in-memory store that fails as its [`Fault`] says.
pub(crate) struct Faulty {
    pub(crate) inner: MemoryStore,
    pub(crate) fault: Fault,
}

impl Datastore for Faulty {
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
        self.fault.write(Source::of(&batch))?;
        self.inner.commit(batch, durability)
    }
    fn sync(&self) -> Result<(), StoreError> {
        self.fault.write(None)?;
        self.inner.sync()
    }
    fn recover(&self) -> Result<(), StoreError> {
        let mut state = self.fault.0.lock();
        match state.mode {
            Mode::Busy(_) => return Err(StoreError::Busy),
            Mode::Fails => {
                return Err(StoreError::ReadOnly { path: PathBuf::new(), cause: "still".to_owned() });
            }
            Mode::Works | Mode::FailsOnce(_) => {}
        }
        // Count the call only if the store had actually failed.
        state.recovered += u32::from(std::mem::take(&mut state.is_read_only));
        self.inner.recover()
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
