//! Checks all files and folders up front, so that a long upload does not fail halfway through.

use super::{Selection, Source, cache::Cache, source::name_below};
use crate::platform::{SpecialFile, special_file};
use crate::text::plain;
use std::{
    fs::File,
    path::{Path, PathBuf},
};
use walkdir::DirEntry;

/// Maximum number of problems listed in the error message. The rest are only counted.
const MAX_LISTED: usize = 20;

/// What is about to be added.
pub(crate) struct Survey {
    /// Its size in bytes; `None` if that is not known beforehand, as for a pipe.
    pub(crate) total: Option<u64>,
    /// Whether a file on the disk is among it.
    pub(crate) has_files: bool,
    /// What the user may have expected to be added, and is not.
    pub(crate) notes: Vec<String>,
}

/// Checks all files and folders to add.
///
/// # Errors
/// When an entry cannot be read, or is neither a file, a folder nor a symbolic link. The error lists these entries.
pub(super) fn survey(sources: &[Source], selection: &Selection, cache: &Cache) -> Result<Survey, String> {
    let mut total = Some(0);
    let mut problems = Vec::new();
    let mut notes = Vec::new();
    let mut hidden = Hidden::default();
    let mut has_files = false;
    for source in sources {
        let Source::Disk { path, name } = source else {
            total = total.zip(size_of_stream(source)).map(|(total, size)| total + size);
            continue;
        };
        if let Ok(target) = path.read_link() {
            let path = shown(path);
            let target = shown(&target);
            notes.push(format!(
                "warning: {path} is a symbolic link: only the link is added, not the content of {target}"
            ));
        }
        for entry in selection.walk_noting(path, |path| hidden.add(path)) {
            has_files |= entry.as_ref().is_ok_and(|entry| entry.file_type().is_file());
            // A cached file was readable, and a change of its permissions would have changed its key.
            let size = |entry: DirEntry| match cache.note_if_current(&name_below(path, name, &entry), &entry)
            {
                Some(size) => Ok(size),
                None => checked_size(&entry, selection),
            };
            match entry.map_err(|error| text(path, &error)).and_then(size) {
                Ok(bytes) => total = total.map(|total| total + bytes),
                Err(problem) => problems.push(problem),
            }
        }
    }
    match problems.len() {
        0 => {
            Ok(Survey { total, has_files, notes: notes.into_iter().chain(hidden.note(selection)).collect() })
        }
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

/// A stream has a size if it comes from a file, as in `add - < file`.
fn size_of_stream(source: &Source) -> Option<u64> {
    let found = match source {
        Source::Stdin { .. } => Path::new("/dev/stdin").metadata(),
        Source::Stream { path, .. } => path.metadata(),
        Source::Disk { .. } | Source::Web { .. } => return None,
    };
    found.ok().filter(|found| found.is_file()).map(|found| found.len())
}

/// The hidden entries that are left out. Of those with one name, only the first is named.
#[derive(Default)]
struct Hidden {
    count: u64,
    named: Vec<PathBuf>,
}

impl Hidden {
    fn add(&mut self, path: &Path) {
        self.count += 1;
        let has_room = self.named.len() < MAX_LISTED || path.ends_with(".well-known");
        if has_room && self.named.iter().all(|named| named.file_name() != path.file_name()) {
            self.named.push(path.to_owned());
        }
    }

    fn note(&self, selection: &Selection) -> Option<String> {
        let more = self.count - self.named.len() as u64;
        let more = if more > 0 { format!(" and {more} more") } else { String::new() };
        let named = Vec::from_iter(self.named.iter().map(|path| shown(path))).join(", ");
        (self.count > 0)
            .then(|| format!("hidden, and left out: {named}{more}. {}", selection.advice_on_hidden()))
    }
}

fn shown(path: &Path) -> String {
    plain(&path.to_string_lossy()).into_owned()
}

/// Checks that `entry` can be uploaded. Returns its size if it is a file, and 0 for a folder or symbolic link.
fn checked_size(entry: &DirEntry, selection: &Selection) -> Result<u64, String> {
    let path = shown(entry.path());
    let kind = entry.file_type();
    if kind.is_dir() {
        if selection.is_recursive() {
            return Ok(0);
        }
        // Scripts match on the text before the colon.
        return Err(format!("{path} is a directory, but Recursive option is not set: add it with -r"));
    }
    if kind.is_symlink() {
        return Ok(0);
    }
    if kind.is_file() {
        let size = File::open(entry.path()).and_then(|file| Ok(file.metadata()?.len()));
        return size.map_err(|error| format!("{path}: {error}"));
    }
    let found = entry.path().symlink_metadata().map_err(|error| format!("{path}: {error}"))?;
    let what = match special_file(found.file_type()) {
        Some(SpecialFile::Socket) => "a socket",
        Some(SpecialFile::Pipe) => "a named pipe; to add its content, give it as an argument of its own",
        _ => "a device",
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
