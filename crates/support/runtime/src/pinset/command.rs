//! The commands that [`Pinset`](super::Pinset) handles send to the writer's thread.

use cluster_core::{
    UnixMillis,
    pinset::{Input, Outcome, TrackerInput, TrackerOutcome},
    ports::consensus::{Applied, Operation, SubmitError},
};
use tokio::sync::oneshot;

/// A command for the writer's thread, with the channel for its reply.
pub(super) enum Command<I> {
    Submit(Box<Operation>, oneshot::Sender<Result<Applied, SubmitError>>),
    Tracker(TrackerInput, Option<oneshot::Sender<TrackerOutcome>>),
    Backend(I),
    Group(Group<I>, oneshot::Sender<Result<Vec<Outcome>, GroupFailed>>),
}

/// Inputs to apply in one batch, each with the timestamp to use as the current time when applying it.
pub type Group<I> = Vec<(Input<I>, UnixMillis)>;

/// The error returned when a group of changes could not be committed. Usually nothing was written, but the caller must
/// read the store to be sure.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("could not write a group of changes to the pinset: {cause}")]
pub struct GroupFailed {
    /// What went wrong, and what to do about it.
    pub cause: String,
    /// Whether the write failed only because the store is being exported. If so, nothing was written, and the caller
    /// should retry the group shortly.
    pub is_busy: bool,
}
