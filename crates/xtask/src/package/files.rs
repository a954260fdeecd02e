//! Writes the files of a package.

use crate::{Result, process::output};
use std::{fs, path::Path, process::Command};

/// Writes a file, and creates its folder.
pub(crate) fn write(path: &Path, content: impl AsRef<[u8]>) -> Result<()> {
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    fs::write(path, content).map_err(|error| format!("cannot write {}: {error}", path.display()).into())
}

/// Copies a file without its mode.
pub(crate) fn copy(from: &Path, to: &Path) -> Result<()> {
    write(to, fs::read(from).map_err(|error| format!("cannot read {}: {error}", from.display()))?)
}

/// Sets the modes below `folder`, whatever the umask is. Of the files, only `programs` become executable.
pub(crate) fn set_modes(folder: &Path, programs: impl IntoIterator<Item = String>) -> Result<()> {
    output(Command::new("chmod").args(["-R", "u=rwX,go=rX,g-s", "."]).current_dir(folder))?;
    output(Command::new("chmod").arg("755").args(programs).current_dir(folder)).map(drop)
}
