//! Keeps what is being fetched in a folder beside its destination, until all of it is whole. The folder outlives a download that
//! fails, and the next one of the same content to the same destination takes it over.

use super::{
    DownloadError, DownloadEvent, cannot_write,
    files::Entry,
    journal::Journal,
    plan::{check_free, folder_of},
    staged_file::remove,
};
use crate::{platform, transfer::Events};
use cluster_unixfs::cid_format;
use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    time::Duration,
};
use walkdir::WalkDir;

/// The folder is not hidden, so that it is seen. Tags of the destination and of the content follow, and a random part.
const PREFIX: &str = "unfinished-get-";

/// A file in it, which is locked while its download runs. It is empty unless that lock works, and the folder may be taken over.
const LOCK: &str = "lock";

const JOURNAL: &str = "journal";

/// Less than this is not worth a folder that stays behind.
const WORTH_KEEPING: u64 = 1 << 20;

/// After this time, a download to another destination in the same place removes the folder.
const KEEP_FOR: Duration = Duration::from_hours(7 * 24);

/// Dropping it removes all that is not worth resuming.
pub(super) struct Staging {
    /// How the name of a folder begins that is for the same destination, and also for the same content.
    same_destination: String,
    same_download: String,
    /// One for each file system, because nothing can be renamed from one to another.
    folders: Vec<(u64, Folder)>,
    places: u64,
    /// The parents that were missing, the deepest first.
    made: Vec<PathBuf>,
    events: Events<DownloadEvent>,
}

impl Staging {
    /// `destination` tells the download from others in the same place.
    pub(super) fn new(destination: &[u8], content: &[u8], events: Events<DownloadEvent>) -> Self {
        let same_destination = format!("{PREFIX}{}-", tag(destination));
        let same_download = format!("{same_destination}{}-", tag(content));
        Self { same_destination, same_download, folders: Vec::new(), places: 0, made: Vec::new(), events }
    }

    /// Returns a path at which the content of `path` can be written. An earlier run may have left something there.
    pub(super) fn place_for(&mut self, path: &Path) -> Result<PathBuf, DownloadError> {
        let parent = folder_of(path);
        let missing = parent.ancestors().take_while(|folder| *folder != Path::new("") && !folder.exists());
        self.made.extend(missing.map(Path::to_owned));
        let mut place = || {
            fs::create_dir_all(parent)?;
            let device = platform::file_system_of(parent)?;
            let known = self.folders.iter().position(|(known, _)| *known == device);
            let number = known.unwrap_or(self.folders.len());
            if known.is_none() {
                self.folders.push((device, self.begin(parent)?));
            }
            self.places += 1;
            Ok(self.folders[number].1.path.join(self.places.to_string()))
        };
        place().map_err(cannot_write(path))
    }

    /// Takes over a folder in `parent` or makes one, and removes those that nobody will resume.
    fn begin(&self, parent: &Path) -> io::Result<Folder> {
        // Some file systems give the user's files another owner. A new folder shows which.
        let new = Folder::make(parent, &self.same_download)?;
        let mut resumed = None;
        let owner = platform::owner_of(&new.path.metadata()?);
        for found in fs::read_dir(parent).into_iter().flatten().flatten() {
            let name = found.file_name().to_string_lossy().into_owned();
            if !name.starts_with(PREFIX) {
                continue;
            }
            let Some(folder) = Folder::take_over(found.path(), owner) else { continue };
            let is_useless = !is_worth_keeping([&folder]) || folder.has_expired();
            if name.starts_with(&self.same_download) && resumed.is_none() {
                resumed = Some(folder);
            } else if is_useless || name.starts_with(&self.same_destination) {
                folder.remove();
            }
        }
        let Some(resumed) = resumed else { return Ok(new) };
        new.remove();
        Ok(resumed)
    }

    /// Returns `None` if nothing has a place.
    pub(super) fn journal(&self) -> Result<Option<Journal>, DownloadError> {
        let path = self.folders.first().map(|(_, folder)| folder.path.join(JOURNAL));
        path.map(|path| Journal::open(path, self.events.clone())).transpose()
    }

    /// Returns how many bytes are staged.
    pub(super) fn bytes(&self) -> u64 {
        self.folders.iter().flat_map(|(_, folder)| folder.file_sizes()).sum()
    }

