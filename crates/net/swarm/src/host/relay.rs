//! Circuit relay v2 (reference/network.md#relays). ADR 0035 says why this is not libp2p's implementation.

mod admission;
pub(super) mod client;
pub(super) mod message;
mod server;
mod transport;

pub(super) use server::RelayServer;
pub(super) use transport::{CircuitListener, CircuitTransport};

use cluster_core::{Multiaddr, PeerId};
use cluster_net_common::addresses::{is_relayed, split};
use libp2p::multiaddr::Protocol;
use std::time::Duration;

/// Timeout for the messages that begin a circuit or a reservation.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the address of circuits through `relay`. Its `address` may be empty if it is connected.
pub(super) fn circuit_address(relay: PeerId, address: Multiaddr) -> Multiaddr {
    address.with(Protocol::P2p(relay)).with(Protocol::P2pCircuit)
}

/// Returns the relay in the address of a circuit, and the relay's address.
pub(super) fn relay_of(circuit: &Multiaddr) -> Option<(PeerId, Multiaddr)> {
    split(&circuit.iter().take_while(|part| *part != Protocol::P2pCircuit).collect())
        .filter(|_| is_relayed(circuit))
}
