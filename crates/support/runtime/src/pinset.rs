//! Runs the pinset writer on a dedicated thread, and provides a handle for async tasks to send it commands.

mod command;
mod worker;

pub use command::{Group, GroupFailed};
pub use worker::Effects;

use crate::WorkerThread;
use cluster_core::{
    pinset::{Backend, Outcome, TrackerInput, TrackerOutcome, Writer},
    ports::consensus::{Applied, Operation, SubmitError},
};
use command::Command;
use std::{sync::Arc, time::Duration};
use tokio::sync::{mpsc, oneshot, watch};
use worker::{Watched, Worker};

/// Capacity of the writer's command queue. If it is full, [`Pinset::submit`] waits up to [`SUBMIT_WAIT`] and then fails
/// with [`SubmitError::Busy`].
const QUEUE: usize = 8192;

/// How long a submission waits for a free slot when the queue is full.
const SUBMIT_WAIT: Duration = Duration::from_secs(5);

/// The error message returned when the queue stays full for [`SUBMIT_WAIT`].
const QUEUE_FULL: &str = "too many changes are waiting to be written: try again later";

/// A handle on the writer: cheap to clone, usable from any task.
#[derive(Debug)]
pub struct Pinset<I> {
    queue: mpsc::Sender<Command<I>>,
    batches: watch::Receiver<u64>,
    failures: watch::Receiver<u64>,
    life: watch::Receiver<Option<u64>>,
}

impl<I> Clone for Pinset<I> {
    fn clone(&self) -> Self {
        Self {
            queue: self.queue.clone(),
            batches: self.batches.clone(),
            failures: self.failures.clone(),
            life: self.life.clone(),
        }
    }
}

impl<I: Send + 'static> Pinset<I> {
    /// Returns a channel with the sequence number of the last batch written, so that callers can wait for the next
    /// batch.
    pub fn batches(&self) -> watch::Receiver<u64> {
        self.batches.clone()
    }

    /// Returns a channel with the number of store failures. Reopening a failed store can lose unflushed changes that
    /// readers have already seen, so the counter is incremented before the store is reopened.
    pub fn failures(&self) -> watch::Receiver<u64> {
        self.failures.clone()
    }

    /// Returns a channel with a number that changes whenever the store may have lost changes. It is `None` from a failure
    /// until the store is reopened: meanwhile readers may see changes that are about to be lost.
    pub fn life(&self) -> watch::Receiver<Option<u64>> {
        self.life.clone()
    }

    /// Submits a change and waits until it is durable.
    ///
    /// # Errors
    /// See [`SubmitError`]; [`SubmitError::Busy`] if the queue stays full for some seconds.
    ///
    /// # Cancel safety
    /// If the future is dropped, a change that already reached the queue is still made.
    pub async fn submit(&self, operation: Operation) -> Result<Applied, SubmitError> {
        let (reply, answer) = oneshot::channel();
        let command = Command::Submit(Box::new(operation), reply);
        match self.queue.try_send(command) {
            Ok(()) => {}
            Err(mpsc::error::TrySendError::Closed(_)) => return Err(SubmitError::Stopping),
            Err(mpsc::error::TrySendError::Full(command)) => {
                match tokio::time::timeout(SUBMIT_WAIT, self.queue.send(command)).await {
                    Ok(Ok(())) => {}
                    Ok(Err(_)) => return Err(SubmitError::Stopping),
                    Err(_) => return Err(SubmitError::Busy { cause: QUEUE_FULL.to_owned() }),
                }
            }
        }
        // If the reply's channel was dropped, the thread ended before it could answer.
        answer.await.unwrap_or_else(|_| {
            Err(SubmitError::Unknown { cause: "the thread that writes the pinset has stopped".to_owned() })
        })
    }

    /// Submits a change of a pin's status, and waits until readers see it. Returns [`TrackerOutcome::Ignored`] if the
    /// change was not made.
    pub async fn transition(&self, input: TrackerInput) -> TrackerOutcome {
        let (reply, answer) = oneshot::channel();
        if self.queue.send(Command::Tracker(input, Some(reply))).await.is_err() {
            return TrackerOutcome::Ignored;
        }
        answer.await.unwrap_or(TrackerOutcome::Ignored)
    }

    /// Submits a change to a pin's status without waiting. The result is reported later through [`Effects::tracked`].
    /// If the store fails, no result is reported, and [`Effects::recovered`] is called once the store works again.
    ///
    /// # Errors
    /// If the queue is full, the change is returned. If the writer has stopped, the change is dropped without an error.
    pub fn try_transition(&self, input: TrackerInput) -> Result<(), TrackerInput> {
        match self.queue.try_send(Command::Tracker(input, None)) {
            Err(mpsc::error::TrySendError::Full(Command::Tracker(input, _))) => Err(input),
            Ok(()) | Err(_) => Ok(()),
        }
    }

    /// Submits an input to the consensus backend without waiting for queue capacity.
    ///
    /// # Errors
    /// If the queue is full, the input is returned, and the caller must submit it again later. If the writer has
    /// stopped, the input is dropped without an error.
    pub fn try_backend(&self, input: I) -> Result<(), I> {
        match self.queue.try_send(Command::Backend(input)) {
            Err(mpsc::error::TrySendError::Full(Command::Backend(input))) => Err(input),
            Ok(()) | Err(_) => Ok(()),
        }
    }

    /// Submits an input to the consensus backend, waiting if the queue is full.
    pub async fn backend(&self, input: I) {
        // If the writer has stopped, the input is dropped.
        let _ = self.queue.send(Command::Backend(input)).await;
    }

    /// Applies a group of inputs in one batch and returns their outcomes in order. On return, the batch is visible to
    /// readers but not durable until the next flush, within 20 ms, so use this only for changes that can be replayed
    /// after a power cut. As an exception, a group that causes unpins is flushed immediately.
    ///
    /// # Errors
    /// When the store fails or refuses writes.
    ///
    /// # Cancel safety
    /// If the future is dropped, a group that already reached the queue is still carried out.
    pub async fn carry_out(&self, group: Group<I>) -> Result<Vec<Outcome>, GroupFailed> {
        let stopped = || GroupFailed {
            cause: "the thread that writes the pinset has stopped".to_owned(),
            is_busy: false,
        };
        let (reply, answer) = oneshot::channel();
        self.queue.send(Command::Group(group, reply)).await.map_err(|_| stopped())?;
        answer.await.unwrap_or_else(|_| Err(stopped()))
    }
}

/// Starts the writer's thread, which calls `effects` after every commit. The thread makes a last commit and ends when
/// all [`Pinset`] handles are dropped.
///
/// # Errors
/// When the thread cannot be spawned.
pub fn start_pinset<B>(
    writer: Writer<B>,
    effects: Arc<dyn Effects<B::Output>>,
) -> std::io::Result<(Pinset<B::Input>, WorkerThread)>
where
    B: Backend + 'static,
    B::Input: 'static,
    B::Output: 'static,
{
    let (queue, commands) = mpsc::channel(QUEUE);
    let (last_batch, batches) = watch::channel(writer.batch());
    let (failed, failures) = watch::channel(0);
    let (lives, life) = watch::channel(Some(0));
    let watched = Watched { batches: last_batch, failures: failed, life: lives };
    let thread =
        WorkerThread::start("pinset", move || Worker::new(writer, commands, effects, watched).run())?;
    Ok((Pinset { queue, batches, failures, life }, thread))
}
