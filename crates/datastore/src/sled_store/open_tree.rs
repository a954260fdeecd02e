//! Opens and closes sled.

use super::data_files::LOG;
use super::failure::{guarded, translate};
use super::pieces::SEGMENT;
use cluster_core::ports::datastore::StoreError;
use sled::Db;
use std::fs::{File, TryLockError};
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

/// How long to wait for a dropped sled handle to release its files. sled's background threads keep them open briefly
/// after the drop.
const RELEASE_DEADLINE: Duration = Duration::from_secs(5);
/// Pause between two attempts to open or lock the files.
const RELEASE_POLL: Duration = Duration::from_millis(2);

/// Waits until previously dropped sled handles have released the files in `folder`. Only needed before replacing the
/// files, since [`OpenTree::open`] does its own waiting.
///
/// # Errors
/// [`StoreError::Locked`] if the files are still in use after `RELEASE_DEADLINE`.
pub(super) fn wait_until_released(folder: &Path) -> Result<(), StoreError> {
    let path = folder.join(LOG);
    let log = match File::open(&path) {
        Ok(log) => log,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(StoreError::io("open", path, error)),
    };
    let deadline = Instant::now() + RELEASE_DEADLINE;
    loop {
        match log.try_lock() {
            // Getting the lock shows that sled has released it. Our own lock is released when the file is dropped.
            Ok(()) => return Ok(()),
            Err(TryLockError::WouldBlock) if Instant::now() < deadline => thread::sleep(RELEASE_POLL),
            Err(TryLockError::WouldBlock) => return Err(StoreError::Locked { path: folder.to_owned() }),
            Err(TryLockError::Error(error)) => return Err(StoreError::io("lock", path, error)),
        }
    }
}

/// The single sled tree that holds all rows. Dropping it closes the files.
pub(super) struct OpenTree {
    tree: Option<Db>,
    folder: PathBuf,
}

impl OpenTree {
    /// Opens or creates the sled database in `folder`, with a page cache of `cache` bytes.
    pub(super) fn open(folder: &Path, cache: u64) -> Result<Self, StoreError> {
        let config = sled::Config::new()
            .path(folder)
            .cache_capacity(cache)
            .segment_size(SEGMENT)
            // Disable sled's periodic flush, which could persist half of a commit.
            .flush_every_ms(None);
        let deadline = Instant::now() + RELEASE_DEADLINE;
        loop {
            match guarded(folder, || config.open().map_err(|error| translate(error, "open", folder))) {
                Ok(tree) => return Ok(Self { tree: Some(tree), folder: folder.to_owned() }),
                // We hold the folder lock, so sled's lock can only belong to one of our own handles that is still
                // closing. Retry.
                Err(StoreError::Locked { .. }) if Instant::now() < deadline => thread::sleep(RELEASE_POLL),
                Err(error) => return Err(error),
            }
        }
    }

    pub(super) fn folder(&self) -> &Path {
        &self.folder
    }

    /// Runs an operation on the sled database. `action` names the operation in error messages.
    pub(super) fn call<T>(
        &self,
        action: &'static str,
        call: impl FnOnce(&Db) -> sled::Result<T>,
    ) -> Result<T, StoreError> {
        let tree = self.tree.as_ref().ok_or(StoreError::Closed)?;
        guarded(&self.folder, || call(tree).map_err(|error| translate(error, action, &self.folder)))
    }
}

impl Drop for OpenTree {
    fn drop(&mut self) {
        let tree = self.tree.take();
        // sled flushes and syncs on drop, and panics if that fails.
        if catch_unwind(AssertUnwindSafe(move || drop(tree))).is_err() {
            tracing::error!(
                folder = %self.folder.display(),
                "the storage engine (sled) panicked while closing the datastore"
            );
        }
    }
}
