//! Serves the inbound streams that belong to the host itself, and passes the others on.

use super::{
    InboundStreams, heartbeat,
    protocols::{HEARTBEAT_PROTOCOL, HOP_PROTOCOL, STOP_PROTOCOL},
    relay::{CircuitListener, RelayServer},
};
use crate::BoxedStream;
use cluster_core::PeerId;
use libp2p::StreamProtocol;
use std::sync::Arc;

pub(super) struct Inbound {
    pub(super) relay: Arc<RelayServer>,
    pub(super) circuits: Arc<CircuitListener>,
    pub(super) others: Arc<dyn InboundStreams>,
}

impl InboundStreams for Inbound {
    fn protocols(&self) -> &'static [StreamProtocol] {
        self.others.protocols()
    }

    /// The limit on streams bounds these tasks, and they end with their connection. Only the other peer needs their errors.
    fn on_stream(&self, peer: PeerId, protocol: StreamProtocol, stream: BoxedStream) {
        if protocol == HEARTBEAT_PROTOCOL {
            tokio::spawn(heartbeat::receive(stream));
        } else if protocol == HOP_PROTOCOL {
            let relay = self.relay.clone();
            tokio::spawn(async move { relay.serve(peer, stream).await });
        } else if protocol == STOP_PROTOCOL {
            let circuits = self.circuits.clone();
            tokio::spawn(async move { circuits.accept(peer, stream).await });
        } else {
            self.others.on_stream(peer, protocol, stream);
        }
    }
}
