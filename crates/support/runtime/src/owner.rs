//! Keeps a command that root runs from leaving files that the peer's own user cannot use.

use std::path::Path;

/// Lets root create all files as the owner of the first of `paths` that exists, with its rights unchanged. That holds for this
/// thread, and for those that it starts later. Changing owners afterwards would miss the files of a command that is killed.
#[cfg(target_os = "linux")]
pub fn write_as_owner_of(paths: &[&Path]) {
    use rustix::{
        process::{Gid, Uid, geteuid},
        thread::{self, CapabilitySet},
    };
    use std::os::unix::fs::MetadataExt;

    let found = paths.iter().find_map(|path| path.metadata().ok());
    let Some(found) = found.filter(|found| geteuid().is_root() && found.uid() != 0) else { return };
    let switched = thread::capabilities(None).and_then(|rights| {
        if !rights.effective.contains(CapabilitySet::DAC_OVERRIDE | CapabilitySet::SETUID) {
            return Err(rustix::io::Errno::PERM);
        }
        thread::set_thread_res_gid(None, Gid::from_raw(found.gid()), None)?;
        thread::set_thread_res_uid(None, Uid::from_raw(found.uid()), None)?;
        thread::set_capabilities(None, rights)
    });
    if let Err(error) = switched {
        tracing::warn!(target: "service", %error, owner = found.uid(), "new files will belong to root, not to the folder's owner");
    }
}

/// Does nothing: only Linux lets root take another ID and keep its rights.
#[cfg(not(target_os = "linux"))]
pub fn write_as_owner_of(_: &[&Path]) {}
