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

/// A job for the worker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Job {
    /// Key of the pin.
    pub key: PinKey,
    /// Revision of the tracker row that the job is for.
    pub revision: u64,
    /// What to do.
    pub action: Action,
    /// Number of previous attempts.
    pub attempts: u32,
    /// Whether the pin came from the priority lane.
    pub priority: bool,
}

/// How a job ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum JobResult {
    /// The daemon did what was asked, or a check found the pin.
    Done {
        /// Bytes fetched for a pin; 0 when not known.
        size: u64,
    },
    /// A check found the pin missing.
    Missing,
    /// The job failed; the text goes into the pin's status.
    Failed(String),
    /// The tracker cancelled the job.
    Cancelled,
}
