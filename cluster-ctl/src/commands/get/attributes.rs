//! Gives files, folders and symlinks their stored permissions and times.

use cluster_unixfs::Attributes;
use rustix::fs::{AtFlags, CWD, Timespec, Timestamps, UTIME_OMIT, utimensat};
use std::{
    fs::{self, Permissions},
    io,
    os::unix::fs::PermissionsExt,
    path::Path,
};

/// Set-user-ID and set-group-ID. A file that anybody may have added must not run with the rights of who fetched it.
pub(super) const RUNS_AS_OWNER: u32 = 0o6000;

/// Sets what is stored. The time is that of `path` itself, also if it is a symlink.
pub(super) fn apply(Attributes { mode, mtime }: Attributes, path: &Path) -> io::Result<()> {
    if let Some(time) = mtime {
        let last_modification = Timespec { tv_sec: time.seconds, tv_nsec: time.nanos.into() };
        let times =
            Timestamps { last_access: Timespec { tv_sec: 0, tv_nsec: UTIME_OMIT }, last_modification };
        utimensat(CWD, path, &times, AtFlags::SYMLINK_NOFOLLOW)?;
    }
    mode.filter(|mode| *mode != 0)
        .map_or(Ok(()), |mode| fs::set_permissions(path, Permissions::from_mode(mode)))
}
