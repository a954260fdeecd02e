//! Lets calls that arrive at the same time share their work, such as a request to a peer or a sync of the disk.

use parking_lot::Mutex;
use std::{pin::Pin, sync::Arc};
use tokio::sync::{Semaphore, oneshot};

type Work<I, O> = dyn Fn(Vec<I>) -> Pin<Box<dyn Future<Output = Vec<O>> + Send>> + Send + Sync;

/// Turns single calls into batches. A batch begins as soon as there is room for it, so no call waits for company. The
/// callers must limit their own number.
pub struct Batches<I, O> {
    waiting: Mutex<Vec<(I, oneshot::Sender<O>)>>,
    turns: Semaphore,
    work: Box<Work<I, O>>,
}

impl<I: Send + 'static, O: Send + 'static> Batches<I, O> {
    /// `work` returns a result for each item, in order. At most `at_once` batches run at a time.
    pub fn new<F>(at_once: usize, work: impl Fn(Vec<I>) -> F + Send + Sync + 'static) -> Arc<Self>
    where
        F: Future<Output = Vec<O>> + Send + 'static,
    {
        let (waiting, turns) = (Mutex::default(), Semaphore::new(at_once));
        Arc::new(Self { waiting, turns, work: Box::new(move |items| Box::pin(work(items))) })
    }

    /// Returns the result for `item`; `None` if its batch gave none. Dropping the future does not end a batch that has begun.
    pub async fn call(self: &Arc<Self>, item: I) -> Option<O> {
        let (sender, result) = oneshot::channel();
        let is_first = {
            let mut waiting = self.waiting.lock();
            waiting.push((item, sender));
            waiting.len() == 1
        };
        if is_first {
            tokio::spawn(self.clone().run_next());
        }
        result.await.ok()
    }

    async fn run_next(self: Arc<Self>) {
        let _turn = self.turns.acquire().await;
        // The tasks that the last batch has woken may call again.
        tokio::task::yield_now().await;
        let waiting = std::mem::take(&mut *self.waiting.lock());
        let (items, senders): (_, Vec<_>) =
            waiting.into_iter().filter(|(_, sender)| !sender.is_closed()).unzip();
        for (sender, result) in senders.into_iter().zip((self.work)(items).await) {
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
