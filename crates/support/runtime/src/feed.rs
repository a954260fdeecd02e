//! A bounded queue that notifies a worker of commits by the pinset's writer. Sending never blocks.

use cluster_core::gathering::Gathering;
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
/// are gathered under load. After an idle period, the next commit is delivered immediately.
const PACE: Duration = Duration::from_millis(2);

/// A delivery of this many items shortens the pause. Readers limit their uncommitted work, so a long pause would limit
/// their speed.
const ENOUGH: usize = 512;

/// The writer's end of the queue.
#[derive(Debug)]
pub struct FeedSender<T> {
    queue: mpsc::Sender<Vec<T>>,
    missed: Arc<AtomicBool>,
}

/// The reader's end of the queue.
#[derive(Debug)]
pub struct Feed<T> {
    queue: mpsc::Receiver<Vec<T>>,
    missed: Arc<AtomicBool>,
    gathering: Gathering,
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
    let gathering = Gathering::new(PACE, PACE, ENOUGH);
    let feed = Feed { queue, missed: missed.clone(), gathering, next_delivery: Instant::now() };
    (FeedSender { queue: sender, missed }, feed)
}

impl<T> FeedSender<T> {
    /// Queues the items of one commit. If the queue is full, drops them and sets [`News::missed`] in the next delivery.
    pub fn push(&self, items: Vec<T>) {
        if self.queue.try_send(items).is_err() {
            self.ask_to_reread();
        }
    }

    /// Tells the reader to reload its state from the store, by setting [`News::missed`].
    pub fn ask_to_reread(&self) {
        self.missed.store(true, Ordering::Release);
        // Wake a waiting reader. If the queue is full, the reader is awake already.
        let _ = self.queue.try_send(Vec::new());
    }
}

impl<T> Feed<T> {
    /// Lets the pause between deliveries grow up to `longest` while commits keep coming.
    pub fn gather_up_to(&mut self, longest: Duration) {
        self.gathering = Gathering::new(PACE, longest, ENOUGH);
    }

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
        let commits = waiting.len();
        let items: Vec<T> = waiting.into_iter().flatten().collect();
        self.next_delivery = Instant::now() + self.gathering.after(if commits > 1 { items.len() } else { 1 });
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
            sender.push(vec![n]);
        }
        let news = feed.next().await.unwrap();
        assert_eq!((news.items, news.missed), ((0..QUEUE).collect(), true));
        sender.push(vec![7]);
        assert_eq!(feed.next().await, Some(News { items: vec![7], missed: false }));
        sender.ask_to_reread();
        assert_eq!(feed.next().await, Some(News { items: vec![], missed: true }));
        drop(sender);
        assert_eq!(feed.next().await, None);
    }

    #[tokio::test(start_paused = true)]
    async fn the_pause_is_long_only_while_commits_pile_up() {
        let (sender, mut feed) = feed();
        feed.gather_up_to(3 * PACE);
        for (commits, paces) in [(1, 0), (2, 1), (3, 2), (3, 3), (1, 3), (1, 1)] {
            let began = Instant::now();
            (0..commits).for_each(|n| sender.push(vec![n, n]));
            assert_eq!(
                (feed.next().await.unwrap().items.len(), began.elapsed()),
                (2 * commits, paces * PACE)
            );
        }
    }
}
