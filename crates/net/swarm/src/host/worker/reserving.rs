//! Keeps track of the connected relays, and makes reservations at them.
//!
//! Go peers look for relays among their closest peers in the WAN DHT. We use connected peers, since only members of the
//! private swarm can act as relays.

use super::Worker;
use crate::host::{
    protocols::{HEARTBEAT_PROTOCOL, HOP_PROTOCOL},
    relay::client,
};
use cluster_core::{Multiaddr, PeerId, ports::BoxFuture};
use futures_util::stream::FuturesUnordered;
use libp2p::StreamProtocol;
use std::{io, time::Instant};

/// The running request for a reservation. There is one at a time.
pub(super) type Requests = FuturesUnordered<BoxFuture<'static, (PeerId, io::Result<Vec<Multiaddr>>)>>;

impl Worker {
    /// Notes whether a peer with these `protocols` is a relay. A disconnected peer has none.
    pub(super) fn set_relay(&mut self, peer: PeerId, protocols: &[StreamProtocol]) {
        if protocols.contains(&HOP_PROTOCOL) {
            self.reservations.add_relay(peer);
        } else if self.reservations.remove_relay(&peer) {
            self.advertise_addresses();
        }
        // The releases with heartbeats are those whose relays need no reservation.
        let relays = &mut self.shared.state.lock().relays;
        if protocols.contains(&HEARTBEAT_PROTOCOL) {
            relays.insert(peer);
        } else {
            relays.remove(&peer);
        }
    }

    pub(super) fn reserve(&mut self, now: Instant) {
        if let Some(relay) = self.reservations.next(now).filter(|_| self.reserving.is_empty()) {
            let host = self.host.clone();
            self.reserving.push(Box::pin(async move { (relay, client::reserve(&host, relay).await) }));
        }
    }

    pub(super) fn on_reservation(&mut self, relay: PeerId, granted: io::Result<Vec<Multiaddr>>) {
        tracing::debug!(target: "swarm", %relay, ?granted, "asked a relay for a reservation");
        let before = self.reservations.addresses();
        let now = Instant::now();
        self.reservations.on_reply(&relay, granted.unwrap_or_default(), now);
        if self.reservations.addresses() != before {
            self.advertise_addresses();
        }
        self.reserve(now);
    }
}
