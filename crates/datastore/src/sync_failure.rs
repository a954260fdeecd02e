//! Recovers from a failed `fsync` by replacing the store's files with fresh copies.
//!
//! After a failed sync, the kernel keeps the unwritten data in the page cache and treats it as clean. Later reads from
//! any process see the data, and later syncs succeed without writing it. Rewriting it in place does not help: on ext4,
//! a power cut can lose it even after a successful sync. It must be read back and written to a new file.

use crate::durable_file;
use cluster_core::ports::datastore::StoreError;
use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

/// Marker file that records a failed sync across restarts.
const NOTE: &str = "SYNC-FAILED";
/// Name of the temporary file used to rewrite each data file after a failed sync. It is kept outside the storage
/// engine's own folder, because the engine would try to read it there.
const COPY: &str = "COPY";
/// Block size for copying. All-zero blocks, which are common at the end of a journal, are skipped to keep the copy
/// sparse.
const PART: usize = 64 * 1024;

/// Tracks whether a sync has failed, in which case the page cache may hold data that is not on disk.
#[derive(Debug)]
pub(crate) struct SyncFailure {
    folder: PathBuf,
    is_noted: AtomicBool,
}

impl SyncFailure {
    /// Checks the store's `folder` for a sync failure recorded by an earlier run. Also removes any partial copy left by
    /// an interrupted recovery.
    ///
    /// # Errors
    /// When the folder cannot be read, or the unfinished copy cannot be removed.
    pub(crate) fn read(folder: &Path) -> Result<Self, StoreError> {
        let copy = folder.join(COPY);
        match fs::remove_file(&copy) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(StoreError::io("remove", copy, error));
            }
            _ => {}
        }
        let note = folder.join(NOTE);
        let is_noted = note.try_exists().map_err(|error| StoreError::io("read", note, error))?;
        Ok(Self { folder: folder.to_owned(), is_noted: AtomicBool::new(is_noted) })
    }

    /// Records a sync failure, both in memory and in a marker file for the next run.
    pub(crate) fn note(&self) {
        if self.is_noted.swap(true, Ordering::SeqCst) {
            return;
        }
        // The marker need not be synced: a power cut that loses it also clears the page cache, so no recovery is needed
        // then.
        if let Err(error) = File::create(self.folder.join(NOTE)) {
            tracing::warn!(
                store = %self.folder.display(),
                %error,
                "cannot create the file that triggers repair after a failed disk write. If the peer is killed \
                 before the store is writable again, reboot the machine before restarting the peer; otherwise it \
                 may mistake data in the OS cache for data saved on disk"
            );
        }
    }

    /// Returns whether a write or sync failure has been recorded since the last call to `rewrite_files`.
    pub(crate) fn is_noted(&self) -> bool {
        self.is_noted.load(Ordering::SeqCst)
    }

    /// Replaces each of `files` with a freshly synced copy, and clears the recorded sync failure. The files must not be
    /// open for writing.
    ///
    /// # Errors
    /// When a file cannot be written. Each file is then either the old or the new one.
    pub(crate) fn rewrite_files(&self, files: &[PathBuf]) -> Result<(), StoreError> {
        let copy = self.folder.join(COPY);
        for file in files {
            if let Err(error) = copy_synced(file, &copy) {
                // Remove the partial copy to free disk space. The next recovery or start tries again.
                let _ = fs::remove_file(&copy);
                return Err(StoreError::io("rewrite", file, error));
            }
            fs::rename(&copy, file).map_err(|error| StoreError::io("replace", file, error))?;
            durable_file::sync_parent(file)?;
        }
        durable_file::remove(&self.folder.join(NOTE))?;
        self.is_noted.store(false, Ordering::SeqCst);
        Ok(())
    }
}

/// Copies a file with plain reads and writes. `fs::copy` might create a reflink, sharing the very disk blocks that were
/// never written.
fn copy_synced(from: &Path, to: &Path) -> io::Result<()> {
    let mut source = File::open(from)?;
    let mut target = File::create(to)?;
    let mut part = vec![0; PART];
    let mut len = 0;
    loop {
        let count = source.read(&mut part)?;
        if count == 0 {
            break;
        }
        len += count as u64;
        if part[..count].iter().all(|byte| *byte == 0) {
            target.seek(SeekFrom::Start(len))?;
        } else {
            target.write_all(&part[..count])?;
        }
    }
    target.set_len(len)?;
    target.sync_all()
}

/// Returns how many bytes the largest of `files` occupies. [`SyncFailure::rewrite_files`] needs that much free space.
pub(crate) fn largest(files: &[PathBuf]) -> u64 {
    let sizes = files.iter().filter_map(|file| fs::metadata(file).ok());
    sizes.map(|found| durable_file::occupied_by(&found)).max().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_replaced_by_an_equal_one_and_the_failure_is_forgotten() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("file");
        let mut content = vec![7; PART + 5];
        content.resize(5 * PART, 0);
        content.extend([9; 3]);
        content.resize(8 * PART + 11, 0);
        fs::write(&file, &content).unwrap();
        let old = File::open(&file).unwrap();

        let failure = SyncFailure::read(folder.path()).unwrap();
        assert!(!failure.is_noted());
        failure.note();
        fs::write(folder.path().join(COPY), "half a copy").unwrap();
        let failure = SyncFailure::read(folder.path()).unwrap();
        assert!(failure.is_noted(), "another process learns of it");
        assert!(!folder.path().join(COPY).exists());
        failure.rewrite_files(std::slice::from_ref(&file)).unwrap();
        assert_eq!(fs::read(&file).unwrap(), content);
        assert!(!failure.is_noted() && !SyncFailure::read(folder.path()).unwrap().is_noted());

        fs::write(&file, "changed").unwrap();
        assert_eq!(old.metadata().unwrap().len(), content.len() as u64, "it was not written in place");
    }
}
