//! Makes sure that the next write to a file changes its ctime, so that its CID may be cached.
//!
//! A write through a memory map changes the ctime only if the page was clean. So a file is synced before it is read.

use crate::platform;
use std::{
    fs::File,
    time::{Duration, SystemTime},
};

/// A file that has changed more recently is not cached: the next change might leave its timestamps as they are.
pub(super) const MIN_AGE: Duration = Duration::from_secs(2);

/// So many files are synced one by one, which does not wait for what other programs have written. For more files, one sync
/// of their file system is faster.
const SINGLE_SYNCS: usize = 64;

/// A file system with files of this upload.
pub(super) struct Device {
    has_true_ctime: bool,
    synced_files: usize,
    /// When the sync of the whole file system began.
    synced_at: Option<SystemTime>,
}

impl Device {
    pub(super) fn new(has_true_ctime: bool) -> Self {
        Self { has_true_ctime, synced_files: 0, synced_at: None }
    }

    /// Returns whether each write to `file` from now on gives it another ctime than `changed`.
    pub(super) fn make_next_write_visible(
        &mut self,
        file: &File,
        changed: SystemTime,
        opened: SystemTime,
    ) -> bool {
        if !self.has_true_ctime || !is_settled(changed, opened) {
            return false;
        }
        if self.synced_files == SINGLE_SYNCS && platform::sync_file_system(file).is_ok() {
            self.synced_files += 1;
            self.synced_at = Some(opened);
        }
        if self.synced_at.is_some_and(|synced_at| is_settled(changed, synced_at)) {
            return true;
        }
        self.synced_files += 1;
        file.sync_data().is_ok()
    }
}

fn is_settled(changed: SystemTime, at: SystemTime) -> bool {
    at.duration_since(changed).is_ok_and(|age| age >= MIN_AGE)
}