    /// Puts `entries` in their places, and removes the folders.
    pub(super) fn finish(mut self, entries: &[Entry], force: bool) -> Result<(), DownloadError> {
        self.sync(entries)?;
        for Entry { staged, path, .. } in entries {
            // The download took its time.
            if check_free(path, force)? && staged.symlink_metadata().is_ok_and(|new| new.is_dir()) {
                fs::remove_file(path).map_err(cannot_write(path))?;
            }
            fs::rename(staged, path).map_err(cannot_write(path))?;
        }
        self.folders.drain(..).for_each(|(_, folder)| folder.remove());
        Ok(())
    }

    /// Without this, a power cut could leave the final name on a file that lacks content.
    fn sync(&self, entries: &[Entry]) -> Result<(), DownloadError> {
        if let [only] = entries
            && only.staged.symlink_metadata().is_ok_and(|found| found.is_file())
            && let Ok(file) = File::options().write(true).open(&only.staged)
        {
            return file.sync_all().map_err(cannot_write(&only.path));
        }
        let mut paths = self.folders.iter().map(|(_, folder)| &folder.path);
        paths.try_for_each(|path| platform::sync_below(path).map_err(cannot_write(path)))
    }
}

impl Drop for Staging {
    fn drop(&mut self) {
        let folders = Vec::from_iter(self.folders.drain(..).map(|(_, folder)| folder));
        if is_worth_keeping(&folders) && folders.iter().all(Folder::is_locked) {
            let paths = folders.iter().map(|folder| folder.path.clone());
            self.events.send(DownloadEvent::LeftUnfinished(paths.collect()));
        } else {
            folders.into_iter().for_each(Folder::remove);
        }
        // Those that have got content are not empty, and stay.
        self.made.iter().for_each(|folder| _ = fs::remove_dir(folder));
    }
}

/// Returns a short name for `bytes` that is the same in every release.
fn tag(bytes: &[u8]) -> String {
    const SHA2_256: u64 = 0x12;
    let hash = cid_format::multihash(SHA2_256, 32, bytes).unwrap_or_default();
    hash.digest().iter().take(5).map(|byte| format!("{byte:02x}")).collect()
}

fn is_worth_keeping<'a>(folders: impl IntoIterator<Item = &'a Folder>) -> bool {
    let mut bytes = 0;
    folders.into_iter().flat_map(Folder::file_sizes).any(|size| {
        bytes += size;
        bytes >= WORTH_KEEPING
    })
}

/// A folder that no other download uses.
struct Folder {
    path: PathBuf,
    lock: File,
}

impl Folder {
    fn make(parent: &Path, prefix: &str) -> io::Result<Self> {
        let folder = cluster_runtime::temporary(0o700).prefix(prefix).tempdir_in(parent)?;
        let lock = File::create_new(folder.path().join(LOCK))?;
        if lock.try_lock().is_ok() {
            lock.set_len(1)?;
        }
        Ok(Self { path: parent.join(folder.keep().file_name().unwrap_or_default()), lock })
    }

    /// Another user could change the content of their folder after it was verified.
    fn take_over(path: PathBuf, owner: Option<u32>) -> Option<Self> {
        path.symlink_metadata().ok().filter(|found| found.is_dir() && platform::owner_of(found) == owner)?;
        let folder = Self { lock: File::options().write(true).open(path.join(LOCK)).ok()?, path };
        // Its maker may be about to lock it, and its last user may have removed it meanwhile.
        (folder.is_locked() && folder.lock.try_lock().is_ok() && folder.is_locked()).then_some(folder)
    }

    fn is_locked(&self) -> bool {
        self.lock.metadata().is_ok_and(|lock| lock.len() > 0)
    }

    fn has_expired(&self) -> bool {
        let last_written = self.path.join(JOURNAL).metadata().or_else(|_| self.lock.metadata());
        last_written
            .and_then(|file| file.modified())
            .is_ok_and(|at| at.elapsed().is_ok_and(|age| age > KEEP_FOR))
    }

    fn file_sizes(&self) -> impl Iterator<Item = u64> {
        let files =
            WalkDir::new(&self.path).into_iter().flatten().filter(|found| found.file_type().is_file());
        files.filter_map(|file| Some(file.metadata().ok()?.len()))
    }

    fn remove(self) {
        let content = fs::read_dir(&self.path).into_iter().flatten().flatten();
        content.filter(|found| found.file_name() != LOCK).for_each(|found| _ = remove(&found.path()));
        _ = self.lock.set_len(0);
        // On NFS, a file that is open keeps its folder from being removed.
        drop(self.lock);
        _ = fs::remove_dir_all(self.path);
    }
}
