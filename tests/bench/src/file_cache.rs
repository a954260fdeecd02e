//! Puts a peer's files into the operating system's cache, or takes them out. Otherwise a result would depend on what
//! the machine did before.

use anyhow::Result;
use cluster_testkit::files::files_below;
use std::{fs::File, io, path::Path};

/// Reads all files below `folder`.
pub(crate) fn fill(folder: &Path) -> Result<()> {
    each_file(folder, |mut file| io::copy(&mut file, &mut io::sink()).map(drop))
}

/// Drops all files below `folder` from the cache.
#[cfg(target_os = "linux")]
pub fn empty(folder: &Path) -> Result<()> {
    each_file(folder, |file| Ok(rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed)?))
}

/// Fails, because only Linux can do that.
#[cfg(not(target_os = "linux"))]
pub fn empty(_folder: &Path) -> Result<()> {
    anyhow::bail!("dropping files from the cache needs Linux")
}

fn each_file(folder: &Path, action: impl Fn(File) -> io::Result<()>) -> Result<()> {
    for path in files_below(folder)? {
        match File::open(path) {
            // The peer is running, and deletes files that it has merged.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            file => action(file?)?,
        }
    }
    Ok(())
}
