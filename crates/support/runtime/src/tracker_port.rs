//! How jobs change the state of a pin on this peer, whatever the consensus is.

use crate::Pinset;
use cluster_core::{
    pinset::{TrackerInput, TrackerOutcome},
    ports::BoxFuture,
};

/// The tracker's interface to the pinset's writer thread.
pub trait TrackerPort: Send + Sync + 'static {
    /// Submits a pin's state transition, and waits until it is either visible in the store or discarded.
    fn transition(&self, input: TrackerInput) -> BoxFuture<'static, TrackerOutcome>;

    /// Submits a pin's state transition without waiting. The writer later signals the new state to the tracker. If the
    /// store fails, that signal may be lost, and the tracker is told to reload all rows instead.
    ///
    /// # Errors
    /// Returns `input` back if the writer's queue is full, so that the caller can retry.
    fn try_transition(&self, input: TrackerInput) -> Result<(), TrackerInput>;

    /// Returns whether the store refuses writes, as on a full disk.
    fn is_failing(&self) -> bool {
        false
    }
}

impl<I: Send + 'static> TrackerPort for Pinset<I> {
    fn transition(&self, input: TrackerInput) -> BoxFuture<'static, TrackerOutcome> {
        let pinset = self.clone();
        Box::pin(async move { pinset.transition(input).await })
    }

    fn try_transition(&self, input: TrackerInput) -> Result<(), TrackerInput> {
        self.try_transition(input)
    }

    fn is_failing(&self) -> bool {
        self.life().borrow().is_none()
    }
}
