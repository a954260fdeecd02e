//! Refuses incoming connections while memory is short.

use cluster_core::{Multiaddr, PeerId};
use libp2p::{
    core::{Endpoint, transport::PortUse},
    memory_connection_limits::Behaviour,
    swarm::{
        ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, THandler, THandlerInEvent,
        THandlerOutEvent, ToSwarm, dummy,
    },
};
use std::{
    convert::Infallible,
    task::{Context, Poll},
};

/// If no limit is configured, the limit is this share of the machine's memory, as in Go.
const SHARE: f64 = 0.25;

/// Refuses incoming connections above a memory limit. This peer may still connect to others: otherwise it would be
/// cut off from its cluster just when it is busy.
pub struct MemoryGate(Behaviour);

impl MemoryGate {
    /// Allows the network `memory_bytes`, or with 0 a share of the machine, beside the `store_bytes` of the stores.
    pub fn new(memory_bytes: u64, store_bytes: u64) -> Self {
        let network = match usize::try_from(memory_bytes) {
            Ok(0) => Behaviour::with_max_percentage(SHARE).max_allowed_bytes(),
            bytes => bytes.unwrap_or(usize::MAX),
        };
        // libp2p checks the memory of the whole process against this limit, so include the store's allowance.
        let store = usize::try_from(store_bytes).unwrap_or(usize::MAX);
        Self(Behaviour::with_max_bytes(network.saturating_add(store)))
    }
}

impl NetworkBehaviour for MemoryGate {
    type ConnectionHandler = dummy::ConnectionHandler;
    type ToSwarm = Infallible;

    fn handle_pending_inbound_connection(
        &mut self,
        connection: ConnectionId,
        local: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<(), ConnectionDenied> {
        self.0.handle_pending_inbound_connection(connection, local, remote)
    }

    fn handle_established_inbound_connection(
        &mut self,
        _: ConnectionId,
        _: PeerId,
        _: &Multiaddr,
        _: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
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

    fn on_swarm_event(&mut self, _: FromSwarm<'_>) {}

    fn on_connection_handler_event(&mut self, _: PeerId, _: ConnectionId, event: THandlerOutEvent<Self>) {
        match event {}
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ToSwarm<Self::ToSwarm, THandlerInEvent<Self>>> {
        Poll::Pending
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_memory_of_the_store_is_added_to_the_limit() {
        let limit =
            |memory_bytes, store_bytes| MemoryGate::new(memory_bytes, store_bytes).0.max_allowed_bytes();
        assert_eq!(limit(100, 20), 120);
        assert_eq!(limit(0, 96 << 20) - limit(0, 0), 96 << 20);
    }
}
