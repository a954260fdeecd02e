//! The writer's inputs and outcomes.
//!
//! A *flushed* input is committed immediately, because a caller is waiting and no other copy of it exists. A *lazy*
//! input can be recovered after a crash, so its commit is delayed briefly in the hope of sharing an fsync with a
//! flushed input.

use super::{
    tracker_row::TrackerSignal,
    transition::{TrackerInput, TrackerOutcome},
};
use crate::{
    Pin, ReplicationFactors,
    ports::{
        consensus::{Applied, Operation, SubmitError},
        datastore::StoreError,
    },
};

/// Identifies a staged input, so that its outcome can be routed back to the submitter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(pub u64);

/// A change from Raft's log. Every peer applies these changes in the same order and with the same results.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ordered {
    /// The change.
    pub operation: Operation,
    /// The submitting peer's default replication factors, used if the pin does not set its own.
    pub replication: ReplicationFactors,
}

/// An input to the pinset writer. *Flushed* inputs are committed immediately; *lazy* inputs may be delayed briefly.
#[derive(Debug)]
pub enum Input<B> {
    /// A change to the pinset. Committed immediately.
    Submit(Box<Operation>),
    /// A change from Raft's log. Committed lazily, since it can be replayed from the log after a crash.
    Ordered(Box<Ordered>),
    /// A pin imported from an export, stored verbatim without validation. Only valid for a new store that has received
    /// nothing but imports. Committed immediately.
    Import(Box<Pin>),
    /// A correction of a pin that was just restored or imported, stored without validation. Committed immediately.
    Amend(Box<Pin>),
    /// An update to a pin's tracker state. Committed lazily.
    Tracker(TrackerInput),
    /// An input from the consensus backend, such as a block to merge. Committed lazily, since blocks can be refetched.
    Backend(B),
}

/// The pinset writer's result for one input.
#[derive(Debug)]
pub enum Outcome {
    /// The result of a submitted pin or unpin operation. Boxed, because a batch may hold thousands of the other outcomes.
    Submit(Result<Box<Applied>, SubmitError>),
    /// The result of the tracker's request to update a pin's state.
    Tracker(TrackerOutcome),
    /// The result of an input from the consensus backend. `Err` holds the store's error message.
    Backend(Result<(), String>),
}

/// The result of a successful commit.
#[derive(Debug)]
pub struct Committed<O> {
    /// Outcome of each staged input.
    pub outcomes: Vec<(Ticket, Outcome)>,
    /// Notifications for the tracker about the tracker rows that this commit changed.
    pub signals: Vec<TrackerSignal>,
    /// Post-commit work requested by the consensus backend.
    pub outputs: Vec<O>,
    /// Sequence number of the committed batch.
    pub batch: u64,
    /// Whether the batch has been synced to disk. If not, it becomes durable with the store's next sync.
    pub is_synced: bool,
}

/// A failed commit. The writer treats the batch as not applied. Whether it reached the disk is only known once the
/// store is opened again.
#[derive(Debug)]
pub struct CommitFailed {
    /// Why the store failed.
    pub error: StoreError,
    /// Outcome of each staged input.
    pub outcomes: Vec<(Ticket, Outcome)>,
}

impl CommitFailed {
    /// Creates the error for a failed commit, converting the outcomes of the batch's inputs into failures.
    pub(super) fn new(error: StoreError, outcomes: Vec<(Ticket, Outcome)>) -> Self {
        let outcomes =
            outcomes.into_iter().map(|(ticket, outcome)| (ticket, failed(outcome, &error))).collect();
        Self { error, outcomes }
    }
}

fn failed(outcome: Outcome, error: &StoreError) -> Outcome {
    match outcome {
        // A rejected input wrote nothing, so the rejection stands even though the commit failed.
        Outcome::Submit(Err(refusal)) => Outcome::Submit(Err(refusal)),
        Outcome::Submit(Ok(_)) => Outcome::Submit(Err(SubmitError::from_store(error))),
        Outcome::Tracker(_) => Outcome::Tracker(TrackerOutcome::Ignored),
        Outcome::Backend(_) => Outcome::Backend(Err(error.to_string())),
    }
}
