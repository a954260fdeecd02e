//! Finds the denylists of a peer and those of Kubo, and reads them again when they change.

use super::{Denylist, file, rules::Rules};
use cluster_runtime::{blocking, delay_after, round};
use std::{
    collections::HashMap,
    env, fs, io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};
use walkdir::WalkDir;

const LOOK_EVERY: Duration = Duration::from_secs(2);

/// How the names begin that Emacs, macOS and Word give their own files beside a list.
const OF_PROGRAMS: [&str; 3] = [".#", "._", "~$"];

/// How the names of an editor's backups end.
const OF_BACKUPS: [&str; 5] = ["~", "#", ".bak", ".save", ".orig"];

/// A denylist cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot read the denylist {}: {cause}", path.display())]
pub struct DenylistError {
    path: PathBuf,
    cause: String,
}

/// The folders of denylists. They need not exist.
#[derive(Clone)]
pub struct DenylistFolders {
    /// Those of Kubo, and then the peer's own.
    folders: Vec<PathBuf>,
    denylist: Denylist,
    /// The lists as they were last read, in the order in which they count.
    lists: Vec<List>,
    unreadable: Vec<DenylistError>,
    /// Files in the peer's folder that may be meant as lists, but have another name.
    misnamed: Vec<PathBuf>,
}

#[derive(Clone)]
struct List {
    path: PathBuf,
    /// The file's size, inode and time of change.
    version: (u64, u64, (i64, i64)),
    rules: Arc<Rules>,
    notes: Vec<String>,
}

impl std::fmt::Debug for DenylistFolders {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("DenylistFolders").field(&self.folders).finish()
    }
}

impl DenylistFolders {
    /// Lists the folders in which a Kubo with this process's environment looks for denylists.
    pub fn of_kubo() -> Vec<PathBuf> {
        let variable = |name| env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
        if variable("IPFS_CONTENT_BLOCKING_DISABLE").is_some() {
            return Vec::new();
        }
        let or_in_home = |name, usual| variable(name).or_else(|| Some(variable("HOME")?.join(usual)));
        let of_user = or_in_home("XDG_CONFIG_HOME", ".config").map(|folder| folder.join("ipfs"));
        let folders = [Some("/etc/ipfs".into()), of_user, or_in_home("IPFS_PATH", ".ipfs")];
        folders.into_iter().flatten().map(|folder| folder.join("denylists")).collect()
    }

    /// Reads all lists.
    ///
    /// # Errors
    /// When a list in the folder `own` cannot be read, or has an unknown version. All else is among the
    /// [warnings](DenylistFolders::warnings).
    pub fn open(own: &Path, of_kubo: Vec<PathBuf>) -> Result<Self, DenylistError> {
        let folders = of_kubo.into_iter().filter(|folder| folder != own).chain([own.to_owned()]).collect();
        let (lists, unreadable, misnamed) = Default::default();
        let mut opened = Self { folders, denylist: Denylist::default(), lists, unreadable, misnamed };
        opened.refresh();
        let fatal = opened.unreadable.iter().find(|error| error.path.starts_with(own)).cloned();
        fatal.map_or(Ok(opened), Err)
    }

    /// Returns the rules, which [`DenylistFolders::watch`] keeps current.
    pub fn denylist(&self) -> Denylist {
        self.denylist.clone()
    }

    /// Says which rules do not hold as they may be meant.
    pub fn warnings(&self) -> Vec<String> {
        let notes =
            self.lists.iter().flat_map(|list| list.notes.iter().map(|note| (&list.path, note.as_str())));
        let misnamed =
            self.misnamed.iter().map(|path| (path, "it is not read, because its name does not end in .deny"));
        let notes =
            notes.chain(misnamed).map(|(path, note)| format!("the denylist {}: {note}", path.display()));
        self.unreadable.iter().map(ToString::to_string).chain(notes).collect()
    }

    /// Runs the job that logs the warnings, and applies changes of the files.
    pub async fn watch(mut self) {
        let mut pause = LOOK_EVERY;
        let mut logged = Vec::new();
        loop {
            let warnings = self.warnings();
            for warning in warnings.iter().filter(|warning| !logged.contains(*warning)) {
                tracing::warn!(target: "service", "{warning}");
            }
            logged = warnings;
            tokio::time::sleep(pause).await;
            let began = Instant::now();
            let Ok(((), folders)) = round(blocking(move || (self.refresh(), self))).await else { return };
            self = folders;
            pause = delay_after(began, LOOK_EVERY);
        }
    }

