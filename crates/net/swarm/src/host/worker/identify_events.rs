//! Handles events from libp2p's Identify protocol.

use super::{Worker, connections::Startup};
use crate::host::{
    address_book::MAX_ADDRESSES,
    protocols::{HEARTBEAT_PROTOCOL, OWN_RPC_PROTOCOL, RPC_PROTOCOL},
    routing::{self, LAN_PROTOCOL, WAN_PROTOCOL},
};
use cluster_core::{Multiaddr, PeerId, ports::swarm::PeerEvent};
use libp2p::{
    identify::{Event, Info},
    kad::{Behaviour as Table, store::MemoryStore},
    swarm::ConnectionId,
};
use std::time::Instant;

impl Worker {
    pub(super) fn on_identify(&mut self, event: Event) {
        if let Event::Received { connection_id, peer_id, info } = event {
            self.on_identified(peer_id, connection_id, &info);
        }
    }

    fn on_identified(&mut self, peer: PeerId, connection: ConnectionId, info: &Info) {
        let Some(connection) = self.connections.get_mut(&connection) else { return };
        let is_rust_peer = info.protocols.contains(&OWN_RPC_PROTOCOL);
        connection.accepts_heartbeats = info.protocols.contains(&HEARTBEAT_PROTOCOL);
        if !info.protocols.contains(&RPC_PROTOCOL) {
            connection.startup = Startup::InProgress;
        } else if connection.startup == Startup::InProgress && !is_rust_peer {
            connection.startup = Startup::FinishedAt(Instant::now());
        }
        // A peer behind a relay on this machine may be on it too.
        let next_hop = connection.relay.unwrap_or(peer);
        let on_this_machine = self
            .connections
            .values()
            .any(|other| other.peer == next_hop && routing::is_loopback(&other.remote));
        let mut addresses = routing::usable(&info.listen_addrs, on_this_machine);
        addresses.truncate(MAX_ADDRESSES);
        let (has_new_addresses, is_new) = {
            let mut state = self.shared.state.lock();
            if state.forgotten.contains(&peer) {
                return;
            }
            (state.book.set_advertised(peer, &addresses), state.book.identified(&peer, is_rust_peer))
        };
        self.set_relay(peer, &info.protocols);
        self.start_heartbeats();
        let behaviour = self.swarm.behaviour_mut();
        let public: Vec<Multiaddr> =
            addresses.iter().filter(|address| routing::is_public(address)).cloned().collect();
        // Add the peer to each DHT that it serves, using only its public addresses for the WAN DHT. Go is more
        // selective, but adding every server lets peers with public addresses find each other before their reachability
        // is confirmed.
        replace_addresses(
            &mut behaviour.lan,
            peer,
            if info.protocols.contains(&LAN_PROTOCOL) { addresses } else { Vec::new() },
        );
        replace_addresses(
            &mut behaviour.wan,
            peer,
            if info.protocols.contains(&WAN_PROTOCOL) { public } else { Vec::new() },
        );
        if has_new_addresses {
            // Persist the new peer now. If it has dialled in, or was found through the DHT, its addresses would otherwise be
            // lost in a crash.
            self.save_peers();
        }
        if is_new {
            self.listener.on_peer(PeerEvent::Identified { peer, is_rust_peer });
        }
    }
}

/// Replaces `peer`'s addresses in a DHT routing table. Appending instead would let a peer flood the table with
/// addresses.
fn replace_addresses(table: &mut Table<MemoryStore>, peer: PeerId, addresses: Vec<Multiaddr>) {
    table.remove_peer(&peer);
    for address in addresses {
        table.add_address(&peer, address);
    }
}
