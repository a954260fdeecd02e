//! Remembers what was adopted, so that a later run does not undo what users have changed or removed since.

use super::error::{AdoptError, if_there};
use cluster_core::PeerId;
use cluster_runtime::PRIVATE;
use std::{
    collections::HashMap,
    fs::{self, File},
    io::Write,
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
};

pub(super) struct Journal {
    pub(super) path: PathBuf,
    /// Each step with the number of its last line.
    earlier: HashMap<String, usize>,
}

impl Journal {
    pub(super) fn open(base: &Path, kubo: PeerId) -> Result<Self, AdoptError> {
        let path = base.join(format!("adopted-{kubo}"));
        let file = if_there(&path, fs::read(&path))?.unwrap_or_default();
        Ok(Self {
            earlier: String::from_utf8_lossy(&file).lines().map(str::to_owned).zip(0..).collect(),
            path,
        })
    }

    /// Returns whether an earlier run has noted this step.
    pub(super) fn has(&self, step: &str) -> bool {
        self.earlier.contains_key(step)
    }

    /// Returns the rest of the last step that begins with `start`.
    pub(super) fn last(&self, start: &str) -> Option<&str> {
        let steps = self.earlier.iter().filter_map(|(step, line)| Some((line, step.strip_prefix(start)?)));
        Some(steps.max()?.1)
    }

    /// Notes steps that the peer has acknowledged. One that a crash takes out of the file is only made again.
    pub(super) fn note(&self, steps: &[String]) -> Result<(), AdoptError> {
        // The line end comes first, because the last line may be torn.
        let lines = String::from_iter(steps.iter().flat_map(|step| ["\n", step]));
        let file = File::options().append(true).create(true).mode(PRIVATE).open(&self.path);
        file.and_then(|mut file| file.write_all(lines.as_bytes()).and_then(|()| file.sync_data()))
            .map_err(AdoptError::at(&self.path))
    }
}
