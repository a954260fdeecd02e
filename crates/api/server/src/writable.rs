//! Finds out whether a file could be written, without touching it.

use rustix::fs::{Access, access};
use std::{io, path::Path};

/// Fails unless the file at `path` could be written, or made.
pub(crate) fn check_writable(path: &Path) -> io::Result<()> {
    let folder = path.parent().filter(|folder| *folder != Path::new("")).unwrap_or(Path::new("."));
    match path.metadata() {
        Ok(found) if found.is_dir() => Err(io::ErrorKind::IsADirectory.into()),
        Ok(_) => Ok(access(path, Access::WRITE_OK)?),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(access(folder, Access::WRITE_OK)?),
        Err(error) => Err(error),
    }
}
