//! What the tracker's state machine is told, and what it tells its worker to do.

use super::{Confirmations, Job, JobResult, Questions};
use crate::{
    PinKey,
    pinset::{TrackerInput, TrackerSignal},
    ports::ipfs_connector::IpfsPin,
};

/// An input to [`Tracker::handle`](super::Tracker::handle).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TrackerEvent {
    /// The writer reports a tracker row, after changing it or ignoring a transition for it. A row that calls for an
    /// unpin is already durable.
    Signal(TrackerSignal),
    /// A job (a pin, unpin or check request to the IPFS daemon) finished.
    Finished {
        /// Key of the pin.
        key: PinKey,
        /// The revision of the pin's tracker row when the job started.
        revision: u64,
        /// How the job ended.
        result: JobResult,
        /// A random number for retry jitter.
        random: u64,
    },
    /// Row updates from the writer may have been lost, so the in-memory state must be reconciled with the store.
    Resync,
    /// The next chunk of the daemon's pins, in response to [`TrackerCommand::List`].
    Listed(Vec<IpfsPin>),
    /// The listing of the IPFS daemon's pins finished or failed.
    ListingEnded {
        /// `true` if all pins were listed, `false` if the listing was cut short.
        is_whole: bool,
    },
    /// The answers to [`TrackerCommand::Ask`]; `None` if nobody could be asked.
    Answered(Option<Confirmations>),
    /// A timer tick. Starts any retries, checks or pin listing that are due.
    Tick {
        /// Number of pins in state `Pinned`. The tracker periodically verifies these with the daemon.
        pinned: u64,
        /// Number of pins queued for pinning.
        waiting: u64,
    },
}

/// An instruction for the worker, produced by [`Tracker::handle`](super::Tracker::handle).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TrackerCommand {
    /// Start a job.
    Start(Job),
    /// Cancel a pin's running job. The worker must still send [`TrackerEvent::Finished`] for the job.
    Cancel {
        /// Key of the pin.
        key: PinKey,
        /// The revision of the pin's tracker row when the job started.
        revision: u64,
    },
    /// Submit this transition to the writer, which responds with a [`TrackerEvent::Signal`] even if it ignores the
    /// transition.
    Transition(TrackerInput),
    /// List the pins of the daemon, and report them as [`TrackerEvent::Listed`].
    List,
    /// Ask other peers to confirm their copies, and report all answers as one [`TrackerEvent::Answered`]. Peers whose word
    /// does not count are left out.
    Ask(Questions),
}
