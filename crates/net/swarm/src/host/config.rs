//! The settings of the host.

use cluster_core::{ClusterSecret, Multiaddr, keyring::Keyring};
use libp2p::{identity::Keypair, multiaddr::Protocol};
use std::{net::Ipv4Addr, path::PathBuf, sync::Arc, time::Duration};

/// Settings of the host, already validated (reference/configuration.md#cluster).
#[derive(Clone)]
pub struct SwarmConfig {
    /// The peer's keypair, from which its peer ID is derived.
    pub keypair: Keypair,
    /// The secrets of the private network. Without any, anybody can join.
    pub keyring: Option<Arc<Keyring>>,
    /// Where to listen. QUIC addresses are ignored with a log line, as in Go.
    pub listen: Vec<Multiaddr>,
    /// When not empty, exactly these addresses are advertised.
    pub announce: Vec<Multiaddr>,
    /// Addresses, or masks such as `/ip4/10.0.0.0/ipcidr/8`, that are never advertised.
    pub no_announce: Vec<Multiaddr>,
    /// Whether to relay for peers that cannot reach each other.
    pub enable_relay_hop: bool,
    /// Thresholds for closing excess connections.
    pub connection_manager: ConnectionManagerConfig,
    /// Limits above which incoming connections are refused. With `None`, memory is unlimited and the connection limit
    /// is derived from the process's open-file limit.
    pub resource_limits: Option<ResourceLimits>,
    /// Gossipsub parameters.
    pub pubsub: PubsubConfig,
    /// Timeout for connecting to one address. The timeout for connecting plus the handshake is one second longer, and
    /// at least ten seconds.
    pub dial_timeout: Duration,
    /// Whether to find peers on the local network by mDNS.
    pub mdns: bool,
    /// Whether to request a port from the router, so that others can connect to this peer.
    pub port_mapping: bool,
    /// Peers that are never evicted from the address book and are dialled first. Each address either ends in
    /// `/p2p/<id>` or is a `/dnsaddr/<domain>` that lists peers.
    pub peer_addresses: Vec<Multiaddr>,
    /// The file that keeps addresses of peers between runs. With `None`, none are kept.
    pub peerstore_file: Option<PathBuf>,
    /// The cluster name, which determines the gossip topic for CRDT heads (internals/wire-protocol.md#topics).
    pub cluster_name: String,
    /// The agent version that this peer sends in identify.
    pub agent_version: String,
    /// Whether this peer is a follower. Followers disable gossipsub peer exchange when pruning their mesh.
    pub follower: bool,
}

impl SwarmConfig {
    /// Returns a test configuration that listens on a free loopback port, with peer discovery disabled.
    pub fn on_loopback(keypair: Keypair, secret: Option<ClusterSecret>) -> Self {
        Self {
            keypair,
            keyring: secret.map(|secret| Arc::new(Keyring::fixed(secret))),
            listen: vec![Multiaddr::from(Ipv4Addr::LOCALHOST).with(Protocol::Tcp(0))],
            announce: Vec::new(),
            no_announce: Vec::new(),
            enable_relay_hop: false,
            connection_manager: ConnectionManagerConfig::default(),
            resource_limits: None,
            pubsub: PubsubConfig::default(),
            dial_timeout: Duration::from_secs(3),
            mdns: false,
            port_mapping: false,
            peer_addresses: Vec::new(),
            peerstore_file: None,
            cluster_name: "test".to_owned(),
            agent_version: "test/1".to_owned(),
            follower: false,
        }
    }
}

/// Thresholds for trimming excess connections.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ConnectionManagerConfig {
    /// Trimming stops once this many connections are left.
    pub low_water: usize,
    /// Trimming starts when there are more connections than this.
    pub high_water: usize,
    /// Connections younger than this are not closed.
    pub grace_period: Duration,
}

impl Default for ConnectionManagerConfig {
    fn default() -> Self {
        Self { low_water: 100, high_water: 400, grace_period: Duration::from_secs(120) }
    }
}

/// Resource limits above which the host refuses incoming connections.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ResourceLimits {
    /// Memory limit for the process in bytes, excluding `store_bytes`; 0 means a quarter of the machine's memory.
    pub memory_bytes: u64,
    /// Memory allowed for the store in bytes, on top of `memory_bytes`.
    pub store_bytes: u64,
    /// Number of file descriptors available to incoming connections (one each); 0 means half the process's open-file
    /// limit.
    pub file_descriptors: u64,
}

/// Parameters of the gossip (internals/wire-protocol.md#gossip).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PubsubConfig {
    /// How long gossipsub remembers a message in order to ignore duplicates.
    pub seen_messages_ttl: Duration,
    /// Time between two heartbeats, in which the gossip maintains its mesh.
    pub heartbeat_interval: Duration,
    /// Scale factor for gossipsub's mesh degree; at least 1.
    pub d_factor: usize,
    /// Number of heartbeats for which a message is advertised in IHAVE gossip.
    pub history_gossip: usize,
    /// Number of heartbeats for which a message stays cached; at least `history_gossip`.
    pub history_length: usize,
    /// Whether this peer publishes to all of a topic's subscribers, rather than only to its mesh peers.
    pub flood_publish: bool,
}

impl Default for PubsubConfig {
    fn default() -> Self {
        Self {
            seen_messages_ttl: Duration::from_secs(30 * 60),
            heartbeat_interval: Duration::from_secs(10),
            d_factor: 4,
            history_gossip: 2,
            history_length: 6,
            flood_publish: false,
        }
    }
}
