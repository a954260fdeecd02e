//! One request to the IPFS daemon.

use crate::PinKey;

/// What a job does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Action {
    /// Ask the daemon to pin the CID.
    Pin,
    /// Ask the daemon to unpin the CID.
    Unpin,
    /// Ask the daemon whether the CID is still pinned.
    Check,
}

/// A request that the tracker asks its worker task to send to the IPFS daemon.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Job {
    /// Key of the pin.
    pub key: PinKey,
    /// The revision of the pin's tracker row when the job started, used to detect stale results.
    pub revision: u64,
    /// What to do.
    pub action: Action,
    /// Number of previous attempts.
    pub attempts: u32,
    /// Whether the pin was taken from the priority queue.
    pub priority: bool,
}

/// How a job ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum JobResult {
    /// The pin or unpin succeeded, or a check confirmed that the CID is still pinned.
    Done {
        /// Bytes fetched for a pin; 0 when not known.
        size: u64,
    },
    /// A check found the pin missing.
    Missing,
    /// The job failed with this error message, which is shown in the pin's status.
    Failed(String),
    /// The tracker cancelled the job.
    Cancelled,
}
