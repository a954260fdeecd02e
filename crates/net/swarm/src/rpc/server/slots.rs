//! Limits how many calls run at the same time.

use cluster_core::PeerId;
use parking_lot::Mutex;
use std::{collections::HashMap, sync::Arc};

/// Limit on the calls that run at the same time for one peer. Further ones are dropped and counted.
pub(super) const CALLS_PER_PEER: usize = 64;

/// Limit on the calls that run at the same time for all peers together. Further ones are dropped and counted.
pub(super) const CALLS_IN_TOTAL: usize = 512;

/// Counts the running calls.
#[derive(Debug, Clone, Default)]
pub(super) struct Slots {
    running: Arc<Mutex<Running>>,
}

#[derive(Debug, Default)]
struct Running {
    total: usize,
    by_peer: HashMap<PeerId, usize>,
}

/// A permit for one running call, released on drop.
#[derive(Debug)]
pub(super) struct Slot {
    peer: PeerId,
    slots: Slots,
}

impl Slots {
    /// Acquires a permit for a call from `peer`; returns `None` if too many calls are running.
    pub(super) fn take(&self, peer: PeerId) -> Option<Slot> {
        let mut running = self.running.lock();
        if running.total >= CALLS_IN_TOTAL || running.by_peer.get(&peer).is_some_and(|n| *n >= CALLS_PER_PEER)
        {
            return None;
        }
        running.total += 1;
        *running.by_peer.entry(peer).or_default() += 1;
        Some(Slot { peer, slots: self.clone() })
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut running = self.slots.running.lock();
        running.total -= 1;
        if let Some(count) = running.by_peer.get_mut(&self.peer) {
            *count -= 1;
            if *count == 0 {
                running.by_peer.remove(&self.peer);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_are_limited_for_one_peer_and_for_all_and_slots_are_reused() {
        let slots = Slots::default();
        let peer = PeerId::random();
        let mut held: Vec<Slot> = (0..CALLS_PER_PEER).map(|_| slots.take(peer).unwrap()).collect();
        assert!(slots.take(peer).is_none());
        while held.len() < CALLS_IN_TOTAL {
            held.push(slots.take(PeerId::random()).unwrap());
        }
        assert!(slots.take(PeerId::random()).is_none());
        held.clear();
        assert!(slots.running.lock().by_peer.is_empty());
        assert!(slots.take(peer).is_some());
    }
}
