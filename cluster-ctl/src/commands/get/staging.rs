//! Keeps what is being fetched in a folder beside its destination, until all of it is whole.

use super::{
    cannot_write,
    files::Entry,
    plan::{check_free, folder_of},
};
use crate::{failure::Failure, platform};
use std::{
    collections::HashMap,
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};
use tempfile::TempDir;

/// The folder is not hidden, so that what a crash leaves is seen.
const PREFIX: &str = "unfinished-get-";

/// A file in it, which is locked while its download runs.
const LOCK: &str = "lock";

/// Dropping it removes all that was not put in its place.
#[derive(Default)]
pub(super) struct Staging {
    /// One for each file system, because nothing can be renamed from one to another.
    folders: HashMap<u64, (TempDir, File)>,
    places: u64,
    /// The parents that were missing, the deepest first.
    made: Vec<PathBuf>,
}

impl Staging {
    /// Returns a new path at which the content of `path` can be written.
    pub(super) fn place_for(&mut self, path: &Path) -> Result<PathBuf, Failure> {
        let parent = folder_of(path);
        let missing = parent.ancestors().take_while(|folder| *folder != Path::new("") && !folder.exists());
        self.made.extend(missing.map(Path::to_owned));
        let mut place = || {
            fs::create_dir_all(parent)?;
            let device = platform::file_system_of(parent)?;
            let folder = match self.folders.entry(device) {
                std::collections::hash_map::Entry::Occupied(known) => known.into_mut(),
                std::collections::hash_map::Entry::Vacant(new) => new.insert(begin(parent)?),
            };
            self.places += 1;
            Ok(folder.0.path().join(self.places.to_string()))
        };
        place().map_err(cannot_write(path))
    }
}

impl Drop for Staging {
    fn drop(&mut self) {
        // On NFS, a file that is open keeps its folder from being removed.
        self.folders.drain().for_each(|(_, (_folder, lock))| drop(lock));
        // Those that have got their content are not empty, and stay.
        self.made.iter().for_each(|folder| _ = fs::remove_dir(folder));
    }
}

/// Makes a folder in `parent`, and removes those of downloads that were killed.
fn begin(parent: &Path) -> io::Result<(TempDir, File)> {
    for found in fs::read_dir(parent).into_iter().flatten().flatten() {
        let is_ours = found.file_name().as_encoded_bytes().starts_with(PREFIX.as_bytes());
        let is_left =
            |lock: File| lock.metadata().is_ok_and(|lock| lock.len() > 0) && lock.try_lock().is_ok();
        if is_ours && File::options().write(true).open(found.path().join(LOCK)).is_ok_and(is_left) {
            _ = fs::remove_dir_all(found.path());
        }
    }
    let folder = cluster_runtime::temporary(0o700).prefix(PREFIX).tempdir_in(parent)?;
    let lock = File::create_new(folder.path().join(LOCK))?;
    // Its length says that it was locked. Where files cannot be locked, nobody else removes the folder.
    if lock.try_lock().is_ok() {
        lock.set_len(1)?;
    }
    Ok((folder, lock))
}

pub(super) fn put_in_place(Entry { staged, path, .. }: &Entry, force: bool) -> Result<(), Failure> {
    // The download took its time.
    if check_free(path, force)? && staged.symlink_metadata().is_ok_and(|new| new.is_dir()) {
        fs::remove_file(path).map_err(cannot_write(path))?;
    }
    fs::rename(staged, path).map_err(cannot_write(path))
}
