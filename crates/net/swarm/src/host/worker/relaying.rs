//! Lets others reach this peer through relays while nobody can connect to it directly
//! (reference/wire-protocol.md#services-of-a-peer).
//!
//! Go peers look for relays among their closest peers in the WAN DHT. We use connected peers that support the relay
//! protocol, since only members of the private swarm can act as relays.

use super::{Worker, relays::Candidate};
use cluster_core::{Multiaddr, PeerId};
use libp2p::{
    core::transport::ListenerId,
    multiaddr::Protocol,
    relay::{self, HOP_PROTOCOL_NAME},
    swarm::StreamProtocol,
};
use std::time::Instant;

/// How many possible relays to remember.
const MAX_CANDIDATES: usize = 64;

impl Worker {
    /// Records a connected peer at `address` as a relay candidate, if it supports the relay protocol.
    pub(super) fn note_relay(
        &mut self,
        peer: PeerId,
        protocols: &[StreamProtocol],
        address: Option<&Multiaddr>,
    ) {
        let candidates = &mut self.relaying.candidates;
        let address = address.filter(|_| protocols.contains(&HOP_PROTOCOL_NAME));
        let Some(address) = address else {
            candidates.remove(&peer);
            return;
        };
        if candidates.len() < MAX_CANDIDATES || candidates.contains_key(&peer) {
            let not_before = candidates.get(&peer).and_then(|known| known.not_before);
            candidates.insert(peer, Candidate { address: address.clone(), not_before });
        }
        self.use_relays(Instant::now());
    }

    /// Removes a disconnected peer from the relay candidates. Any listener using that relay closes on its own.
    pub(super) fn forget_relay(&mut self, peer: &PeerId) {
        self.relaying.candidates.remove(peer);
    }

    /// Starts or stops using relays. They are `needed` while other peers cannot dial this peer directly.
    pub(super) fn set_relays_needed(&mut self, needed: bool) {
        self.relaying.needed = needed;
        if needed {
            return self.use_relays(Instant::now());
        }
        for listener in self.relaying.used.keys() {
            self.swarm.remove_listener(*listener);
        }
    }

    /// Requests reservations from relays until enough are in use.
    pub(super) fn use_relays(&mut self, now: Instant) {
        while let Some((relay, address)) = self.relaying.next(now) {
            let there = address.with(Protocol::P2p(relay)).with(Protocol::P2pCircuit);
            match self.swarm.listen_on(there) {
                Ok(listener) => {
                    self.relaying.used.insert(listener, relay);
                }
                Err(error) => {
                    tracing::debug!(target: "swarm", %relay, %error, "cannot use a relay");
                    self.relaying.candidates.remove(&relay);
                }
            }
        }
    }

    /// Handles a closed listener. Returns whether it was a relay listener.
    pub(super) fn relay_ended(&mut self, listener: ListenerId) -> bool {
        self.relaying.ended(listener, Instant::now())
    }

    pub(super) fn on_relay(&mut self, event: &relay::client::Event) {
        if let relay::client::Event::ReservationReqAccepted { relay_peer_id: relay, renewal: false, .. } =
            event
        {
            tracing::info!(target: "swarm", %relay, "other peers can now reach this peer through a relay");
        }
    }
}
