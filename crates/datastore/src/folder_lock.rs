//! An exclusive lock on a folder, effective both within and across processes.

use cluster_core::ports::datastore::StoreError;
use std::fs::{File, OpenOptions, TryLockError};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

/// How long to wait for the lock. It may still be held briefly by a process that is being killed, or by a just-forked
/// child that inherited the file descriptor.
const LOCK_TIMEOUT: Duration = Duration::from_millis(200);
/// Pause between two attempts to get the lock.
const DELAY: Duration = Duration::from_millis(5);

/// An exclusive lock on a folder. It is released on drop, or by the OS if the process dies.
#[derive(Debug)]
pub(crate) struct FolderLock {
    _file: File,
}

impl FolderLock {
    /// Locks the file `LOCK` in `folder`.
    ///
    /// # Errors
    /// [`StoreError::Locked`] when another process, or another owner in this process, holds the lock.
    pub(crate) fn take(folder: &Path) -> Result<Self, StoreError> {
        let path = folder.join("LOCK");
        let file = OpenOptions::new()
            .create(true)
            .truncate(false)
            .read(true)
            .write(true)
            .open(&path)
            .map_err(|error| StoreError::io("open", &path, error))?;
        let began = Instant::now();
        loop {
            match file.try_lock() {
                Ok(()) => return Ok(Self { _file: file }),
                Err(TryLockError::WouldBlock) if began.elapsed() < LOCK_TIMEOUT => thread::sleep(DELAY),
                Err(TryLockError::WouldBlock) => return Err(StoreError::Locked { path: folder.to_owned() }),
                Err(TryLockError::Error(error)) => return Err(StoreError::io("lock", path, error)),
            }
        }
    }
}
