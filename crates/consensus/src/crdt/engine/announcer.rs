//! Throttles announcements of the heads that this peer writes. The first head is announced immediately. If more follow
//! within a short interval, only the latest is announced, when the interval ends. The interval grows while
//! blocks keep coming.

use crate::crdt::BlockId;
use cluster_core::{
    UnixMillis,
    gathering::{Gathering, MAX_DELAY},
};
use std::time::Duration;

/// An announcement of this many blocks shortens the interval, so that the blocks of the next one can all go with it.
const LARGE_ANNOUNCEMENT: usize = 96;

#[derive(Debug)]
pub(super) struct Announcer {
    gathering: Gathering,
    waiting: Option<BlockId>,
    /// Number of blocks written since the last announcement.
    blocks: usize,
    not_before: UnixMillis,
}

impl Announcer {
    pub(super) fn new(interval: Duration) -> Self {
        let gathering = Gathering::new(interval, MAX_DELAY, LARGE_ANNOUNCEMENT);
        Self { gathering, waiting: None, blocks: 0, not_before: UnixMillis(0) }
    }

    /// Queues `head` for announcement. It replaces any head already queued, which peers can reach through its links.
    pub(super) fn on_head(&mut self, head: BlockId) {
        self.waiting = Some(head);
        self.blocks += 1;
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
        self.not_before = now.plus(self.gathering.after(std::mem::take(&mut self.blocks)));
        Some(head)
    }
}
