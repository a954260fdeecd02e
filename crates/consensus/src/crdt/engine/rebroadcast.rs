//! The periodic broadcast of heads (internals/wire-protocol.md#announcing-again).

use crate::crdt::BlockId;
use cluster_core::UnixMillis;
use std::{collections::BTreeSet, time::Duration};

/// Maximum size of `heard`. Overflowing is harmless: this peer may just repeat heads that others already announced.
const MAX_HEARD: usize = 4096;

/// Maximum number of heads per message. A Go peer processes a message's heads sequentially, and meanwhile drops
/// incoming messages once 32 are queued. Longer messages would make it drop more.
pub(super) const MESSAGE_HEADS: usize = 32;

/// Maximum number of messages per broadcast: half of a Go peer's queue, leaving room for other senders. Heads that do
/// not fit go into later broadcasts.
pub(super) const MESSAGES: usize = 16;

/// Schedules the periodic rebroadcast of heads and selects the heads to include.
#[derive(Debug)]
pub(super) struct Rebroadcast {
    interval: Duration,
    next: UnixMillis,
    /// Heads that other peers announced since the last broadcast.
    heard: BTreeSet<BlockId>,
    /// If the previous broadcast could not fit all heads, the last head it included. The next broadcast resumes there.
    announced_up_to: Option<BlockId>,
}

impl Rebroadcast {
    pub(super) fn new(interval: Duration) -> Self {
        Self { interval, next: UnixMillis(0), heard: BTreeSet::new(), announced_up_to: None }
    }

    /// Schedules the first broadcast.
    pub(super) fn start(&mut self, now: UnixMillis, random: u64) {
        self.next = now.plus(spread(self.interval, random));
        self.heard.clear();
    }

    pub(super) fn deadline(&self) -> UnixMillis {
        self.next
    }

    pub(super) fn is_due(&self, now: UnixMillis) -> bool {
        self.next <= now
    }

    /// Records heads that another peer announced. All peers got that announcement, so the next broadcast of this peer
    /// leaves these heads out.
    pub(super) fn on_heard(&mut self, heads: &[BlockId]) {
        let room = MAX_HEARD.saturating_sub(self.heard.len());
        self.heard.extend(heads.iter().take(room));
    }

    /// Returns the messages to broadcast now, and schedules the next broadcast.
    pub(super) fn turn(&mut self, heads: Vec<BlockId>, now: UnixMillis, random: u64) -> Vec<Vec<BlockId>> {
        self.next = now.plus(spread(self.interval, random));
        let heard = std::mem::take(&mut self.heard);
        let own = heads.into_iter().filter(|head| !heard.contains(head));
        let mut own: Vec<BlockId> = own.collect::<BTreeSet<_>>().into_iter().collect();
        let room = MESSAGES * MESSAGE_HEADS;
        if let Some(last) = self.announced_up_to.take() {
            let start = own.partition_point(|head| *head <= last);
            own.rotate_left(start);
        }
        if own.len() > room {
            own.truncate(room);
            self.announced_up_to = own.last().copied();
        }
        own.chunks(MESSAGE_HEADS).map(<[BlockId]>::to_vec).collect()
    }
}

/// Applies uniform jitter of ±30 % to `interval`.
fn spread(interval: Duration, random: u64) -> Duration {
    let permille = 700 + u32::try_from(random % 601).unwrap_or(0);
    interval.saturating_mul(permille) / 1000
}
