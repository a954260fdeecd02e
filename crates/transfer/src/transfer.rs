//! A running upload or download, and the events that it reports.

use futures_util::{FutureExt, Stream, StreamExt, future::BoxFuture};
use std::{
    pin::Pin,
    task::{Context, Poll, ready},
    time::{Duration, Instant},
};
use tokio::sync::mpsc;

/// Counts of bytes are reported no more often than this.
const PROGRESS_EVERY: Duration = Duration::from_millis(50);

/// A stream of the events `E` of a transfer, which ends when the transfer does. Await it to get the outcome `T`; the events
/// that were not read are then dropped.
///
/// It advances only while it is polled, within a Tokio runtime. Dropping it stops the transfer, which can be resumed.
#[must_use = "a transfer does nothing unless it is polled or awaited"]
pub struct Transfer<E, T> {
    state: State<T>,
    events: mpsc::UnboundedReceiver<E>,
}

enum State<T> {
    Running(BoxFuture<'static, T>),
    Ended(Box<T>),
}

impl<E, T> Transfer<E, T> {
    pub(crate) fn new<F: Future<Output = T> + Send + 'static>(work: impl FnOnce(Events<E>) -> F) -> Self {
        let (sender, events) = mpsc::unbounded_channel();
        Self { state: State::Running(work(Events(sender)).boxed()), events }
    }

    /// Returns the next event, or `None` once the transfer has ended.
    pub async fn next_event(&mut self) -> Option<E> {
        self.next().await
    }

    /// Stops the transfer, and returns the events that were not read. They include what it has left on the disk.
    pub fn cancel(self) -> Vec<E> {
        let Self { state, mut events } = self;
        drop(state);
        std::iter::from_fn(|| events.try_recv().ok()).collect()
    }
}

impl<E, T> Stream for Transfer<E, T> {
    type Item = E;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<E>> {
        // The work waits until its events are read, so they never pile up.
        if let Poll::Ready(Some(event)) = self.events.poll_recv(context) {
            return Poll::Ready(Some(event));
        }
        if let State::Running(work) = &mut self.state {
            let outcome = ready!(work.poll_unpin(context));
            self.state = State::Ended(outcome.into());
        }
        Poll::Ready(self.events.try_recv().ok())
    }
}

impl<E, T: Send + 'static> IntoFuture for Transfer<E, T> {
    type Output = T;
    type IntoFuture = BoxFuture<'static, T>;

    fn into_future(self) -> Self::IntoFuture {
        match self.state {
            State::Running(work) => work,
            State::Ended(outcome) => std::future::ready(*outcome).boxed(),
        }
    }
}

/// Where a transfer reports its events.
pub(crate) struct Events<E>(mpsc::UnboundedSender<E>);

impl<E> Events<E> {
    pub(crate) fn send(&self, event: E) {
        // Nobody has to listen.
        _ = self.0.send(event);
    }

    #[cfg(test)]
    pub(crate) fn unread() -> Self {
        Self(mpsc::unbounded_channel().0)
    }
}

impl<E> Clone for Events<E> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

/// Limits how often progress is reported.
#[derive(Default)]
pub(crate) struct Throttle {
    reported: Option<Instant>,
}

impl Throttle {
    pub(crate) fn is_due(&mut self) -> bool {
        self.reported.take_if(|at| at.elapsed() >= PROGRESS_EVERY);
        let is_due = self.reported.is_none();
        self.reported.get_or_insert_with(Instant::now);
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counting() -> Transfer<u8, &'static str> {
        Transfer::new(async |events| {
            events.send(1);
            tokio::task::yield_now().await;
            events.send(2);
            "done"
        })
    }

    #[tokio::test]
    async fn all_events_come_before_the_outcome() {
        let mut transfer = counting();
        assert_eq!((&mut transfer).collect::<Vec<_>>().await, [1, 2]);
        assert_eq!(transfer.await, "done");
        assert_eq!(counting().await, "done");
    }

    #[tokio::test]
    async fn a_transfer_that_is_cancelled_reports_its_cleanup() {
        struct Cleanup(Events<u8>);
        impl Drop for Cleanup {
            fn drop(&mut self) {
                self.0.send(9);
            }
        }
        let mut transfer = Transfer::new(async |events| {
            let cleanup = Cleanup(events);
            cleanup.0.send(1);
            std::future::pending::<()>().await;
        });
        assert_eq!(transfer.next_event().await, Some(1));
        assert_eq!(transfer.cancel(), [9]);
    }
}
