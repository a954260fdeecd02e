//! Throttles announcements of the heads that this peer writes. The first head is announced immediately. If more follow
//! within a short interval, only the latest is announced, when the interval ends.

use crate::crdt::BlockId;
use cluster_core::UnixMillis;
use std::time::Duration;

#[derive(Debug)]
pub(super) struct Announcer {
    interval: Duration,
    waiting: Option<BlockId>,
    not_before: UnixMillis,
}

impl Announcer {
    pub(super) fn new(interval: Duration) -> Self {
        Self { interval, waiting: None, not_before: UnixMillis(0) }
    }

    /// Queues `head` for announcement. It replaces any head already queued, which peers can reach through its links.
    pub(super) fn on_head(&mut self, head: BlockId) {
        self.waiting = Some(head);
    }

    pub(super) fn deadline(&self) -> Option<UnixMillis> {
        self.waiting.map(|_| self.not_before)
    }

    /// Returns this peer's newest head if an announcement is due.
    pub(super) fn turn(&mut self, now: UnixMillis) -> Option<BlockId> {
        if self.not_before > now {
            return None;
        }
        let head = self.waiting.take()?;
        self.not_before = now.plus(self.interval);
        Some(head)
    }
}
