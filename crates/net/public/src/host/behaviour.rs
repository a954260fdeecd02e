//! The protocols and limits of the public host. This list is all that a stranger can reach.
#![expect(
    unreachable_code,
    reason = "`derive(NetworkBehaviour)` handles the events of behaviours that have none"
)]

use super::autonat::{AutoNat, DIAL_BACK};
use crate::{PublicConfig, dht};
use cluster_core::PeerId;
use cluster_net_common::{
    bitswap::{BITSWAP_PROTOCOLS, Bitswap},
    inbound_gate::InboundGate,
    memory_gate::MemoryGate,
    open_streams::BoxedStream,
    streams::{InboundStreams, Streams},
};
use libp2p::{
    StreamProtocol,
    connection_limits::{self, ConnectionLimits},
    dcutr, identify,
    identity::Keypair,
    ping, relay,
    swarm::{NetworkBehaviour, behaviour::toggle::Toggle},
};
use std::{
    sync::{Arc, LazyLock},
    time::Duration,
};

/// Limit on the handshakes in each direction.
const MAX_PENDING: u32 = 128;

/// Limit on the connections to one peer. Kubo dials several addresses at once.
const MAX_PER_PEER: u32 = 4;

/// Strangers are refused this many bytes below the swarm's memory limit, so that the cluster's peers still get in.
const CLUSTER_RESERVE: u64 = 64 << 20;

#[derive(NetworkBehaviour)]
pub(super) struct Behaviour {
    gate: InboundGate,
    limits: connection_limits::Behaviour,
    memory: MemoryGate,
    pub(super) streams: Streams,
    pub(super) identify: identify::Behaviour,
    ping: ping::Behaviour,
    relay: relay::client::Behaviour,
    /// For peers without a public address. By default, libp2p relays 128 KiB for each call, which suffices to punch a hole.
    pub(super) relaying: Toggle<relay::Behaviour>,
    pub(super) dcutr: dcutr::Behaviour,
}

impl Behaviour {
    pub(super) fn new(
        key: &Keypair,
        config: &PublicConfig,
        max_connections: usize,
        relay: relay::client::Behaviour,
        inbound: Inbound,
    ) -> Self {
        let own = key.public().to_peer_id();
        let limits = ConnectionLimits::default()
            .with_max_established_per_peer(Some(MAX_PER_PEER))
            .with_max_pending_incoming(Some(MAX_PENDING))
            // Above the sum of all dial slots, or a refused dial would pass for a dead server.
            .with_max_pending_outgoing(Some(4 * MAX_PENDING))
            // Room for newcomers, while the connections that they displace are closing.
            .with_max_established_incoming(u32::try_from(2 * max_connections).ok());
        let identify = identify::Config::new("ipfs/0.1.0".to_owned(), key.public())
            .with_agent_version(config.agent.clone())
            .with_hide_listen_addrs(true)
            .with_cache_size(0);
        let mut relaying =
            inbound.dht.is_some().then(|| relay::Behaviour::new(own, relay::Config::default()));
        relaying.iter_mut().for_each(|relaying| relaying.set_status(Some(relay::Status::Disable)));
        Self {
            gate: InboundGate::default(),
            limits: connection_limits::Behaviour::new(limits),
            memory: MemoryGate::new(config.memory_bytes, config.store_bytes.saturating_sub(CLUSTER_RESERVE)),
            streams: Streams::new(Arc::new(inbound), Arc::new(())),
            identify: identify::Behaviour::new(identify),
            ping: ping::Behaviour::new(ping::Config::new().with_interval(Duration::from_secs(30))),
            relay,
            relaying: relaying.into(),
            dcutr: dcutr::Behaviour::new(own),
        }
    }
}

/// Serves the streams that strangers open.
pub(super) struct Inbound {
    pub(super) bitswap: Bitswap,
    pub(super) autonat: AutoNat,
    pub(super) dht: Option<Arc<dht::Service>>,
}

/// That of the DHT is the last.
static PROTOCOLS: LazyLock<Vec<StreamProtocol>> =
    LazyLock::new(|| [&BITSWAP_PROTOCOLS[..], &[DIAL_BACK], dht::PROTOCOL].concat());

impl InboundStreams for Inbound {
    fn protocols(&self) -> &'static [StreamProtocol] {
        let serves_dht = self.dht.as_ref().is_some_and(|dht| dht.is_open());
        &PROTOCOLS[..PROTOCOLS.len() - usize::from(!serves_dht)]
    }

    fn on_stream(&self, peer: PeerId, protocol: StreamProtocol, stream: BoxedStream) {
        match &self.dht {
            Some(dht) if dht::PROTOCOL.contains(&protocol) => {
                _ = tokio::spawn(dht.clone().serve(peer, stream))
            }
            _ if protocol == DIAL_BACK => self.autonat.on_dial_back(stream),
            _ => self.bitswap.on_stream(peer, stream),
        }
    }
}
