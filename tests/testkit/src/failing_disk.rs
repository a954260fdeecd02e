//! A virtual disk with a real file system, on which tests can inject write errors and power failures.

use anyhow::{Context, Result, ensure};
use std::{
    fs::File,
    path::{Path, PathBuf},
    process::Command,
};

/// Size of the virtual disk, in bytes. Its image file is sparse.
const DISK_LEN: u64 = 256 * 1024 * 1024;
/// Size in bytes of the outer file system, which holds the failing disk's image file and copies of the image.
const OUTER_LEN: u64 = 8 * DISK_LEN;

/// An ext4 file system whose disk can be made to fail every write, like a dying disk. The unwritten data then stays in
/// the page cache, and `fsync` reports the failure only once per open file.
///
/// The disk is a loop device, backed by an image file on another ext4 file system. Marking the image as immutable makes
/// the device's writes fail.
#[derive(Debug)]
pub struct FailingDisk {
    disk: Mounted,
    // Holds the image file of `disk`. Must be declared after `disk`, so that `disk` is dropped (unmounted) first.
    outer: Mounted,
    _parent: tempfile::TempDir,
}

impl FailingDisk {
    /// Mounts a disk.
    ///
    /// # Errors
    /// If that is not permitted, or `mkfs.ext4` is missing.
    pub fn mount() -> Result<Self> {
        let parent = tempfile::tempdir()?;
        let outer = Mounted::make(&parent.path().join("outer"), OUTER_LEN)?;
        let disk = Mounted::make(&outer.folder.join("disk"), DISK_LEN)?;
        Ok(Self { disk, outer, _parent: parent })
    }

    /// Returns where the disk is mounted.
    pub fn folder(&self) -> &Path {
        &self.disk.folder
    }

    /// Flushes pending writes to the disk, then makes all further writes fail.
    ///
    /// # Errors
    /// If the disk's file cannot be made immutable.
    pub fn fail(&self) -> Result<()> {
        // Sync first: ext4 stops working permanently if it fails to write its own metadata.
        rustix::fs::syncfs(File::open(self.folder())?)?;
        run("chattr", &["+i"], &[&self.disk.image])
    }

    /// Stops injecting write errors. The data of writes that already failed is not recovered.
    ///
    /// # Errors
    /// If the disk's file cannot be made writable again.
    pub fn stop_failing(&self) -> Result<()> {
        run("chattr", &["-i"], &[&self.disk.image])
    }

    /// Makes all reads and writes of the device fail for good. What the kernel has cached can still be read.
    ///
    /// # Errors
    /// If the device cannot be shrunk.
    pub fn die(&self) -> Result<()> {
        rustix::fs::syncfs(File::open(self.folder())?)?;
        File::create(&self.disk.image)?;
        run("sh", &["-c", r#"losetup --set-capacity "$(findmnt -no SOURCE "$0")""#], &[self.folder()])
    }

    /// Mounts a copy of the disk as a power cut would leave it now, without data that is only in the page cache.
    ///
    /// # Errors
    /// If the copy cannot be made.
    pub fn after_power_cut(&self) -> Result<Mounted> {
        let image = self.outer.folder.join("after-power-cut.image");
        run("cp", &["--sparse=always"], &[&self.disk.image, &image])?;
        Mounted::mount(image, self.outer.folder.join("after-power-cut"))
    }
}

impl Drop for FailingDisk {
    fn drop(&mut self) {
        // While writes fail, the disk cannot be unmounted properly.
        let _ = self.stop_failing();
    }
}

/// A mounted file system that is stored in a file. Unmounted when dropped.
#[derive(Debug)]
pub struct Mounted {
    image: PathBuf,
    folder: PathBuf,
}

impl Mounted {
    /// Returns the mount point.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Creates a file system image of `len` bytes next to `folder`, and mounts it. `folder` is the mount point, and
    /// must not exist yet.
    fn make(folder: &Path, len: u64) -> Result<Self> {
        let image = folder.with_extension("image");
        File::create(&image)?.set_len(len)?;
        // Initialize the inode tables and the journal now. By default the kernel does that lazily in the background,
        // possibly while the test is making writes fail.
        run("mkfs.ext4", &["-q", "-E", "lazy_itable_init=0,lazy_journal_init=0"], &[&image])?;
        Self::mount(image, folder.to_owned())
    }

    fn mount(image: PathBuf, folder: PathBuf) -> Result<Self> {
        std::fs::create_dir(&folder)?;
        // With `commit=300`, ext4 commits its journal only when a program syncs, rather than every five seconds.
        run("mount", &["-o", "loop,commit=300"], &[&image, &folder])?;
        Ok(Self { image, folder })
    }
}

impl Drop for Mounted {
    fn drop(&mut self) {
        if run("umount", &[], &[&self.folder]).is_err() {
            // A failed test may leave files open. `--lazy` defers the unmount until they are closed.
            let _ = run("umount", &["--lazy"], &[&self.folder]);
        }
    }
}

fn run(program: &str, options: &[&str], files: &[&Path]) -> Result<()> {
    let output = Command::new(program).args(options).args(files).output();
    let output = output.with_context(|| format!("running {program}"))?;
    ensure!(output.status.success(), "{program}: {}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(())
}
