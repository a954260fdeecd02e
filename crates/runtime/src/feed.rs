//! A bounded queue that notifies a worker of commits by the pinset's writer. Sending never blocks.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::{sync::mpsc, time::Instant};

/// Capacity of the queue. On overflow, new commit notifications are dropped and the reader is told to reload its state
/// from the store.
const QUEUE: usize = 1024;

/// Minimum interval between deliveries to the reader. Waking a thread costs as much as processing a commit, so commits
/// are batched under load. After an idle period, the next commit is delivered immediately.
const PACE: Duration = Duration::from_millis(2);

/// The interval after a delivery of several commits. A client that waits for the effect of each change before it makes
/// the next causes one commit per delivery, so it is not slowed down.
const BUSY_PACE: Duration = Duration::from_millis(10);

/// The writer's end of the queue.
#[derive(Debug)]
pub struct FeedSender<T> {
    queue: mpsc::Sender<Option<T>>,
    missed: Arc<AtomicBool>,
}

/// The reader's end of the queue.
#[derive(Debug)]
pub struct Feed<T> {
    queue: mpsc::Receiver<Option<T>>,
    missed: Arc<AtomicBool>,
    next_delivery: Instant,
}

/// A batch of items returned by [`Feed::next`].
#[derive(Debug, PartialEq, Eq)]
pub struct News<T> {
    /// The items pushed, in order.
    pub items: Vec<T>,
    /// Whether updates were lost. If so, the reader must reload its state from the store after handling `items`.
    pub missed: bool,
}

/// Creates a queue and returns both ends.
pub fn feed<T>() -> (FeedSender<T>, Feed<T>) {
    let (sender, queue) = mpsc::channel(QUEUE);
    let missed = Arc::new(AtomicBool::new(false));
    let feed = Feed { queue, missed: missed.clone(), next_delivery: Instant::now() };
    (FeedSender { queue: sender, missed }, feed)
}

impl<T> FeedSender<T> {
    /// Queues an item. If the queue is full, drops the item and sets [`News::missed`] in the next delivery.
    pub fn push(&self, item: T) {
        if self.queue.try_send(Some(item)).is_err() {
            self.ask_to_reread();
        }
    }

    /// Tells the reader to reload its state from the store, by setting [`News::missed`].
    pub fn ask_to_reread(&self) {
        self.missed.store(true, Ordering::Release);
        // Wake a waiting reader. If the queue is full, the reader is awake already.
        let _ = self.queue.try_send(None);
    }
}

impl<T> Feed<T> {
    /// Waits until there are items and the pause after the last delivery is over. Returns `None` when the sender was
    /// dropped.
    ///
    /// # Cancel safety
    /// Nothing is lost when the future is dropped.
    pub async fn next(&mut self) -> Option<News<T>> {
        if self.next_delivery > Instant::now() {
            tokio::time::sleep_until(self.next_delivery).await;
        }
        let mut waiting = Vec::new();
        if self.queue.recv_many(&mut waiting, QUEUE).await == 0 {
            return None;
        }
        self.next_delivery = Instant::now() + if waiting.len() > 1 { BUSY_PACE } else { PACE };
        let items = waiting.into_iter().flatten().collect();
        Some(News { items, missed: self.missed.swap(false, Ordering::AcqRel) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn dropped_items_are_reported_once() {
        let (sender, mut feed) = feed();
        for n in 0..=QUEUE {
            sender.push(n);
        }
        let news = feed.next().await.unwrap();
        assert_eq!((news.items, news.missed), ((0..QUEUE).collect(), true));
        sender.push(7);
        assert_eq!(feed.next().await, Some(News { items: vec![7], missed: false }));
        sender.ask_to_reread();
        assert_eq!(feed.next().await, Some(News { items: vec![], missed: true }));
        drop(sender);
        assert_eq!(feed.next().await, None);
    }

    #[tokio::test(start_paused = true)]
    async fn the_pause_is_long_only_while_commits_pile_up() {
        let (sender, mut feed) = feed();
        for (commits, pause) in [(1, Duration::ZERO), (2, PACE), (3, BUSY_PACE), (1, BUSY_PACE), (1, PACE)] {
            let began = Instant::now();
            (0..commits).for_each(|n| sender.push(n));
            assert_eq!((feed.next().await.unwrap().items.len(), began.elapsed()), (commits, pause));
        }
    }
}
