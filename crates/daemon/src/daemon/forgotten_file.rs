//! The file that lists the peers banned with `peers rm --forget`, one peer ID per line. These peers are not trusted and
//! cannot connect.

use cluster_core::{PeerId, text, trust::ForgottenPeers};
use cluster_runtime::{PRIVATE, replace_file};
use std::{
    collections::BTreeSet,
    fs, io,
    path::{Path, PathBuf},
};

/// The file in the base folder that lists the peers banned with `peers rm --forget`.
const FILE: &str = "forgotten_peers";

/// A handle to the `forgotten_peers` file.
pub(super) struct ForgottenFile(PathBuf);

impl ForgottenFile {
    /// Reads the forgotten peers from the file in `base`. A missing file is treated as empty.
    ///
    /// # Errors
    /// The file cannot be read, or a line is not a peer ID.
    pub(super) fn open(base: &Path) -> io::Result<(Self, BTreeSet<PeerId>)> {
        let path = base.join(FILE);
        let bytes = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            result => result?,
        };
        let text = text::decode(&bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
        let parse = |line: &str| {
            line.parse().map_err(|_| {
                let reason = format!("{line:?} is not a peer ID: correct or remove the line");
                io::Error::new(io::ErrorKind::InvalidData, reason)
            })
        };
        let peers = lines.map(parse).collect::<io::Result<_>>()?;
        Ok((Self(path), peers))
    }

    /// Returns the path of the `forgotten_peers` file in `base`.
    pub(super) fn path(base: &Path) -> PathBuf {
        base.join(FILE)
    }
}

impl ForgottenPeers for ForgottenFile {
    fn save(&self, peers: &BTreeSet<PeerId>) -> io::Result<()> {
        let lines: String = peers.iter().map(|peer| format!("{peer}\n")).collect();
        replace_file(&self.0, PRIVATE, lines.as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_saved_is_read_again() {
        let folder = tempfile::tempdir().unwrap();
        let (file, peers) = ForgottenFile::open(folder.path()).unwrap();
        assert!(peers.is_empty());
        let peers: BTreeSet<PeerId> = [PeerId::random(), PeerId::random()].into();
        file.save(&peers).unwrap();
        assert_eq!(ForgottenFile::open(folder.path()).unwrap().1, peers);
        file.save(&BTreeSet::new()).unwrap();
        assert!(ForgottenFile::open(folder.path()).unwrap().1.is_empty());
    }

    #[test]
    fn a_damaged_list_forgets_nobody_silently() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(ForgottenFile::path(folder.path()), "12D3KooW\n").unwrap();
        let error = ForgottenFile::open(folder.path()).err().unwrap();
        assert!(error.to_string().contains("12D3KooW"), "{error}");
    }
}
