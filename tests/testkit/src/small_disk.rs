//! A small file system that tests can fill up.

use anyhow::{Context, Result, ensure};
use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

/// A mounted `tmpfs`. Unmounted when dropped.
#[derive(Debug)]
pub struct SmallDisk {
    folder: PathBuf,
    _parent: tempfile::TempDir,
}

impl SmallDisk {
    /// Mounts a file system of this size.
    ///
    /// # Errors
    /// If that is not permitted.
    pub fn mount(mebibytes: u32) -> Result<Self> {
        let parent = tempfile::tempdir()?;
        let folder = parent.path().join("disk");
        fs::create_dir(&folder)?;
        let size = format!("size={mebibytes}m");
        let mounted = Command::new("mount").args(["-t", "tmpfs", "-o", &size, "tmpfs"]).arg(&folder).output();
        ensure!(mounted?.status.success(), "mounting a small file system is not permitted");
        Ok(Self { folder, _parent: parent })
    }

    /// Returns the folder where the file system is mounted.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Fills the disk with a ballast file, leaving about `left` bytes free.
    ///
    /// # Errors
    /// If the file cannot be written, for instance because something else fills the disk.
    pub fn fill(&self, left: u64) -> Result<()> {
        let disk = rustix::fs::statvfs(&self.folder)?;
        let size = (disk.f_bavail * disk.f_frsize).saturating_sub(left);
        fs::write(self.ballast(), vec![1; usize::try_from(size)?]).context("filling the disk")
    }

    /// Removes the file that fills the disk.
    ///
    /// # Errors
    /// If the disk was not filled.
    pub fn free(&self) -> Result<()> {
        fs::remove_file(self.ballast()).context("freeing the disk")
    }

    fn ballast(&self) -> PathBuf {
        self.folder.join("ballast")
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // Ignore errors: at worst, the file system stays mounted until the next reboot.
        let _ = Command::new("umount").arg(&self.folder).status();
    }
}
