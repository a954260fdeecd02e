//! Delays each of the stub's responses by a fixed time, accurate to about 50 µs. Tokio's timer is too coarse for this:
//! it rounds up to whole milliseconds, which would turn 5 ms into 6.

use anyhow::{Context, Result};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::{Duration, Instant};
use tokio::sync::oneshot;

/// Capacity of the delay queue, more than any peer has calls in flight. On overflow, calls fall back to Tokio's timer.
const WAITING: usize = 4_096;

type Waiter = (Instant, oneshot::Sender<()>);

/// Delays calls by a fixed time. Their deadlines are in arrival order, so one thread can release them from a FIFO
/// queue.
#[derive(Debug, Clone)]
pub(super) struct DelayLine {
    micros: Arc<AtomicU64>,
    waiters: SyncSender<Waiter>,
}

impl DelayLine {
    /// Starts the timer thread that wakes each request once its delay is over. The thread exits when the last clone of
    /// the returned value is dropped.
    pub(super) fn start(delay: Duration) -> Result<Self> {
        let (waiters, arrivals) = sync_channel(WAITING);
        std::thread::Builder::new()
            .name("delay".to_owned())
            .spawn(move || release(&arrivals))
            .context("starting a thread")?;
        Ok(Self { micros: Arc::new(AtomicU64::new(micros(delay))), waiters })
    }

    /// Sets the delay for subsequent requests.
    pub(super) fn set(&self, delay: Duration) {
        self.micros.store(micros(delay), Ordering::Relaxed);
    }

    /// Sleeps for the configured delay.
    pub(super) async fn pass(&self) {
        let delay = Duration::from_micros(self.micros.load(Ordering::Relaxed));
        if delay.is_zero() {
            return;
        }
        let (sender, receiver) = oneshot::channel();
        if self.waiters.try_send((Instant::now() + delay, sender)).is_err() || receiver.await.is_err() {
            tokio::time::sleep(delay).await;
        }
    }
}

fn release(arrivals: &Receiver<Waiter>) {
    while let Ok((due, waiter)) = arrivals.recv() {
        std::thread::sleep(due.saturating_duration_since(Instant::now()));
        // Ignore the error: the call may have been cancelled.
        waiter.send(()).unwrap_or_default();
    }
}

fn micros(delay: Duration) -> u64 {
    u64::try_from(delay.as_micros()).unwrap_or(u64::MAX)
}
