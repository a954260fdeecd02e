//! Decides how far to read ahead: as far as the reader gets in a few round trips, which is bandwidth times delay.

use super::{buffers::WAITING_BYTES, outcome::Origin};
use cluster_core::ports::content::MAX_BLOCK;
use cluster_runtime::RecentBytes;
use std::time::Duration;

/// With this many round trips, the window about doubles in each until the link is full.
const ROUND_TRIPS: u32 = 10;

/// On a short link, the time goes to disks and hashing.
const MIN_SPAN: Duration = Duration::from_millis(50);

/// The window of a new reader, for the local store and for other sources.
const INITIAL_LOCAL: usize = 1 << 20;
const INITIAL_REMOTE: usize = 4 << 20;

/// For each millisecond of the round trip, this fills a link of 8 Gbit/s. A larger window only takes memory on both peers.
const MAX_PER_MILLISECOND: usize = 1 << 20;

/// The size of most leaves.
const USUAL_BLOCK: usize = 256 << 10;

/// A link that states more than this leads to a small block with further links.
const LARGEST_LEAF: u64 = (2 << 20) + 1024;

/// A smaller block costs as much time as one of this size.
const SMALLEST_BLOCK: usize = 512;

pub(super) struct Window {
    recent: RecentBytes,
    taken: usize,
    /// `None` until a block has come from another machine.
    round_trip: Option<Duration>,
    /// Whether the reader is so slow that blocks were evicted before it took them.
    pub(super) has_overrun: bool,
    typical_block: usize,
}

impl Default for Window {
    fn default() -> Self {
        Self {
            recent: RecentBytes::default(),
            taken: 0,
            round_trip: None,
            has_overrun: false,
            typical_block: USUAL_BLOCK,
        }
    }
}

impl Window {
    pub(super) fn on_taken(&mut self, bytes: usize, origin: &Origin) {
        if let Origin::Peer(round_trip, _) | Origin::Outside(round_trip, _) = origin {
            // With several sources, the farthest one decides.
            self.round_trip =
                Some(self.round_trip.map_or(*round_trip, |old| (old - old / 16).max(*round_trip)));
        }
        // Blocks at hand say nothing about the link.
        let counts = self.round_trip.is_none() || !matches!(origin, Origin::Local | Origin::Cache);
        let span = MIN_SPAN.max(ROUND_TRIPS * self.round_trip.unwrap_or_default());
        self.taken = self.recent.add(if counts { bytes.max(SMALLEST_BLOCK) } else { 0 }, span);
        self.typical_block = (3 * self.typical_block + bytes) / 4;
    }

    pub(super) fn bytes(&self) -> usize {
        let (initial, most) = match self.round_trip {
            None => (INITIAL_LOCAL, 2 * INITIAL_LOCAL),
            Some(round_trip) => {
                let useful = MAX_PER_MILLISECOND.saturating_mul(round_trip.as_millis() as usize);
                (INITIAL_REMOTE, useful.clamp(2 * INITIAL_REMOTE, WAITING_BYTES / 2))
            }
        };
        (self.taken + if self.has_overrun { 0 } else { initial }).min(most)
    }

    /// Returns how many bytes to ask for in a request that begins so far `ahead` of the reader. Requests share a link equally:
    /// if they had one size, they would all end together, and the link would idle for a round trip.
    pub(super) fn batch_bytes(&self, ahead: usize) -> usize {
        let bytes = if self.round_trip.is_some() {
            (self.bytes() / 6).min(USUAL_BLOCK + ahead / 3)
        } else {
            self.bytes() / 2
        };
        bytes.clamp(USUAL_BLOCK, MAX_BLOCK)
    }

    /// Estimates the size of a block from the size that its link states.
    pub(super) fn estimate(&self, stated: Option<u64>) -> usize {
        let bytes = stated
            .map_or(self.typical_block, |size| if size > LARGEST_LEAF { USUAL_BLOCK } else { size as usize });
        bytes.max(SMALLEST_BLOCK)
    }
}
