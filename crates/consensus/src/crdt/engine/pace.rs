//! Limits the rate at which this peer writes deltas while slow peers (Go peers) are connected.
//!
//! A Go peer queues 32 announcements and merges about 50 blocks a second (internals/wire-protocol.md#writing). It
//! loses announcements that come faster, and learns of those heads only from the next periodic broadcast.

use cluster_core::{PeerId, UnixMillis};
use std::{collections::BTreeMap, time::Duration};

/// How long a peer counts as an active writer after announcing a new head.
const WRITER_ACTIVE_FOR: Duration = Duration::from_secs(10);

/// Maximum number of writing peers to track. With this many, each peer's share of the write rate is already so small
/// that counting more would hardly matter.
const MAX_WRITERS: usize = 1024;

/// Rate limiter for this peer's deltas. Slow (Go) peers can merge only a limited number of deltas per second, so that
/// budget is split equally among the peers that are currently writing.
#[derive(Debug)]
pub(super) struct Pace {
    per_delta: Duration,
    slow_peers: bool,
    writers: BTreeMap<PeerId, UnixMillis>,
}

impl Pace {
    pub(super) fn new(per_delta: Duration) -> Self {
        Self { per_delta, slow_peers: false, writers: BTreeMap::new() }
    }

    pub(super) fn set_slow_peers(&mut self, connected: bool) {
        self.slow_peers = connected;
    }

    /// Records that `author` announced a new head, and therefore counts as a writer that shares the rate limit.
    pub(super) fn on_writer(&mut self, author: PeerId, now: UnixMillis) {
        if self.writers.len() >= MAX_WRITERS {
            self.writers.retain(|_, heard| now.since(*heard) < WRITER_ACTIVE_FOR);
        }
        if self.writers.len() < MAX_WRITERS {
            self.writers.insert(author, now);
        }
    }

    /// Returns the minimum time between two deltas of this peer; `None` when no slow peer is connected.
    pub(super) fn interval(&self, now: UnixMillis) -> Option<Duration> {
        let others = self.writers.values().filter(|heard| now.since(**heard) < WRITER_ACTIVE_FOR).count();
        let writers = u32::try_from(others + 1).unwrap_or(u32::MAX);
        self.slow_peers.then(|| self.per_delta.saturating_mul(writers))
    }
}
