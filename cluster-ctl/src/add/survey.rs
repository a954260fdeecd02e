//! Checks all files and folders up front, so that a long upload does not fail halfway through.

use super::{Selection, Source};
use std::{fs::File, os::unix::fs::FileTypeExt, path::Path};
use walkdir::DirEntry;

/// Maximum number of problems listed in the error message. The rest are only counted.
const MAX_LISTED: usize = 20;

/// Checks all files and folders to add. Returns their total size in bytes; `None` if it is not known beforehand, as for
/// standard input.
///
/// # Errors
/// When an entry cannot be read, or is neither a file, a folder nor a symbolic link. The error lists these entries.
pub(crate) fn survey(sources: &[Source], selection: &Selection) -> Result<Option<u64>, String> {
    let (mut total, mut problems) = (Some(0), Vec::new());
    for source in sources {
        let Source::Disk { path, .. } = source else {
            total = None;
            continue;
        };
        for entry in selection.walk(path) {
            match entry.map_err(|error| text(path, &error)).and_then(|entry| checked_size(&entry, selection))
            {
                Ok(bytes) => total = total.map(|total| total + bytes),
                Err(problem) => problems.push(problem),
            }
        }
    }
    match problems.len() {
        0 => Ok(total),
        1 => Err(problems.remove(0)),
        count => {
            let more = count.saturating_sub(MAX_LISTED);
            problems.truncate(MAX_LISTED);
            let more = if more > 0 { format!("\n  and {more} more") } else { String::new() };
            Err(format!(
                "{count} entries cannot be added, and nothing was sent\n  {}{more}",
                problems.join("\n  ")
            ))
        }
    }
}

/// Checks that `entry` can be uploaded. Returns its size if it is a file, and 0 for a folder or symbolic link.
fn checked_size(entry: &DirEntry, selection: &Selection) -> Result<u64, String> {
    let (path, kind) = (entry.path().display(), entry.file_type());
    if kind.is_dir() {
        if selection.is_recursive() {
            return Ok(0);
        }
        // Scripts match on this text.
        return Err(format!("{path} is a directory, but Recursive option is not set"));
    }
    if kind.is_symlink() {
        return Ok(0);
    }
    if kind.is_file() {
        let size = File::open(entry.path()).and_then(|file| Ok(file.metadata()?.len()));
        return size.map_err(|error| format!("{path}: {error}"));
    }
    let what = match () {
        () if kind.is_socket() => "a socket",
        () if kind.is_fifo() => "a named pipe; to add its content, use it as standard input",
        () => "a device",
    };
    Err(format!("{path} is {what}"))
}

fn text(root: &Path, error: &walkdir::Error) -> String {
    let path = error.path().unwrap_or(root).display();
    match error.io_error() {
        Some(cause) => format!("{path}: {cause}"),
        None => format!("{path}: {error}"),
    }
}
