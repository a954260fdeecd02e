//! The known relays, and which of them to use.

use cluster_core::{Multiaddr, PeerId};
use libp2p::core::transport::ListenerId;
use std::{
    collections::{BTreeMap, HashMap},
    time::{Duration, Instant},
};

/// At most this many relays are used at the same time.
const MAX_RELAYS: usize = 2;

/// Delay before retrying a relay that refused a reservation or disconnected.
const RETRY_AFTER: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(super) struct Relays {
    /// Whether this peer needs relays, because others tried to connect to it and could not.
    pub(super) needed: bool,
    pub(super) candidates: BTreeMap<PeerId, Candidate>,
    pub(super) used: HashMap<ListenerId, PeerId>,
}

#[derive(Debug)]
pub(super) struct Candidate {
    /// The relay's address, without `/p2p/`.
    pub(super) address: Multiaddr,
    /// The earliest time to retry the relay after it refused a reservation or disconnected.
    pub(super) not_before: Option<Instant>,
}

impl Relays {
    /// Removes a closed listener. Returns whether it was a relay listener.
    pub(super) fn ended(&mut self, listener: ListenerId, now: Instant) -> bool {
        let Some(relay) = self.used.remove(&listener) else { return false };
        if let Some(candidate) = self.candidates.get_mut(&relay) {
            candidate.not_before = Some(now + RETRY_AFTER);
        }
        true
    }

    /// Returns the relay to use next, and its address.
    pub(super) fn next(&self, now: Instant) -> Option<(PeerId, Multiaddr)> {
        if !self.needed || self.used.len() >= MAX_RELAYS {
            return None;
        }
        let is_usable = |(peer, candidate): &(&PeerId, &Candidate)| {
            candidate.not_before.is_none_or(|at| at <= now) && self.used.values().all(|used| used != *peer)
        };
        self.candidates.iter().find(is_usable).map(|(peer, candidate)| (*peer, candidate.address.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn relays_are_used_when_needed_and_not_soon_after_they_refused() {
        let now = Instant::now();
        let mut relays = Relays::default();
        let mut peers: Vec<PeerId> = (0..3).map(|_| PeerId::random()).collect();
        peers.sort_unstable();
        for peer in &peers {
            let address = "/ip4/192.0.2.1/tcp/9096".parse().unwrap();
            relays.candidates.insert(*peer, Candidate { address, not_before: None });
        }
        assert_eq!(relays.next(now), None);
        relays.needed = true;
        let mut listeners = Vec::new();
        while let Some((peer, _)) = relays.next(now) {
            let listener = ListenerId::next();
            relays.used.insert(listener, peer);
            listeners.push((listener, peer));
        }
        assert_eq!(listeners.iter().map(|(_, peer)| *peer).collect::<Vec<_>>(), peers[..MAX_RELAYS]);
        assert!(relays.ended(listeners[0].0, now));
        assert!(!relays.ended(ListenerId::next(), now));
        assert_eq!(relays.next(now).unwrap().0, peers[2]);
        relays.candidates.remove(&peers[2]);
        assert_eq!(relays.next(now), None);
        assert_eq!(relays.next(now + RETRY_AFTER).unwrap().0, peers[0]);
    }
}
