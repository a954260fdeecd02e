//! How far away each peer is, and whether it responds. A frozen peer keeps its connections for up to 50 s.

use cluster_core::PeerId;
use std::{collections::HashMap, time::Duration};
use tokio::time::Instant;

/// A running peer accepts a stream within a round trip, whatever its disks do. After this much longer, it is unresponsive.
const SILENCE_LIMIT: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub(super) struct Links {
    round_trips: HashMap<PeerId, Duration>,
    /// Since when a peer has been waited for, without any sign of life.
    awaited: HashMap<PeerId, Instant>,
}

impl Links {
    pub(super) fn round_trip(&self, peer: &PeerId) -> Option<Duration> {
        self.round_trips.get(peer).copied()
    }

    /// The estimate rises slowly, since queues on a busy link are no distance.
    pub(super) fn on_ping(&mut self, peer: PeerId, took: Duration) {
        let estimate = self.round_trips.entry(peer).or_insert(took);
        *estimate = took.min(*estimate + took / 16);
        self.on_response(&peer);
    }

    pub(super) fn on_request(&mut self, peer: PeerId) {
        self.awaited.entry(peer).or_insert_with(Instant::now);
    }

    pub(super) fn on_response(&mut self, peer: &PeerId) {
        self.awaited.remove(peer);
    }

    pub(super) fn on_disconnected(&mut self, peer: &PeerId) {
        self.round_trips.remove(peer);
    }

    pub(super) fn is_unresponsive(&self, peer: &PeerId) -> bool {
        let limit = SILENCE_LIMIT + 2 * self.round_trip(peer).unwrap_or_default();
        self.awaited.get(peer).is_some_and(|since| since.elapsed() >= limit)
    }
}
