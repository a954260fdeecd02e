//! The libp2p behaviour of the host: its protocols and limits.
#![expect(
    unreachable_code,
    reason = "`derive(NetworkBehaviour)` handles the events of behaviours that have none"
)]

use super::{
    config::{ResourceLimits, SwarmConfig},
    counters::SwarmCounters,
    error::SwarmError,
    gossip::{self, Gossip},
    inbound_gate::InboundGate,
    memory_gate::MemoryGate,
    routing,
    streams::{InboundStreams, Streams},
};
use cluster_transport::MAX_PER_PEER;
use libp2p::{
    allow_block_list::{self, BlockedPeers},
    autonat, connection_limits, dcutr, gossipsub, identify,
    kad::{self, Mode, store::MemoryStore},
    ping,
    swarm::{NetworkBehaviour, behaviour::toggle::Toggle},
};
use std::{sync::Arc, time::Duration};

/// Limit on the incoming connections whose handshake is not finished. Further ones are refused and counted.
const MAX_PENDING_INBOUND: u32 = 256;

/// Limit on the outgoing connections whose handshake is not finished. Further ones are refused and counted.
const MAX_PENDING_OUTBOUND: u32 = 128;

/// Time between two pings on a connection. They only clear away dead connections: `links` notices a silent peer much sooner.
const PING_EVERY: Duration = Duration::from_secs(15);

/// How long the reply to a ping may take. The connection is closed after two timeouts in a row, 35 to 50 s
/// after the other side has vanished.
const PING_LIMIT: Duration = Duration::from_secs(10);

/// All protocols and limits. libp2p asks them in this order whether to accept a connection. The limits come first, so
/// that the protocols do no work for a connection that is refused.
#[derive(NetworkBehaviour)]
pub(super) struct Behaviour {
    gate: InboundGate,
    limits: connection_limits::Behaviour,
    memory: Toggle<MemoryGate>,
    pub(super) blocked: allow_block_list::Behaviour<BlockedPeers>,
    pub(super) streams: Streams,
    pub(super) identify: identify::Behaviour,
    ping: ping::Behaviour,
    pub(super) gossip: Gossip,
    pub(super) lan: kad::Behaviour<MemoryStore>,
    pub(super) wan: kad::Behaviour<MemoryStore>,
    autonat: autonat::Behaviour,
    pub(super) dcutr: dcutr::Behaviour,
}

impl Behaviour {
    pub(super) fn new(
        config: &SwarmConfig,
        topics: &[gossipsub::IdentTopic],
        inbound: Arc<dyn InboundStreams>,
        counters: Arc<SwarmCounters>,
        max_open_files: u64,
    ) -> Result<Self, SwarmError> {
        let own = config.keypair.public().to_peer_id();
        let limits = connection_limits::ConnectionLimits::default()
            .with_max_established_per_peer(Some(MAX_PER_PEER))
            .with_max_pending_incoming(Some(MAX_PENDING_INBOUND))
            .with_max_pending_outgoing(Some(MAX_PENDING_OUTBOUND))
            // Outgoing connections need no limit, because this peer itself decides which ones it makes.
            .with_max_established_incoming(Some(max_connections(
                config.connection_manager.high_water,
                config.resource_limits,
                max_open_files,
            )));
        // Do not send a signed peer record: Go peers reject rust-libp2p's record format.
        let identify = identify::Config::new(String::new(), config.keypair.public())
            .with_agent_version(config.agent_version.clone())
            // Hide the listen addresses, because only the announce settings decide which addresses are advertised.
            // Cache nothing, because the address book keeps the addresses of other peers.
            .with_hide_listen_addrs(true)
            .with_cache_size(0);
        Ok(Self {
            gate: InboundGate::default(),
            limits: connection_limits::Behaviour::new(limits),
            memory: config
                .resource_limits
                .map(|limits| MemoryGate::new(limits.memory_bytes, limits.store_bytes))
                .into(),
            blocked: allow_block_list::Behaviour::default(),
            streams: Streams::new(inbound, counters),
            identify: identify::Behaviour::new(identify),
            ping: ping::Behaviour::new(
                ping::Config::new().with_interval(PING_EVERY).with_timeout(PING_LIMIT),
            ),
            gossip: gossip::build(&config.keypair, &config.pubsub, config.follower, topics)?,
            lan: routing::table(own, routing::LAN_PROTOCOL, Mode::Server),
            wan: routing::table(own, routing::WAN_PROTOCOL, Mode::Client),
            autonat: autonat::Behaviour::new(own, autonat::Config::default()),
            dcutr: dcutr::Behaviour::new(own),
        })
    }
}

/// Returns how many incoming connections to allow: as many as Go does, but no more than the file descriptors permit.
fn max_connections(high_water: usize, limits: Option<ResourceLimits>, max_open_files: u64) -> u32 {
    let wanted = high_water.saturating_mul(2).max(800);
    let descriptors = match limits {
        Some(ResourceLimits { file_descriptors: 0, .. }) | None => max_open_files / 2,
        Some(limits) => limits.file_descriptors,
    };
    u32::try_from(u64::try_from(wanted).unwrap_or(u64::MAX).min(descriptors).max(16)).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_stay_within_the_descriptors() {
        let places = |file_descriptors| {
            max_connections(400, Some(ResourceLimits { file_descriptors, ..ResourceLimits::default() }), 1000)
        };
        assert_eq!([0, 300, 1, u64::MAX].map(places), [500, 300, 16, 800]);
    }
}
