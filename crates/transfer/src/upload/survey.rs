//! Checks all files and folders up front, so that a long upload does not fail halfway through.

use super::{
    LeftOut, Selection, Source, Unfit, UnfitEntries, UnfitEntry, UploadEvent, cache::Cache,
    source::name_below,
};
use crate::{
    platform::{SpecialFile, special_file},
    transfer::Events,
};
use std::{fs::File, io, path::Path};
use walkdir::DirEntry;

/// So many unfit or hidden entries are named. The rest are only counted.
const MAX_LISTED: usize = 20;

/// What is about to be added.
pub(super) struct Survey {
    /// Its size in bytes; `None` if that is not known beforehand, as for a pipe.
    pub(super) total: Option<u64>,
    /// Whether a file on the disk is among it.
    pub(super) has_files: bool,
}

/// Checks all files and folders to add. Reports what the user may have expected to be added, and is not.
pub(super) fn survey(
    sources: &[Source],
    selection: &Selection,
    cache: &Cache,
    events: &Events<UploadEvent>,
) -> Result<Survey, UnfitEntries> {
    let mut total = Some(0);
    let mut has_files = false;
    let mut unfit = UnfitEntries::default();
    let mut notices = Vec::new();
    let mut hidden = LeftOut::default();
    for source in sources {
        let Source::Disk { path, name } = source else {
            total = total.zip(size_of_stream(source)).map(|(total, size)| total + size);
            continue;
        };
        if name.is_empty()
            && selection.is_recursive
            && path.symlink_metadata().is_ok_and(|found| found.is_dir())
        {
            unfit.add(UnfitEntry { path: path.clone(), cause: Unfit::UnnamedFolder });
            continue;
        }
        if let Ok(target) = path.read_link() {
            notices.push(UploadEvent::LinkNotFollowed { path: path.clone(), target });
        }
        // A cached file was readable, and a change of its permissions would have changed its key.
        let size_of = |entry: DirEntry| {
            let cached_size = cache.note_if_current(&name_below(path, name, &entry), &entry);
            let size = cached_size.map_or_else(|| checked_size(&entry, selection), Ok);
            size.map_err(|cause| UnfitEntry { path: entry.into_path(), cause })
        };
        for entry in selection.walk_noting(path, |path| hidden.add(path)) {
            has_files |= entry.as_ref().is_ok_and(|entry| entry.file_type().is_file());
            match entry.map_err(|error| unreadable(path, error)).and_then(size_of) {
                Ok(bytes) => total = total.map(|total| total + bytes),
                Err(entry) => unfit.add(entry),
            }
        }
    }
    if unfit.count > 0 {
        return Err(unfit);
    }
    notices.extend((hidden.count > 0).then_some(UploadEvent::HiddenLeftOut(hidden)));
    notices.into_iter().for_each(|notice| events.send(notice));
    Ok(Survey { total, has_files })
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

impl LeftOut {
    fn add(&mut self, path: &Path) {
        self.count += 1;
        let has_room = self.named.len() < MAX_LISTED || path.ends_with(".well-known");
        if has_room && self.named.iter().all(|named| named.file_name() != path.file_name()) {
            self.named.push(path.to_owned());
        }
    }
}

impl UnfitEntries {
    fn add(&mut self, entry: UnfitEntry) {
        self.count += 1;
        if self.listed.len() < MAX_LISTED {
            self.listed.push(entry);
        }
    }
}

/// Checks that `entry` can be uploaded. Returns its size if it is a file, and 0 for a folder or symbolic link.
fn checked_size(entry: &DirEntry, selection: &Selection) -> Result<u64, Unfit> {
    let kind = entry.file_type();
    if kind.is_dir() {
        return if selection.is_recursive { Ok(0) } else { Err(Unfit::Folder) };
    }
    if kind.is_symlink() {
        return Ok(0);
    }
    if kind.is_file() {
        let size = File::open(entry.path()).and_then(|file| Ok(file.metadata()?.len()));
        return size.map_err(Unfit::Unreadable);
    }
    let found = entry.path().symlink_metadata().map_err(Unfit::Unreadable)?;
    Err(match special_file(found.file_type()) {
        Some(SpecialFile::Socket) => Unfit::Socket,
        Some(SpecialFile::Pipe) => Unfit::Pipe,
        None => Unfit::Device,
    })
}

fn unreadable(root: &Path, error: walkdir::Error) -> UnfitEntry {
    let path = error.path().unwrap_or(root).to_owned();
    // The only other error is a loop of links, and no link is followed.
    let cause = error.into_io_error().unwrap_or_else(|| io::ErrorKind::Other.into());
    UnfitEntry { path, cause: Unfit::Unreadable(cause) }
}
