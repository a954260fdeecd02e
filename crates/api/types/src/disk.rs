//! The disks of embedded nodes (reference/rest-api.md#disks).

use cluster_core::disk::DiskReport;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A folder in which a peer keeps content.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Disk {
    /// The ID of its peer.
    pub peer: String,
    /// The name of its peer.
    pub peername: String,
    /// Where it is mounted.
    pub path: String,
    /// "ok", "failed", "draining" or "drained".
    pub status: String,
    /// Why it has failed.
    pub error: String,
    /// Whether it is the node's own folder, which has the index.
    pub has_index: bool,
    /// The size of its packs.
    pub bytes: u64,
    /// The size of its blocks that no pin claims. They are kept.
    pub unclaimed_bytes: u64,
    /// Its configured capacity, or else the size of its file system.
    pub capacity: u64,
    /// How many more bytes it takes. Disks on one file system share them.
    pub free: u64,
    /// Failed operations since the peer's start.
    pub errors: u64,
    /// The moving average of the time of a read or write.
    pub latency_seconds: f64,
    /// What holds up its drain.
    pub drain_problems: Vec<String>,
}

impl From<DiskReport> for Disk {
    fn from(disk: DiskReport) -> Self {
        let status = disk.status.name().to_owned();
        let latency_seconds = disk.latency.as_secs_f64();
        let DiskReport {
            peer,
            peername,
            path,
            fault: error,
            has_index,
            bytes,
            unclaimed_bytes,
            capacity,
            free,
            errors,
            drain_problems,
            ..
        } = disk;
        Self {
            peer,
            peername,
            path,
            status,
            error,
            has_index,
            bytes,
            unclaimed_bytes,
            capacity,
            free,
            errors,
            latency_seconds,
            drain_problems,
        }
    }
}
