//! The disks of an embedded node (reference/disks.md).

use crate::byte_size::ByteSize;
use serde::{Deserialize, Serialize};
use std::{fmt, path::PathBuf, str::FromStr, time::Duration};

/// The file in a node's folder that lists the disks that it has had (reference/disks.md#files).
pub const KNOWN_DISKS_FILE: &str = "known-disks";

/// A folder for packs. It is written `/mnt/a`, or `/mnt/a=4TB`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeDisk {
    /// Where it is mounted.
    pub folder: PathBuf,
    /// How many bytes its packs may take. With `None`, only its file system limits them.
    pub capacity: Option<u64>,
}

impl FromStr for NodeDisk {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const EXPECTED: &str = "a folder, or one with a capacity of at least 16MB, such as /mnt/a=4TB";
        let (folder, capacity) = match text.rsplit_once('=').filter(|(_, size)| !size.contains('/')) {
            Some((folder, size)) => (
                folder,
                Some(
                    ByteSize::parse(size.trim())
                        .map(ByteSize::bytes)
                        .filter(|size| *size >= 16_000_000)
                        .ok_or(EXPECTED)?,
                ),
            ),
            None => (text, None),
        };
        let folder = Some(folder.trim())
            .filter(|folder| !folder.is_empty() && !folder.contains('\n'))
            .ok_or(EXPECTED)?;
        Ok(Self { folder: folder.into(), capacity })
    }
}

impl fmt::Display for NodeDisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.folder.display())?;
        self.capacity.map_or(Ok(()), |bytes| write!(f, "={}", ByteSize(bytes)))
    }
}

/// What the operator can do with a disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DiskAction {
    /// Move its blocks to the other disks.
    Drain,
    /// Let it take blocks again.
    Undrain,
    /// Use the empty disk that is now mounted in its place.
    Replace,
}

/// How a disk is doing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DiskStatus {
    /// It is in service.
    #[default]
    Ok,
    /// It is missing, hangs, or cannot be read or written.
    Failed,
    /// Its blocks are being moved.
    Draining,
    /// The node needs nothing of its packs.
    Drained,
}

impl DiskStatus {
    /// Returns its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Failed => "failed",
            Self::Draining => "draining",
            Self::Drained => "drained",
        }
    }
}

/// A disk as its peer reports it. The fields are described in reference/rest-api.md#disks.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
#[allow(missing_docs)]
pub struct DiskReport {
    pub peer: String,
    pub peername: String,
    pub path: String,
    pub status: DiskStatus,
    pub fault: String,
    pub has_index: bool,
    pub bytes: u64,
    pub unclaimed_bytes: u64,
    pub capacity: u64,
    pub free: u64,
    pub errors: u64,
    pub latency: Duration,
    pub drain_problems: Vec<String>,
}
