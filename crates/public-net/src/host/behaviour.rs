//! The protocols and limits of the public host. This list is all that a stranger can reach.

use super::observed::Observed;
use crate::PublicConfig;
use cluster_core::PeerId;
use cluster_net_common::{
    bitswap::{BITSWAP_PROTOCOLS, Bitswap},
    inbound_gate::InboundGate,
    memory_gate::MemoryGate,
    open_streams::BoxedStream,
    streams::{InboundStreams, Streams},
};
use libp2p::{
    StreamProtocol, autonat,
    connection_limits::{self, ConnectionLimits},
    dcutr, identify,
    identity::Keypair,
    ping, relay,
    swarm::NetworkBehaviour,
};
use std::{sync::Arc, time::Duration};

/// Limit on the handshakes in each direction.
const MAX_PENDING: u32 = 128;

/// Limit on the connections to one peer. Kubo dials several addresses at once.
const MAX_PER_PEER: u32 = 4;

#[derive(NetworkBehaviour)]
pub(super) struct Behaviour {
    gate: InboundGate,
    limits: connection_limits::Behaviour,
    memory: MemoryGate,
    pub(super) streams: Streams,
    pub(super) observed: Observed,
    ping: ping::Behaviour,
    pub(super) autonat: autonat::Behaviour,
    relay: relay::client::Behaviour,
    pub(super) dcutr: dcutr::Behaviour,
}

impl Behaviour {
    pub(super) fn new(
        key: &Keypair,
        config: &PublicConfig,
        max_connections: usize,
        relay: relay::client::Behaviour,
        bitswap: Bitswap,
    ) -> Self {
        let own = key.public().to_peer_id();
        let limits = ConnectionLimits::default()
            .with_max_established_per_peer(Some(MAX_PER_PEER))
            .with_max_pending_incoming(Some(MAX_PENDING))
            .with_max_pending_outgoing(Some(MAX_PENDING))
            // Room for newcomers, while the connections that they displace are closing.
            .with_max_established_incoming(u32::try_from(2 * max_connections).ok());
        let identify = identify::Config::new("ipfs/0.1.0".to_owned(), key.public())
            .with_agent_version(config.agent.clone())
            .with_hide_listen_addrs(true)
            .with_cache_size(0);
        let autonat = autonat::Config {
            boot_delay: Duration::from_secs(5),
            retry_interval: Duration::from_secs(20),
            // Only those are asked who say that they serve it.
            use_connected: false,
            ..autonat::Config::default()
        };
        Self {
            gate: InboundGate::default(),
            limits: connection_limits::Behaviour::new(limits),
            // Below the limit of the swarm, so that the cluster's peers are still let in when strangers no longer are.
            memory: MemoryGate::new(config.memory_bytes, config.store_bytes / 2),
            streams: Streams::new(Arc::new(OnlyBitswap(bitswap)), Arc::new(())),
            observed: Observed::new(identify::Behaviour::new(identify)),
            ping: ping::Behaviour::new(ping::Config::new().with_interval(Duration::from_secs(30))),
            autonat: autonat::Behaviour::new(own, autonat),
            relay,
            dcutr: dcutr::Behaviour::new(own),
        }
    }
}

struct OnlyBitswap(Bitswap);

impl InboundStreams for OnlyBitswap {
    fn protocols(&self) -> &'static [StreamProtocol] {
        &BITSWAP_PROTOCOLS
    }

    fn on_stream(&self, peer: PeerId, _: StreamProtocol, stream: BoxedStream) {
        self.0.on_stream(peer, stream);
    }
}
