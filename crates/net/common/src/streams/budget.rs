//! Limits how many streams may be open.

use super::StreamCounters;
use crate::counted_streams::ByteCounter;
use libp2p::StreamProtocol;
use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

/// Maximum number of inbound streams across all peers; each can buffer up to 256 KiB of unread data. At the limit, a
/// peer may still have [`MIN_PER_PEER`] streams, and further streams are reset.
const MAX_INBOUND: usize = 4096;

/// One peer may use at most `1 / SHARE_OF_FREE` of the free inbound stream slots, which leaves most for other peers.
const SHARE_OF_FREE: usize = 16;

/// Number of inbound streams guaranteed to each peer, even when `MAX_INBOUND` is reached. The connection limit keeps
/// the total bounded.
const MIN_PER_PEER: usize = 8;

/// Maximum number of outbound streams to one peer, including those being opened. This keeps the total below the
/// multiplexer's stream limit, above which the connection would be closed.
const MAX_OUTBOUND_PER_PEER: usize = 256;

/// Counts the open inbound streams of all peers together.
#[derive(Debug)]
pub(super) struct Budget {
    inbound: AtomicUsize,
    counters: Arc<dyn StreamCounters>,
}

/// Counts the open streams of one peer, over all its connections.
#[derive(Debug)]
pub(super) struct PeerBudget {
    inbound: AtomicUsize,
    outbound: AtomicUsize,
    all: Arc<Budget>,
}

impl Budget {
    pub(super) fn new(counters: Arc<dyn StreamCounters>) -> Arc<Self> {
        Arc::new(Self { inbound: AtomicUsize::new(0), counters })
    }

    pub(super) fn peer(self: &Arc<Self>) -> Arc<PeerBudget> {
        Arc::new(PeerBudget {
            inbound: AtomicUsize::new(0),
            outbound: AtomicUsize::new(0),
            all: self.clone(),
        })
    }
}

impl PeerBudget {
    /// Returns how many streams from and to the peer are open or being opened.
    pub(super) fn in_use(&self) -> usize {
        self.inbound.load(Ordering::Relaxed) + self.outbound.load(Ordering::Relaxed)
    }

    /// Returns the byte counter for a protocol's streams.
    pub(super) fn byte_counter(&self, protocol: &StreamProtocol) -> Arc<ByteCounter> {
        self.all.counters.bytes_of(protocol)
    }

    /// Reserves a slot for an inbound stream; returns `None` if the limit is reached.
    pub(super) fn take_inbound(self: &Arc<Self>) -> Option<Place> {
        let free = MAX_INBOUND.saturating_sub(self.all.inbound.load(Ordering::Relaxed));
        if take(&self.inbound, MIN_PER_PEER.max(free / SHARE_OF_FREE)) {
            self.all.inbound.fetch_add(1, Ordering::Relaxed);
            return Some(Place { budget: self.clone(), inbound: true });
        }
        self.all.counters.on_inbound_dropped();
        None
    }

    /// Reserves a slot for an outbound stream; returns `None` if the limit is reached.
    pub(super) fn take_outbound(self: &Arc<Self>) -> Option<Place> {
        if take(&self.outbound, MAX_OUTBOUND_PER_PEER) {
            return Some(Place { budget: self.clone(), inbound: false });
        }
        self.all.counters.on_outbound_refused();
        None
    }
}

fn take(places: &AtomicUsize, limit: usize) -> bool {
    places.try_update(Ordering::Relaxed, Ordering::Relaxed, |n| (n < limit).then_some(n + 1)).is_ok()
}

/// A permit for one open stream, released on drop.
#[derive(Debug)]
pub(super) struct Place {
    budget: Arc<PeerBudget>,
    inbound: bool,
}

impl Drop for Place {
    fn drop(&mut self) {
        if self.inbound {
            self.budget.inbound.fetch_sub(1, Ordering::Relaxed);
            self.budget.all.inbound.fetch_sub(1, Ordering::Relaxed);
        } else {
            self.budget.outbound.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn take_all(peer: &Arc<PeerBudget>) -> Vec<Place> {
        std::iter::from_fn(|| peer.take_inbound()).collect()
    }

    #[test]
    fn greedy_peers_leave_places_for_others() {
        let budget = Budget::new(Arc::new(()));
        let alone = take_all(&budget.peer());
        assert!((200..=256).contains(&alone.len()), "{}", alone.len());
        let crowd: Vec<Vec<Place>> = (0..300).map(|_| take_all(&budget.peer())).collect();
        let taken: usize = crowd.iter().map(Vec::len).sum();
        assert!(taken + alone.len() <= MAX_INBOUND + 300 * MIN_PER_PEER, "{taken}");
        let honest = budget.peer();
        let places = take_all(&honest);
        assert_eq!(places.len(), MIN_PER_PEER);
        drop((alone, crowd));
        assert!(take_all(&honest).len() > 200);
        drop(places);
        assert_eq!((honest.in_use(), budget.inbound.load(Ordering::Relaxed)), (0, 0));
    }
}
