//! Decides what becomes of a file that the user names for an output (reference/backup.md#replacing-a-file): it is replaced
//! only by one of the same kind that lacks nothing of it.

use crate::{PEER_FILES, keep_copy_if_changed};
use std::{
    fs::{self, File},
    io::{self, Read, Write},
    path::Path,
};

/// How an existing file relates to the output that is to take its place.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OldFile {
    /// It is of the same kind, and the output lacks nothing of it.
    Superseded,
    /// It may have something that the output lacks. The text says why, and completes "because".
    Needed(String),
}

impl OldFile {
    /// Judges an earlier report or drawing, which is worth nothing beside a new one, by its first bytes.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn of_report(file: &Path, is_same_kind: impl FnOnce(&str) -> bool) -> io::Result<Self> {
        let mut beginning = Vec::new();
        File::open(file)?.take(4096).read_to_end(&mut beginning)?;
        Ok(match is_same_kind(&String::from_utf8_lossy(&beginning)) {
            true => Self::Superseded,
            false => Self::Needed("it is no earlier output of this command".to_owned()),
        })
    }
}

/// Returns whether something would be lost with `file`, and so [`make_way_for_output`] has to judge it.
pub fn has_content(file: &Path) -> bool {
    file.metadata().is_ok_and(|found| found.is_file() && found.len() > 0)
}

/// Prepares `file` for being overwritten. Unless `judge` finds it superseded, it moves to the first free `<file>.kept-<number>`,
/// and standard error says so. No command touches such a name again.
///
/// # Errors
/// The file cannot be moved. Then the caller must leave it alone.
pub fn make_way_for_output(file: &Path, judge: impl FnOnce(&Path) -> io::Result<OldFile>) -> io::Result<()> {
    if !has_content(file) {
        return Ok(());
    }
    // Behind a link, the target is what gets overwritten.
    let file = if file.is_symlink() { file.canonicalize()? } else { file.to_owned() };
    if PEER_FILES.iter().any(|name| file.ends_with(name)) {
        return keep_copy_if_changed(&file, &[]);
    }
    let reason = match judge(&file) {
        Ok(OldFile::Superseded) => return Ok(()),
        Ok(OldFile::Needed(reason)) => reason,
        Err(error) => format!("it cannot be compared with the new one: {error}"),
    };
    let mut names = (1..u32::MAX).map(|number| file.with_added_extension(format!("kept-{number}")));
    let kept = names.find(|name| name.symlink_metadata().is_err()).ok_or(io::ErrorKind::StorageFull)?;
    fs::rename(&file, &kept).map_err(|error| {
        io::Error::new(error.kind(), format!("cannot keep the existing file as {}: {error}", kept.display()))
    })?;
    _ = writeln!(
        io::stderr(),
        "the previous {} is kept as {}, because {reason}",
        file.display(),
        kept.display()
    );
    Ok(())
}
