//! Limits the requests that run at once on the link to each peer. Streams share a connection equally, so this also decides
//! the share of each priority.

use cluster_core::{PeerId, ports::content::Priority};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The requests of one peer and priority that run at once, while nothing more urgent runs.
const INTERACTIVE_SLOTS: usize = 48;
const BACKGROUND_SLOTS: usize = 16;

/// The requests of one priority that run at once for all peers. Each holds its reply in memory.
const TOTAL_SLOTS: usize = 192;

struct Queue {
    /// Held by the next request, so that its cost is decided as late as possible.
    head: tokio::sync::Mutex<()>,
    slots: Arc<Semaphore>,
}

/// A probe has no priority: it is small, and must not wait for blocks.
type Class = Option<Priority>;

pub(super) struct Scheduler {
    queues: Mutex<BTreeMap<(PeerId, Class), Weak<Queue>>>,
    totals: [Semaphore; Priority::ALL.len()],
}

impl Default for Scheduler {
    fn default() -> Self {
        Self { queues: Mutex::default(), totals: Priority::ALL.map(|_| Semaphore::new(TOTAL_SLOTS)) }
    }
}

impl Scheduler {
    /// Waits until a request may run. It takes one more slot for each more urgent request that runs, so that less urgent
    /// ones get down to one at a time, but never starve.
    pub(super) async fn admit(&self, peer: PeerId, class: Class) -> impl Send {
        let slots = if class > Some(Priority::Interactive) { BACKGROUND_SLOTS } else { INTERACTIVE_SLOTS };
        let queue = self.queue((peer, class), slots);
        let of_peer: Option<OwnedSemaphorePermit> = {
            let _head = queue.head.lock().await;
            let urgent = self.totals[..class.unwrap_or_default() as usize].iter();
            let running: usize = urgent.map(|total| TOTAL_SLOTS - total.available_permits()).sum();
            queue.slots.clone().acquire_many_owned((1 + running).min(slots) as u32).await.ok()
        };
        let of_all = match class {
            Some(priority) => self.totals[priority as usize].acquire().await.ok(),
            None => None,
        };
        (of_all, of_peer, queue)
    }

    fn queue(&self, key: (PeerId, Class), slots: usize) -> Arc<Queue> {
        let mut all = self.queues.lock();
        all.get(&key).and_then(Weak::upgrade).unwrap_or_else(|| {
            all.retain(|_, queue| queue.strong_count() > 0);
            let queue = Arc::new(Queue { head: Default::default(), slots: Arc::new(Semaphore::new(slots)) });
            all.insert(key, Arc::downgrade(&queue));
            queue
        })
    }
}
