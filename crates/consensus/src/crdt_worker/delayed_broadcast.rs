//! Holds back the broadcast of a head that the connected peers have already received directly. Every peer signs or
//! checks a broadcast, which costs more than merging a small block.

use std::time::Duration;
use tokio::time::Instant;

/// Delay between sending a head directly and broadcasting it. The broadcast would otherwise take the processor from
/// merging the block, which is what clients wait for.
const DELAY: Duration = Duration::from_millis(10);

/// Minimum interval between delayed broadcasts.
const INTERVAL: Duration = Duration::from_millis(100);

/// The broadcast that waits, if there is one.
#[derive(Debug, Default)]
pub(super) struct DelayedBroadcast {
    waiting: Option<(Instant, Vec<u8>)>,
    not_before: Option<Instant>,
}

impl DelayedBroadcast {
    /// Queues the announcement of this peer's newest block. It takes the place of one that waits, because peers reach
    /// the earlier block through links.
    pub(super) fn put(&mut self, payload: Vec<u8>, now: Instant) {
        let due = self.due().unwrap_or_else(|| self.not_before.unwrap_or(now).max(now + DELAY));
        self.waiting = Some((due, payload));
    }

    pub(super) fn due(&self) -> Option<Instant> {
        self.waiting.as_ref().map(|(due, _)| *due)
    }

    /// Takes the broadcast that waits, even if it is not due yet.
    pub(super) fn take(&mut self, now: Instant) -> Option<Vec<u8>> {
        let (_, payload) = self.waiting.take()?;
        self.not_before = Some(now + INTERVAL);
        Some(payload)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_head_waits_briefly_and_the_next_ones_share_a_broadcast() {
        let mut delayed = DelayedBroadcast::default();
        let start = Instant::now();
        delayed.put(vec![1], start);
        assert_eq!(delayed.due(), Some(start + DELAY));
        assert_eq!((delayed.take(start + DELAY), delayed.due()), (Some(vec![1]), None));
        delayed.put(vec![2], start + 2 * DELAY);
        delayed.put(vec![3], start + DELAY + INTERVAL);
        assert_eq!(delayed.due(), Some(start + DELAY + INTERVAL));
        assert_eq!(delayed.take(start + DELAY + INTERVAL), Some(vec![3]));
        delayed.put(vec![4], start + 3 * INTERVAL);
        assert_eq!(delayed.due(), Some(start + 3 * INTERVAL + DELAY));
    }
}
