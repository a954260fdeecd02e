//! A file system that tests can unplug, or let hang.

use crate::{peer::LIMIT, waiting::delay_after};
use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};
use std::{
    fs,
    os::unix::fs::MetadataExt,
    path::PathBuf,
    process::{Child, Command},
    time::Instant,
};

/// A folder that `bindfs` serves. Unplugged when dropped.
#[derive(Debug)]
pub struct RemovableDisk {
    bindfs: Option<Child>,
    parent: tempfile::TempDir,
}

/// The disk answers again when this is dropped. Until then, a process that uses it may not even be killed.
#[derive(Debug)]
pub struct Hang(Pid);

impl RemovableDisk {
    /// Mounts an empty disk.
    ///
    /// # Errors
    /// If that is not permitted.
    pub fn mount() -> Result<Self> {
        let mut disk = Self { bindfs: None, parent: tempfile::tempdir()? };
        fs::create_dir(disk.folder())?;
        disk.plug_in_empty()?;
        Ok(disk)
    }

    /// Returns the mount point.
    pub fn folder(&self) -> PathBuf {
        self.parent.path().join("disk")
    }

    /// Mounts an empty disk in place of the one that was unplugged.
    ///
    /// # Errors
    /// If that is not permitted.
    pub fn plug_in_empty(&mut self) -> Result<()> {
        let content = tempfile::tempdir_in(&self.parent)?.keep();
        let folder = self.folder();
        let device = folder.metadata()?.dev();
        let began = Instant::now();
        let bindfs = self.bindfs.insert(Command::new("bindfs").arg("-f").args([&content, &folder]).spawn()?);
        while folder.metadata()?.dev() == device {
            ensure!(bindfs.try_wait()?.is_none() && began.elapsed() < LIMIT, "bindfs does not mount");
            std::thread::sleep(delay_after(began.elapsed()));
        }
        Ok(())
    }

    /// Leaves an empty mount point. Files that are open fail from now on.
    ///
    /// # Errors
    /// If the disk is not mounted.
    pub fn unplug(&mut self) -> Result<()> {
        let mut bindfs = self.bindfs.take().context("the disk is not mounted")?;
        let unmounted = Command::new("umount").arg("--lazy").arg(self.folder()).status();
        bindfs.kill().and_then(|()| bindfs.wait())?;
        ensure!(unmounted?.success(), "cannot unmount the disk");
        Ok(())
    }

    /// Blocks every call that the kernel cannot answer from its cache.
    ///
    /// # Errors
    /// If the disk is not mounted.
    pub fn hang(&self) -> Result<Hang> {
        let pid = Pid::from_child(self.bindfs.as_ref().context("the disk is not mounted")?);
        kill_process(pid, Signal::STOP)?;
        Ok(Hang(pid))
    }
}

impl Drop for Hang {
    fn drop(&mut self) {
        _ = kill_process(self.0, Signal::CONT);
    }
}

impl Drop for RemovableDisk {
    fn drop(&mut self) {
        _ = self.unplug();
    }
}
