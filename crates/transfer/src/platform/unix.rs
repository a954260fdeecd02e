//! Files on Linux and macOS.

use super::SpecialFile;
use cluster_unixfs::Mtime;

use rustix::fs::{Access, AtFlags, CWD, Timespec, Timestamps, UTIME_OMIT, access, statvfs, utimensat};

use std::{
    ffi::OsStr,
    fs::{self, FileType, Metadata, Permissions},
    io,
    os::unix::{
        ffi::OsStrExt,
        fs::{DirBuilderExt, FileTypeExt, MetadataExt, PermissionsExt},
    },
    path::Path,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

pub(crate) fn create_private_folder(path: &Path) -> io::Result<()> {
    fs::DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// Returns numbers of which one changes when a file does.
pub(crate) fn change_stamp(found: &Metadata) -> Option<[i64; 6]> {
    let inode = found.ino().cast_signed();
    let size = found.size().cast_signed();
    Some([inode, size, found.mtime(), found.mtime_nsec(), found.ctime(), found.ctime_nsec()])
}

pub(crate) fn device_and_ctime(found: &Metadata) -> Option<(u64, SystemTime)> {
    let since_1970 = Duration::new(found.ctime().try_into().ok()?, found.ctime_nsec().try_into().ok()?);
    Some((found.dev(), UNIX_EPOCH.checked_add(since_1970)?))
}

/// Returns whether each change of `file` shows in its ctime at once. FAT and most of FUSE only repeat the mtime there, and
/// network file systems cache it. On tmpfs, a write through a memory map may never show.
pub(crate) fn has_true_ctime(file: &fs::File) -> bool {
    let Ok(found) = rustix::fs::fstatfs(file) else { return false };
    #[cfg(target_os = "linux")]
    {
        // ext2 to ext4, XFS, Btrfs, ZFS, F2FS, bcachefs and overlayfs.
        let known = [0xEF53, 0x5846_5342, 0x9123_683E, 0x2FC1_2FC1, 0xF2F5_2010, 0xCA45_1A4E, 0x794C_7630];
        known.contains(&(found.f_type as u32))
    }
    #[cfg(not(target_os = "linux"))]
    {
        let name = Vec::from_iter(
            found.f_fstypename.iter().map(|letter| *letter as u8).take_while(|letter| *letter != 0),
        );
        [&b"apfs"[..], b"hfs", b"zfs"].contains(&&*name)
    }
}

/// Returns `None` if `name` would be more than one part of a path.
pub(crate) fn file_name(name: &[u8]) -> Option<&OsStr> {
    (!name.contains(&b'/')).then(|| OsStr::from_bytes(name))
}

/// Returns a path as IPFS writes it.
pub(crate) fn ipfs_path(path: &Path) -> Vec<u8> {
    path.as_os_str().as_bytes().to_vec()
}

pub(crate) fn symlink(target: &[u8], path: &Path) -> io::Result<()> {
    std::os::unix::fs::symlink(OsStr::from_bytes(target), path)
}

pub(crate) fn special_file(kind: FileType) -> Option<SpecialFile> {
    if kind.is_fifo() {
        return Some(SpecialFile::Pipe);
    }
    kind.is_socket().then_some(SpecialFile::Socket)
}

pub(crate) fn mode_of(found: &Metadata) -> Option<u32> {
    Some(found.mode() & 0o7777)
}

pub(crate) fn set_mode(path: &Path, mode: u32) -> io::Result<()> {
    fs::set_permissions(path, Permissions::from_mode(mode))
}

/// Returns seconds and nanoseconds.
pub(crate) fn mtime_of(found: &Metadata) -> Option<(i64, u32)> {
    Some((found.mtime(), found.mtime_nsec().try_into().unwrap_or_default()))
}

/// The time is that of `path` itself, also if it is a symlink.
pub(crate) fn set_mtime(path: &Path, time: Mtime) -> io::Result<()> {
    let last_modification = Timespec { tv_sec: time.seconds, tv_nsec: time.nanos.into() };
    let times = Timestamps { last_access: Timespec { tv_sec: 0, tv_nsec: UTIME_OMIT }, last_modification };
    Ok(utimensat(CWD, path, &times, AtFlags::SYMLINK_NOFOLLOW)?)
}

/// Returns a number that is the same for folders between which an entry can be renamed.
pub(crate) fn file_system_of(folder: &Path) -> io::Result<u64> {
    Ok(folder.metadata()?.dev())
}

pub(crate) fn owner_of(found: &Metadata) -> Option<u32> {
    Some(found.uid())
}

/// Writes all that is below `folder` to its disk. For many files, syncing their whole file system is much faster than each of them.
pub(crate) fn sync_below(folder: &Path) -> io::Result<()> {
    sync_file_system(&fs::File::open(folder)?)
}

/// Writes all changes of the file system that has `file` to its disk.
pub(crate) fn sync_file_system(file: &fs::File) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    rustix::fs::syncfs(file)?;
    #[cfg(not(target_os = "linux"))]
    {
        rustix::fs::sync();
        _ = file;
    }
    Ok(())
}

pub(crate) fn check_writable(folder: &Path) -> io::Result<()> {
    Ok(access(folder, Access::WRITE_OK | Access::EXEC_OK)?)
}

pub(crate) fn free_bytes(folder: &Path) -> Option<u64> {
    let disk = statvfs(folder).ok().filter(|disk| disk.f_blocks > 0)?;
    Some(disk.f_bavail.saturating_mul(disk.f_frsize))
}
