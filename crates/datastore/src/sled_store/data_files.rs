//! Syncs sled's data files to disk.

use crate::durable_file;
use cluster_core::ports::datastore::StoreError;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

/// Name of sled's log file, which holds all pages except oversized ones.
pub(super) const LOG: &str = "db";
/// The folder in which sled stores pages that are too large for its log, one file ("blob") per page.
const BLOBS: &str = "blobs";
/// File name suffix of a page table snapshot that sled has not finished writing.
const UNFINISHED: &str = ".generating";

/// The files of an open sled database, which we must sync after each flush. sled's flush only calls `sync_file_range`,
/// which neither persists file sizes and directory entries nor flushes the disk's cache.
#[derive(Debug)]
pub(super) struct DataFiles {
    log_path: PathBuf,
    log: File,
    blobs: PathBuf,
    /// The blob files that have already been synced to disk.
    synced: Mutex<BTreeSet<PathBuf>>,
    /// Whether a sync has ever failed. Stored because the kernel reports a write error only once per open file.
    has_failed: AtomicBool,
}

impl DataFiles {
    /// Syncs all files in `folder`. Call this right after opening sled, which renames, removes and overwrites files as
    /// it starts.
    pub(super) fn of(folder: &Path) -> Result<Self, StoreError> {
        durable_file::sync_all(folder)?;
        let log_path = folder.join(LOG);
        let blobs = folder.join(BLOBS);
        let log = File::open(&log_path).map_err(|error| StoreError::io("open", &log_path, error))?;
        let synced = durable_file::entries(&blobs)?.into_iter().collect();
        Ok(Self { log_path, log, blobs, synced: Mutex::new(synced), has_failed: AtomicBool::new(false) })
    }

    /// Syncs the data that sled has flushed so far.
    pub(super) fn sync(&self) -> Result<(), StoreError> {
        self.try_sync().inspect_err(|_| self.has_failed.store(true, Ordering::SeqCst))
    }

    /// Returns whether any write failed to reach the disk. The kernel reports a write error once per open file, so
    /// syncing our own handle reveals the error even if sled has already received it.
    pub(super) fn lost_writes(&self) -> bool {
        self.sync().is_err() || self.has_failed.load(Ordering::SeqCst)
    }

    fn try_sync(&self) -> Result<(), StoreError> {
        let mut synced = self.synced.lock();
        let blobs: BTreeSet<PathBuf> = durable_file::entries(&self.blobs)?.into_iter().collect();
        if blobs.iter().any(|blob| !synced.contains(blob)) {
            // Syncing every blob is cheap, because blobs are rare. Long values are split up (see `pieces`), so only
            // keys of tens of kilobytes make a page large enough to become a blob.
            durable_file::sync_all(&self.blobs)?;
        }
        *synced = blobs;
        // `sync_data` is enough: it also persists the file size if the log has grown.
        self.log.sync_data().map_err(|error| StoreError::io("sync", &self.log_path, error))
    }
}

/// Removes half-written page table snapshots left by a crash. sled would try to load such a file and fail to open;
/// without it, sled just replays more of its log.
pub(super) fn remove_unfinished_snapshots(folder: &Path) -> Result<(), StoreError> {
    for path in durable_file::entries(folder)? {
        if path.as_os_str().as_encoded_bytes().ends_with(UNFINISHED.as_bytes()) {
            fs::remove_file(&path).map_err(|error| StoreError::io("remove", &path, error))?;
        }
    }
    Ok(())
}
