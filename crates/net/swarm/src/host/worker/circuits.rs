//! Dials a peer through relays, when direct dials fail or take too long.

use super::{
    Worker,
    attempt::{Attempt, Reply},
};
use crate::host::relay::{circuit_address, relay_of};
use cluster_core::{Multiaddr, PeerId};
use libp2p::swarm::dial_opts::{DialOpts, PeerCondition};
use std::time::{Duration, Instant};

/// The head start of direct dials.
const RELAY_DELAY: Duration = Duration::from_millis(500);

/// Maximum number of connected relays that one attempt asks.
const MAX_RELAYS: usize = 32;

impl Worker {
    /// Tries another relay for each slow attempt, so that a frozen relay costs only one tick.
    pub(super) fn dial_due_circuits(&mut self, now: Instant) {
        let slow = self.dialling.attempts.iter().filter(|(_, attempt)| attempt.since + RELAY_DELAY <= now);
        for peer in Vec::from_iter(slow.map(|(peer, _)| *peer)) {
            self.dial_circuit(peer);
        }
    }

    /// Dials `peer` through the next relay of its attempt. Returns false if none is left.
    pub(super) fn dial_circuit(&mut self, peer: PeerId) -> bool {
        while let Some((relay, addresses)) = self.next_relay(&peer)
            && let Some(attempt) = self.dialling.attempts.get_mut(&peer)
        {
            attempt.tried_relays.insert(relay);
            let options =
                DialOpts::peer_id(peer).condition(PeerCondition::Always).addresses(addresses).build();
            let connection = options.connection_id();
            if self.swarm.dial(options).is_ok() {
                return attempt.circuits.insert(connection);
            }
        }
        false
    }

    /// Returns an untried relay with its circuit addresses: a connected one, or else one in the addresses of `peer`.
    fn next_relay(&self, peer: &PeerId) -> Option<(PeerId, Vec<Multiaddr>)> {
        let attempt = self.dialling.attempts.get(peer)?;
        let state = self.shared.state.lock();
        if attempt.is_direct_only || state.links.working_paths(peer).any(|path| !path.is_limited()) {
            return None;
        }
        let is_untried = |relay: &PeerId| {
            ![*peer, self.shared.own].contains(relay)
                && !attempt.tried_relays.contains(relay)
                && !state.links.has_circuit(peer, relay)
        };
        // Volunteers dial each other in the background, which is not worth a slot.
        if (self.trusted)(peer) || !attempt.waiters.is_empty() {
            let trusted = state.nearest_relays().into_iter().filter(|relay| (self.trusted)(relay));
            if let Some(relay) = trusted.take(MAX_RELAYS).find(is_untried) {
                return Some((relay, vec![circuit_address(relay, Multiaddr::empty())]));
            }
        }
        let mut addresses = [state.dial_addresses(peer), attempt.found.clone()].concat();
        let relay_in = |address: &Multiaddr| Some(relay_of(address)?.0);
        let relay = addresses.iter().filter_map(relay_in).find(is_untried)?;
        addresses.retain(|address| relay_in(address) == Some(relay));
        if state.book.is_connected(&relay) {
            addresses.truncate(1);
        }
        Some((relay, addresses))
    }

    /// Connects to the relay in a circuit address. If that fails, the request to the relay does too.
    pub(super) fn on_connect_relay(&mut self, relay: PeerId, address: Multiaddr, reply: Reply) {
        if self.swarm.is_connected(&relay) || relay == self.shared.own || self.dialling.is_full() {
            _ = reply.send(Ok(()));
            return;
        }
        let new = || Attempt { is_direct_only: true, ..Attempt::new(Vec::new()) };
        let attempt = self.dialling.attempts.entry(relay).or_insert_with(new);
        attempt.found.push(address);
        attempt.waiters.push(reply);
        self.advance(relay);
    }
}
