//! Lets calls that arrive at the same time share their work, such as a request to a peer or a sync of the disk.

use parking_lot::Mutex;
use std::{pin::Pin, sync::Arc};
use std::{
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
    time::Duration,
};
use tokio::sync::{Semaphore, oneshot};
use tokio::{sync::Notify, time::timeout};

/// Fewer callers never wait for each other.
const MIN_CONCURRENT: usize = 4;

type Work<I, O> = dyn Fn(Vec<I>) -> Pin<Box<dyn Future<Output = Vec<O>> + Send>> + Send + Sync;

/// Turns single calls into batches. A batch begins as soon as there is room for it, unless it lingers. The
/// callers must limit their own number.
pub struct Batches<I, O> {
    waiting: Mutex<Vec<(I, oneshot::Sender<O>)>>,
    turns: Semaphore,
    linger: Duration,
    /// How many calls are open, and the most that were since the last batch began.
    open: AtomicUsize,
    peak: AtomicUsize,
    arrived: Notify,
    work: Box<Work<I, O>>,
}

impl<I: Send + 'static, O: Send + 'static> Batches<I, O> {
    /// `work` returns a result for each item, in order. At most `at_once` batches run at a time.
    pub fn new<F>(at_once: usize, work: impl Fn(Vec<I>) -> F + Send + Sync + 'static) -> Arc<Self>
    where
        F: Future<Output = Vec<O>> + Send + 'static,
    {
        Self::lingering(at_once, Duration::ZERO, work)
    }

    /// Like [`Batches::new`], but while many call at once, a batch waits up to `linger` for all of them. Clients that each wait
    /// for their last result would otherwise split into many small groups.
    pub fn lingering<F>(
        at_once: usize,
        linger: Duration,
        work: impl Fn(Vec<I>) -> F + Send + Sync + 'static,
    ) -> Arc<Self>
    where
        F: Future<Output = Vec<O>> + Send + 'static,
    {
        let turns = Semaphore::new(at_once);
        let (waiting, open, peak, arrived) = Default::default();
        Arc::new(Self {
            waiting,
            turns,
            linger,
            open,
            peak,
            arrived,
            work: Box::new(move |items| Box::pin(work(items))),
        })
    }

    /// Returns the result for `item`; `None` if its batch gave none. Dropping the future does not end a batch that has begun.
    pub async fn call(self: &Arc<Self>, item: I) -> Option<O> {
        let (sender, result) = oneshot::channel();
        self.peak.fetch_max(self.open.fetch_add(1, Relaxed) + 1, Relaxed);
        let is_first = {
            let mut waiting = self.waiting.lock();
            waiting.push((item, sender));
            waiting.len() == 1
        };
        self.arrived.notify_one();
        if is_first {
            drop(crate::spawn(self.clone().run_next()));
        }
        result.await.ok()
    }

    async fn run_next(self: Arc<Self>) {
        let _turn = self.turns.acquire().await;
        // The tasks that the last batch has woken may call again.
        tokio::task::yield_now().await;
        if !self.linger.is_zero() && self.peak.load(Relaxed) >= MIN_CONCURRENT {
            let all_wait = async {
                while self.waiting.lock().len() < self.peak.load(Relaxed) {
                    self.arrived.notified().await;
                }
            };
            _ = timeout(self.linger, all_wait).await;
        }
        let waiting = std::mem::take(&mut *self.waiting.lock());
        let taken = waiting.len();
        self.peak.store(self.open.load(Relaxed), Relaxed);
        let (items, senders): (_, Vec<_>) =
            waiting.into_iter().filter(|(_, sender)| !sender.is_closed()).unzip();
        let results = (self.work)(items).await;
        self.open.fetch_sub(taken, Relaxed);
        for (sender, result) in senders.into_iter().zip(results) {
            _ = sender.send(result);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;
    use tokio::time::{sleep, timeout};

    #[tokio::test(start_paused = true)]
    async fn many_clients_end_up_in_one_batch_and_a_single_one_never_waits() {
        let milli = Duration::from_millis(1);
        for (clients, most) in [(1, 100), (8, 200)] {
            let batches = Batches::lingering(2, 20 * milli, move |items: Vec<()>| async move {
                sleep(10 * milli).await;
                vec![items.len(); items.len()]
            });
            let began = tokio::time::Instant::now();
            let mut all = tokio::task::JoinSet::new();
            for (client, batches) in (0..clients).zip(std::iter::repeat(batches)) {
                all.spawn(async move {
                    let mut largest = None;
                    for _ in 0..10 {
                        sleep(client * milli).await;
                        largest = largest.max(batches.call(()).await);
                    }
                    largest
                });
            }
            assert!(
                all.join_all().await.iter().all(|largest| *largest == Some(clients as usize))
                    && began.elapsed() <= most * milli
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn calls_share_the_next_batch_unless_they_are_dropped() {
        let second = Duration::from_secs(1);
        let batches = Batches::new(1, move |items: Vec<u8>| async move {
            sleep(second).await;
            Vec::from_iter(items.iter().map(|item| (*item, items.len())))
        });
        let late = async |item| {
            sleep(second / 4).await;
            batches.call(item).await
        };
        let (first, dropped, third, fourth) =
            tokio::join!(batches.call(1), timeout(second / 2, late(2)), late(3), late(4));
        assert_eq!((first, dropped.ok(), third, fourth), (Some((1, 1)), None, Some((3, 2)), Some((4, 2))));
    }
}
