//! Reads the `*.deny` files of a folder, and reads them again when they change.

use super::{Denylist, rules::Rules};
use cluster_runtime::{blocking, pause_after, round};
use std::{
    fs::{self, File},
    io::{self, BufRead, BufReader, Read},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

const LOOK_EVERY: Duration = Duration::from_secs(2);

/// The format's limits, in bytes.
const MAX_HEADER: u64 = 1 << 20;
const MAX_LINE: u64 = 2 << 20;

/// A denylist cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("cannot read the denylist {}: {cause}", path.display())]
pub struct DenylistError {
    path: PathBuf,
    cause: io::Error,
}

/// A folder of denylists. It need not exist.
#[derive(Debug, Clone)]
pub struct DenylistFolder {
    path: PathBuf,
    denylist: Denylist,
    /// The files that were read last.
    files: Vec<Version>,
}

/// A file's path, size, inode and time of change.
type Version = (PathBuf, u64, u64, (i64, i64));

impl DenylistFolder {
    /// Reads all lists.
    ///
    /// # Errors
    /// When a list cannot be read, or has an unknown version. A line that is no rule is only logged.
    pub fn open(path: PathBuf) -> Result<Self, DenylistError> {
        let mut folder = Self { path, denylist: Denylist::default(), files: Vec::new() };
        folder.refresh()?;
        Ok(folder)
    }

    /// Returns the rules, which [`DenylistFolder::watch`] keeps current.
    pub fn denylist(&self) -> Denylist {
        self.denylist.clone()
    }

    /// Runs the job that applies changes of the files. While one cannot be read, the rules stay as they were.
    pub async fn watch(mut self) {
        let (mut pause, mut last_error) = (LOOK_EVERY, None);
        loop {
            tokio::time::sleep(pause).await;
            let began = Instant::now();
            let Ok((outcome, folder)) = round(blocking(move || (self.refresh(), self))).await else { return };
            (self, pause) = (folder, pause_after(began, LOOK_EVERY));
            let error = outcome.err().map(|error| error.to_string());
            if let Some(error) = error.as_ref().filter(|_| error != last_error) {
                tracing::error!(target: "service", error, "the denylists stay as they were");
            }
            last_error = error;
        }
    }

    pub(super) fn refresh(&mut self) -> Result<(), DenylistError> {
        let files = self.list()?;
        if files != self.files {
            let mut rules = Rules::default();
            for (path, ..) in &files {
                read(path, &mut rules).map_err(failed(path))?;
            }
            tracing::info!(target: "service", files = files.len(), rules = rules.len(), "read the denylists");
            // The old rules are freed after the lock is released.
            std::mem::swap(&mut *self.denylist.0.write(), &mut rules);
            self.files = files;
        }
        Ok(())
    }

    fn list(&self) -> Result<Vec<Version>, DenylistError> {
        let entries = match fs::read_dir(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries.map_err(failed(&self.path))?,
        };
        let mut files = Vec::new();
        for entry in entries {
            let path = entry.map_err(failed(&self.path))?.path();
            if path.extension().is_some_and(|extension| extension == "deny") {
                let file = fs::metadata(&path).map_err(failed(&path))?;
                files.push((path, file.len(), file.ino(), (file.ctime(), file.ctime_nsec())));
            }
        }
        files.sort();
        Ok(files)
    }
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> DenylistError {
    move |cause| DenylistError { path: path.to_owned(), cause }
}

fn read(path: &Path, rules: &mut Rules) -> io::Result<()> {
    let (mut file, mut start) = (File::open(path)?, Vec::new());
    file.by_ref().take(MAX_HEADER).read_to_end(&mut start)?;
    let header_lines = header_lines(&String::from_utf8_lossy(&start))?;
    let (mut text, mut line) = (BufReader::new(start.chain(file)), Vec::new());
    let (mut invalid, mut first_invalid) = (0, None);
    for number in 1.. {
        line.clear();
        match text.by_ref().take(MAX_LINE + 1).read_until(b'\n', &mut line)? as u64 {
            0 => break,
            1..=MAX_LINE => {}
            _ => return Err(io::Error::other(format!("line {number} has more than 2 MiB"))),
        }
        if number > header_lines && rules.add(&String::from_utf8_lossy(&line)).is_none() {
            invalid += 1;
            first_invalid.get_or_insert(number);
        }
    }
    if let Some(first) = first_invalid {
        let file = path.display();
        tracing::warn!(target: "service", %file, lines = invalid, first, "a denylist has lines that are no rules");
    }
    Ok(())
}

/// Returns how many lines the YAML header has. Of its fields, only the version matters.
fn header_lines(start: &str) -> io::Result<usize> {
    let Some(end) = start.lines().position(|line| line.trim_end() == "---") else { return Ok(0) };
    let version = start.lines().take(end).find_map(|line| line.strip_prefix("version:")?.split('#').next());
    match version.map(|version| version.trim().trim_matches(['"', '\''])) {
        None | Some("1") => Ok(end + 1),
        Some(other) => Err(io::Error::other(format!("it has version {other:?}, and only 1 is known"))),
    }
}
