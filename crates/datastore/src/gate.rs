//! The state of an opened store: open, read-only after a failed write, or closed.

use cluster_core::ports::datastore::StoreError;
use parking_lot::RwLock;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// How long recovery from a failed write waits for open snapshots to be dropped.
const READERS_DEADLINE: Duration = Duration::from_millis(500);
/// How often recovery checks whether all snapshots have been dropped.
const READERS_POLL: Duration = Duration::from_millis(2);

/// Controls access to an on-disk engine's handle `H`. After a failed write, only reads are allowed until the store is
/// reopened.
pub(crate) struct Gate<H> {
    folder: PathBuf,
    state: RwLock<State<H>>,
}

enum State<H> {
    Open(H),
    Failed { handle: Option<H>, cause: String },
    Closed,
}

impl<H> Gate<H> {
    /// Wraps the handle of the store in `folder`, initially allowing reads and writes.
    pub(crate) fn new(folder: &Path, handle: H) -> Self {
        Self { folder: folder.to_owned(), state: RwLock::new(State::Open(handle)) }
    }

    /// Checks that the store is writable, then calls `pick` with the engine handle and returns its result.
    ///
    /// # Errors
    /// [`StoreError::ReadOnly`] after a failed write, [`StoreError::Closed`].
    pub(crate) fn writable<T>(&self, pick: impl FnOnce(&H) -> T) -> Result<T, StoreError> {
        match &*self.state.read() {
            State::Open(handle) => Ok(pick(handle)),
            State::Failed { cause, .. } => Err(self.read_only(cause)),
            State::Closed => Err(StoreError::Closed),
        }
    }

    /// Calls `pick` with the handle, even if a failed write has made the store read-only.
    ///
    /// # Errors
    /// [`StoreError::ReadOnly`] while a recovery has dropped the old handle and not opened a new one,
    /// [`StoreError::Closed`].
    pub(crate) fn readable<T>(&self, pick: impl FnOnce(&H) -> T) -> Result<T, StoreError> {
        match &*self.state.read() {
            State::Open(handle) | State::Failed { handle: Some(handle), .. } => Ok(pick(handle)),
            State::Failed { handle: None, cause } => Err(self.read_only(cause)),
            State::Closed => Err(StoreError::Closed),
        }
    }

    /// Calls `pick` with the handle, if the store is healthy and that needs no waiting.
    pub(crate) fn without_waiting<T>(&self, pick: impl FnOnce(&H) -> Option<T>) -> Option<T> {
        match &*self.state.try_read()? {
            State::Open(handle) => pick(handle),
            State::Failed { .. } | State::Closed => None,
        }
    }

    /// Calls `change` on the engine handle. Does nothing if the store is read-only or closed.
    pub(crate) fn change(&self, change: impl FnOnce(&mut H)) {
        if let State::Open(handle) = &mut *self.state.write() {
            change(handle);
        }
    }

    /// Builds a `StoreError::ReadOnly` for this store, with `cause` as the reason.
    pub(crate) fn read_only(&self, cause: &str) -> StoreError {
        StoreError::ReadOnly { path: self.folder.clone(), cause: cause.to_owned() }
    }

    /// Makes the store read-only after `error`, and returns the error.
    pub(crate) fn fail(&self, error: StoreError) -> StoreError {
        let cause = match &error {
            StoreError::ReadOnly { cause, .. } => cause.clone(),
            StoreError::Io { action, path, source } => {
                format!("cannot {action} {}: {source}", path.display())
            }
            other => other.to_string(),
        };
        let mut state = self.state.write();
        *state = match std::mem::replace(&mut *state, State::Closed) {
            State::Open(handle) => {
                tracing::error!(store = %self.folder.display(), %cause, "a write failed: the store is read-only until it recovers");
                State::Failed { handle: Some(handle), cause }
            }
            other => other,
        };
        error
    }

    /// Drops the handle after a failed write, so that the files can be reopened. First waits briefly for readers to
    /// finish.
    ///
    /// # Errors
    /// [`StoreError::ReadOnly`] if readers still use the handle after `READERS_DEADLINE`.
    pub(crate) fn drop_failed(&self, is_read: impl Fn(&H) -> bool) -> Result<(), StoreError> {
        let mut state = self.state.write();
        let State::Failed { handle, cause } = &mut *state else { return Ok(()) };
        let deadline = Instant::now() + READERS_DEADLINE;
        while handle.as_ref().is_some_and(&is_read) {
            if Instant::now() > deadline {
                return Err(self.read_only(&format!("{cause}; open snapshots still hold the old files")));
            }
            std::thread::sleep(READERS_POLL);
        }
        *handle = None;
        Ok(())
    }

    /// Installs a newly opened engine handle, making the store writable again.
    pub(crate) fn reopen(&self, handle: H) {
        *self.state.write() = State::Open(handle);
    }

    /// Marks the store as closed and returns its handle, or `None` if it was already closed.
    ///
    /// # Errors
    /// [`StoreError::ReadOnly`] after a failed write: lazy commits may be lost.
    pub(crate) fn close(&self) -> Result<Option<H>, StoreError> {
        match std::mem::replace(&mut *self.state.write(), State::Closed) {
            State::Open(handle) => Ok(Some(handle)),
            State::Failed { cause, .. } => Err(self.read_only(&cause)),
            State::Closed => Ok(None),
        }
    }

    /// Writes and syncs `len` bytes to a scratch file. Recovery uses this to check that the disk has room to reopen the
    /// store, before giving up the old handle.
    ///
    /// # Errors
    /// If the write or the sync fails.
    pub(crate) fn probe(&self, len: u64) -> Result<(), StoreError> {
        let path = self.folder.join("PROBE");
        let written = File::create(&path).and_then(|mut file| {
            io::copy(&mut io::repeat(0xa5).take(len), &mut file)?;
            file.sync_all()
        });
        let removed = fs::remove_file(&path);
        written.and(removed).map_err(|error| StoreError::io("write", path, error))
    }
}
