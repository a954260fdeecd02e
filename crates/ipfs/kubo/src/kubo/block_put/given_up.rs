//! The file in which a follower notes what it has given up in a volunteer's daemon (reference/followers.md#shares).

use super::records::on_disk;
use crate::kubo::Kubo;
use cid::Cid;
use cluster_core::{PinDepth, ports::ipfs_connector::IpfsError};
use cluster_runtime::{PRIVATE, replace_file};
use parking_lot::Mutex;
use std::{
    fs::{self, File},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    sync::Arc,
};

/// Follows the CID of a direct pin, whose children were never the cluster's.
const DIRECT: &str = " direct";

/// The roots that this connector has unpinned or failed to pin since the last collection, one on each line. The file is not
/// synced: a lost line only leaves garbage.
#[derive(Debug, Clone)]
pub(crate) struct GivenUp {
    /// Locked while the file is used.
    path: Arc<Mutex<PathBuf>>,
}

/// What the file had at one moment.
pub(super) struct GivenUpRoots {
    pub(super) roots: Vec<(Cid, PinDepth)>,
    file_length: usize,
}

fn read_or_empty(path: &Path) -> io::Result<Vec<u8>> {
    match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        read => read,
    }
}

fn parse_line(line: &str) -> Option<(Cid, PinDepth)> {
    match line.strip_suffix(DIRECT) {
        Some(cid) => Some((cid.parse().ok()?, PinDepth::DIRECT)),
        None => Some((line.parse().ok()?, PinDepth::RECURSIVE)),
    }
}

impl GivenUp {
    async fn append(&self, line: String) -> Result<(), IpfsError> {
        let path = self.path.clone();
        on_disk(move || {
            let path = path.lock();
            File::options().append(true).create(true).mode(PRIVATE).open(&*path)?.write_all(line.as_bytes())
        })
        .await
    }

    pub(super) async fn read(&self) -> Result<GivenUpRoots, IpfsError> {
        let path = self.path.clone();
        let bytes = on_disk(move || read_or_empty(&path.lock())).await?;
        let roots = String::from_utf8_lossy(&bytes).lines().filter_map(parse_line).collect();
        Ok(GivenUpRoots { roots, file_length: bytes.len() })
    }

    /// Removes the lines of `collected`, and keeps those that have come since.
    pub(super) async fn forget(&self, collected: GivenUpRoots) -> Result<(), IpfsError> {
        let path = self.path.clone();
        on_disk(move || {
            let path = path.lock();
            let bytes = read_or_empty(&path)?;
            replace_file(&path, PRIVATE, bytes.get(collected.file_length..).unwrap_or_default())
        })
        .await
    }
}

impl Kubo {
    /// Notes in `file` what this connector gives up, so that a follower's collection can spare all other blocks.
    #[must_use]
    pub fn noting_given_up(mut self, file: PathBuf) -> Self {
        self.given_up = Some(GivenUp { path: Arc::new(Mutex::new(file)) });
        self
    }

    /// Call this once `root` is not pinned. A collection before that would keep its blocks, and forget the note.
    pub(in crate::kubo) async fn note_given_up(&self, root: Cid, depth: PinDepth) {
        let Some(given_up) = &self.given_up else { return };
        let suffix = if depth == PinDepth::DIRECT { DIRECT } else { "" };
        if let Err(error) = given_up.append(format!("{root}{suffix}\n")).await {
            tracing::warn!(target: "ipfshttp", cid = %root, %error, "these blocks stay until `ipfs repo gc` runs");
        }
    }
}
