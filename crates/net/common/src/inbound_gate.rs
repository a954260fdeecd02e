//! Limits pending handshakes per source IP, so that one machine cannot exhaust the global limit.

use cluster_core::{Multiaddr, PeerId};
use libp2p::{
    core::{Endpoint, transport::PortUse},
    multiaddr::Protocol,
    swarm::{
        ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, THandler, THandlerInEvent,
        THandlerOutEvent, ToSwarm, dummy,
    },
};
use std::{
    collections::HashMap,
    convert::Infallible,
    net::{IpAddr, Ipv6Addr},
    task::{Context, Poll},
};

/// Maximum number of pending handshakes per IPv4 address or IPv6 /56 prefix. Legitimate peers that share an address may
/// be refused too, but they will retry.
const MAX_PENDING_PER_SOURCE: usize = 64;

/// Refuses a connection if its source IP has too many pending handshakes.
#[derive(Default)]
pub struct InboundGate {
    pending: HashMap<ConnectionId, IpAddr>,
    sources: HashMap<IpAddr, usize>,
}

#[derive(Debug, thiserror::Error)]
#[error("refused a connection from {0}: too many handshakes from that address are already in progress")]
struct TooManyPending(IpAddr);

impl InboundGate {
    fn handshake_ended(&mut self, connection: ConnectionId) {
        let Some(source) = self.pending.remove(&connection) else { return };
        if let Some(count) = self.sources.get_mut(&source) {
            *count -= 1;
            if *count == 0 {
                self.sources.remove(&source);
            }
        }
    }
}

/// Returns what one machine can be assumed to control: the IPv4 address, or the /56 prefix of an IPv6 address.
pub fn source(address: &Multiaddr) -> Option<IpAddr> {
    match address.iter().next()? {
        Protocol::Ip4(ip) => Some(ip.into()),
        Protocol::Ip6(ip) => Some(Ipv6Addr::from_bits(ip.to_bits() & (u128::MAX << 72)).into()),
        _ => None,
    }
}

impl NetworkBehaviour for InboundGate {
    type ConnectionHandler = dummy::ConnectionHandler;
    type ToSwarm = Infallible;

    fn handle_pending_inbound_connection(
        &mut self,
        connection: ConnectionId,
        _: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<(), ConnectionDenied> {
        // Relayed connections have no source address. Only the limit for all pending connections applies to them.
        let Some(source) = source(remote) else { return Ok(()) };
        let count = self.sources.entry(source).or_default();
        if *count >= MAX_PENDING_PER_SOURCE {
            return Err(ConnectionDenied::new(TooManyPending(source)));
        }
        *count += 1;
        self.pending.insert(connection, source);
        Ok(())
    }

    fn handle_established_inbound_connection(
        &mut self,
        connection: ConnectionId,
        _: PeerId,
        _: &Multiaddr,
        _: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.handshake_ended(connection);
        Ok(dummy::ConnectionHandler)
    }

    fn handle_established_outbound_connection(
        &mut self,
        _: ConnectionId,
        _: PeerId,
        _: &Multiaddr,
        _: Endpoint,
        _: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        Ok(dummy::ConnectionHandler)
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        if let FromSwarm::ListenFailure(failure) = event {
            self.handshake_ended(failure.connection_id);
        }
    }

    fn on_connection_handler_event(&mut self, _: PeerId, _: ConnectionId, event: THandlerOutEvent<Self>) {
        match event {}
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ToSwarm<Self::ToSwarm, THandlerInEvent<Self>>> {
        Poll::Pending
    }
}