    /// Reads the lists that have changed. One that cannot be read keeps its rules, and does not hold up the others.
    pub(super) fn refresh(&mut self) {
        let mut before: HashMap<_, _> = self.lists.drain(..).map(|list| (list.path.clone(), list)).collect();
        (self.unreadable, self.misnamed) = Default::default();
        for found in self.find() {
            match found.and_then(|path| read(&path, before.get(&path))) {
                Ok(list) => {
                    before.remove(&list.path);
                    self.lists.push(list);
                }
                Err(error) => {
                    let mut kept = Vec::from_iter(before.extract_if(|path, _| path.starts_with(&error.path)));
                    kept.sort_by(|one, other| one.0.cmp(&other.0));
                    self.lists.extend(kept.into_iter().map(|(_, list)| list));
                    self.unreadable.push(error);
                }
            }
        }
        for gone in before.values() {
            let file = gone.path.display();
            let rules = gone.rules.len();
            tracing::warn!(target: "service", %file, rules, "a denylist is gone, and its rules no longer hold");
        }
        let rules = self.lists.iter().map(|list| list.rules.clone()).collect();
        // The old rules are freed after the lock is released.
        let _old = std::mem::replace(&mut *self.denylist.0.write(), rules);
    }

    /// Lists the files that are denylists, and the folders that cannot be searched.
    fn find(&mut self) -> Vec<Result<PathBuf, DenylistError>> {
        let mut found = Vec::new();
        for folder in &self.folders {
            let is_own = Some(folder) == self.folders.last();
            // Kubo's folders may well belong to another user.
            if !is_own && !folder.exists() {
                continue;
            }
            for entry in WalkDir::new(folder).follow_links(true).sort_by_file_name() {
                let path =
                    entry.as_ref().map_or_else(|error| error.path().unwrap_or(folder), |entry| entry.path());
                let name = path.file_name().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
                let is_list =
                    name.ends_with(".deny") && !OF_PROGRAMS.iter().any(|start| name.starts_with(start));
                match &entry {
                    Ok(entry) if entry.file_type().is_dir() => {}
                    Ok(entry) if entry.depth() == 0 => found.push(Err(failed(path, "it is no folder"))),
                    Ok(_) if is_list => found.push(Ok(path.to_owned())),
                    Ok(_) if is_own && may_be_list(&name) => self.misnamed.push(path.to_owned()),
                    Ok(_) => {}
                    Err(error) => {
                        let cause = error
                            .io_error()
                            .filter(|cause| is_list || cause.kind() != io::ErrorKind::NotFound);
                        found.extend(cause.map(|cause| Err(failed(path, cause))));
                    }
                }
            }
        }
        found
    }
}

fn may_be_list(name: &str) -> bool {
    !name.starts_with(['.', '~'])
        && !name.starts_with("readme")
        // What `ipfs adopt` keeps of a list that it replaces.
        && !name.contains(".deny.old")
        && !OF_BACKUPS.iter().any(|end| name.ends_with(end))
}

fn failed(path: &Path, cause: impl ToString) -> DenylistError {
    DenylistError { path: path.to_owned(), cause: cause.to_string() }
}

fn read(path: &Path, before: Option<&List>) -> Result<List, DenylistError> {
    let found = fs::metadata(path).map_err(|cause| failed(path, cause))?;
    let version = (found.len(), found.ino(), (found.ctime(), found.ctime_nsec()));
    if let Some(same) = before.filter(|before| before.version == version) {
        return Ok(same.clone());
    }
    if !found.is_file() {
        return Err(failed(path, "it is no ordinary file"));
    }
    let bytes = fs::read(path).map_err(|cause| failed(path, cause))?;
    let (rules, notes) = file::read(&bytes).map_err(|cause| failed(path, cause))?;
    let file = path.display();
    let had = before.map_or(0, |before| before.rules.len());
    match rules.len() {
        rules if rules < had => {
            tracing::warn!(target: "service", %file, rules, had, "a denylist has fewer rules than before")
        }
        rules => tracing::info!(target: "service", %file, rules, "read a denylist"),
    }
    Ok(List { path: path.to_owned(), version, rules: Arc::new(rules), notes })
}
