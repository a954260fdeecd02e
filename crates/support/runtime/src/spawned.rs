//! The handle of a spawned task.

use std::{
    future::Future,
    pin::Pin,
    task::{Context, Poll},
};
use tokio::task::{JoinError, JoinHandle};

/// Why a task ended without a result.
#[derive(Debug, thiserror::Error)]
pub enum TaskGone {
    /// The task panicked, or its runtime stopped.
    #[error(transparent)]
    Tokio(#[from] JoinError),
    /// The work panicked on the standby thread.
    #[error("a blocking task panicked")]
    Panicked,
    /// The simulated host on which the task ran was killed.
    #[error("the simulated host of this task was killed")]
    Killed,
}

impl TaskGone {
    /// Returns whether the task panicked.
    pub fn is_panic(&self) -> bool {
        matches!(self, Self::Panicked) || matches!(self, Self::Tokio(error) if error.is_panic())
    }
}

/// A handle to a spawned task. Awaiting it yields the task's result; dropping it detaches the task.
#[derive(Debug)]
pub struct Spawned<T>(Running<T>);

#[derive(Debug)]
enum Running<T> {
    Tokio(JoinHandle<T>),
    #[cfg(feature = "simulation")]
    Simulated(tokio::sync::oneshot::Receiver<T>),
}

impl<T> Spawned<T> {
    pub(crate) fn tokio(task: JoinHandle<T>) -> Self {
        Self(Running::Tokio(task))
    }

    #[cfg(feature = "simulation")]
    pub(crate) fn simulated(answer: tokio::sync::oneshot::Receiver<T>) -> Self {
        Self(Running::Simulated(answer))
    }
}

impl<T> Future for Spawned<T> {
    type Output = Result<T, TaskGone>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        match &mut self.get_mut().0 {
            Running::Tokio(task) => Pin::new(task).poll(context).map_err(TaskGone::from),
            #[cfg(feature = "simulation")]
            Running::Simulated(answer) => Pin::new(answer).poll(context).map_err(|_| TaskGone::Killed),
        }
    }
}
