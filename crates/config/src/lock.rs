//! The lock file `cluster.lock`, which lets only one process at a time use a base folder
//! (reference/cluster-service.md#the-lock).

use parking_lot::Mutex;
use rustix::{
    fs::{FlockOperation, fcntl_lock},
    process::{Flock, FlockType, Pid, fcntl_getlk},
};
use std::{
    collections::BTreeSet,
    fs::{self, File, OpenOptions},
    io,
    os::unix::fs::{MetadataExt, OpenOptionsExt},
    path::{Path, PathBuf},
};

const FILE: &str = "cluster.lock";

/// The folders locked by this process. POSIX record locks are per process, so the OS would grant the same lock twice.
/// Also, closing any descriptor of the file releases the lock, so a locked file must not be opened again.
static HELD: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

/// The lock on a base folder, held by the daemon and by commands that change its files. Dropping it removes the lock
/// file. A file that a crash left behind is harmless, since the lock ended with its process.
#[derive(Debug)]
pub struct ExecutionLock {
    path: PathBuf,
    held_as: PathBuf,
    _file: File,
}

/// Why the lock cannot be taken. Do not change the message: scripts match on it.
#[derive(Debug, thiserror::Error)]
#[error(
    "lock {}: {cause}. If no other ipfs-cluster-service process is running, remove {}, or make sure that the \
     config folder is writable for the user running ipfs-cluster-service.",
    path.display(), path.display()
)]
pub struct LockError {
    /// The lock file.
    pub path: PathBuf,
    /// Why the lock cannot be taken.
    pub cause: LockCause,
}

/// The reason why locking failed.
#[derive(Debug, thiserror::Error)]
pub enum LockCause {
    /// Another daemon or command holds the lock.
    #[error("someone else has the lock")]
    Held,
    /// The base folder is not there.
    #[error("the folder does not exist")]
    NoFolder,
    /// An I/O error on the lock file.
    #[error("{0}")]
    Io(io::Error),
}

impl ExecutionLock {
    /// Locks the folder `base`. Fails immediately if it is already locked.
    ///
    /// # Errors
    /// The lock is already held, or the lock file cannot be created.
    pub fn acquire(base: &Path) -> Result<Self, LockError> {
        let path = base.join(FILE);
        match Self::try_acquire(base, &path) {
            Ok(lock) => Ok(lock),
            Err(cause) => Err(LockError { path, cause }),
        }
    }

    /// Returns the ID of the process that holds the lock on `base`, if any, without acquiring the lock.
    ///
    /// Never call it for a folder that this process has locked: closing the file would release the lock.
    ///
    /// # Errors
    /// The file cannot be read, or the process that has the lock is in another container.
    pub fn holder(base: &Path) -> io::Result<Option<Pid>> {
        let file = match File::open(base.join(FILE)) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        match fcntl_getlk(&file, &Flock::from(FlockType::WriteLock))? {
            None => Ok(None),
            Some(Flock { pid: Some(pid), .. }) => Ok(Some(pid)),
            Some(_) => Err(io::Error::other(
                "the process that has the lock cannot be seen from here: it may run in another container",
            )),
        }
    }

    fn try_acquire(base: &Path, path: &Path) -> Result<Self, LockCause> {
        let folder = base.canonicalize().map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => LockCause::NoFolder,
            _ => LockCause::Io(error),
        })?;
        let held_as = folder.join(FILE);
        // Hold the `HELD` mutex until the file lock is acquired, so that no other thread opens the lock file meanwhile.
        let mut held = HELD.lock();
        if held.contains(&held_as) {
            return Err(LockCause::Held);
        }
        loop {
            let file = OpenOptions::new()
                .read(true)
                .write(true)
                .create(true)
                .truncate(false)
                .mode(0o600)
                .open(path)
                .map_err(LockCause::Io)?;
            match fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive) {
                Ok(()) => {}
                Err(rustix::io::Errno::AGAIN | rustix::io::Errno::ACCESS) => return Err(LockCause::Held),
                Err(error) => return Err(LockCause::Io(error.into())),
            }
            // The previous lock holder may have deleted the file after we opened it. Locking a deleted file excludes
            // nobody, so retry in that case.
            let opened = file.metadata().map_err(LockCause::Io)?;
            if fs::metadata(path)
                .is_ok_and(|there| there.ino() == opened.ino() && there.dev() == opened.dev())
            {
                held.insert(held_as.clone());
                return Ok(Self { path: path.to_owned(), held_as, _file: file });
            }
        }
    }
}

impl Drop for ExecutionLock {
    fn drop(&mut self) {
        // Remove the file while still holding the lock. Otherwise we could delete a file that another process has just
        // locked.
        let _ = fs::remove_file(&self.path);
        HELD.lock().remove(&self.held_as);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_taker_is_turned_away_until_the_first_is_gone() {
        let base = tempfile::tempdir().unwrap();
        let first = ExecutionLock::acquire(base.path()).unwrap();
        let error = ExecutionLock::acquire(&base.path().join(".")).unwrap_err();
        assert!(matches!(error.cause, LockCause::Held));
        let path = base.path().join("./cluster.lock");
        let path = path.display();
        assert_eq!(
            error.to_string(),
            format!(
                "lock {path}: someone else has the lock. If no other ipfs-cluster-service process is running, \
                 remove {path}, or make sure that the config folder is writable for the user running \
                 ipfs-cluster-service."
            )
        );
        drop(first);
        assert!(!base.path().join("cluster.lock").exists());
        drop(ExecutionLock::acquire(base.path()).unwrap());
    }

    #[test]
    fn a_stale_file_is_harmless_and_a_missing_folder_is_named() {
        let base = tempfile::tempdir().unwrap();
        fs::write(base.path().join("cluster.lock"), "left behind").unwrap();
        drop(ExecutionLock::acquire(base.path()).unwrap());
        let error = ExecutionLock::acquire(&base.path().join("none")).unwrap_err();
        assert!(matches!(error.cause, LockCause::NoFolder));
    }
}
