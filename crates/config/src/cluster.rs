//! The `cluster` section (reference/configuration.md#cluster).

use crate::{
    address::tcp,
    kind::Kind,
    notation::{
        Addresses, AnyDuration, AnySize, AtLeast, BrowserUrl, HexSecret, MINUTE, OptionalDuration,
        OptionalNumber, PeerAddresses, PositiveDuration, Rate, ReplicationFactor, SECOND,
    },
};
use cluster_core::byte_size::ByteSize;
use cluster_core::{ClusterSecret, Multiaddr, ReplicationFactors};
use multiaddr::Protocol;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use std::{
    net::{Ipv4Addr, Ipv6Addr},
    path::PathBuf,
    time::Duration,
};

/// Settings of the peer itself.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[allow(rustdoc::invalid_html_tags, reason = "the comments are those of the file")]
pub struct ClusterConfig {
    /// This peer's name in listings. Default: the host name.
    #[default(host_name())]
    #[schemars(extend("kind" = Kind::Label))]
    pub peername: String,
    /// Key of the cluster's private network: 64 hexadecimal digits, the same on every peer. Keep it secret.
    /// secret_file = "…" reads it from a file of mode 0600 instead.
    #[serde(with = "HexSecret")]
    pub secret: Option<ClusterSecret>,
    /// File that holds the secret.
    #[schemars(extend("hidden" = true))]
    pub secret_file: Option<PathBuf>,
    /// With Raft: leave the cluster whenever this peer stops. Without effect with the Merkle-CRDT.
    pub leave_on_shutdown: bool,
    /// Addresses on which this peer listens for other peers.
    #[default(all_interfaces(9096))]
    #[serde(with = "Addresses")]
    #[schemars(extend("missing_in_json" = []))]
    pub listen_multiaddress: Vec<Multiaddr>,
    /// If not empty, this peer announces exactly these addresses to the others.
    #[serde(with = "Addresses")]
    pub announce_multiaddress: Vec<Multiaddr>,
    /// Addresses that this peer never announces. Ranges are possible, such as /ip4/10.0.0.0/ipcidr/8.
    #[serde(with = "Addresses")]
    pub no_announce_multiaddress: Vec<Multiaddr>,
    /// Relay traffic between peers that cannot reach each other directly.
    #[default(true)]
    #[schemars(extend("missing_in_json" = false))]
    pub enable_relay_hop: bool,
    /// Ask the router of a home or an office to let other peers connect to this one (by PCP, NAT-PMP or UPnP).
    #[default(true)]
    #[schemars(extend("ours" = true))]
    pub enable_port_mapping: bool,
    /// How long to wait for a connection to another peer.
    #[default(3 * SECOND)]
    #[serde(with = "PositiveDuration")]
    pub dial_peer_timeout: Duration,
    /// How often Go peers of this cluster remove expired pins. Peers of ipfs-cluster-rs do so within seconds. When
    /// it is a Go peer's turn to remove a pin, this peer waits this long and 30 s more, and then removes the pin
    /// itself.
    #[default(5 * MINUTE)]
    #[serde(with = "PositiveDuration")]
    pub state_sync_interval: Duration,
    /// Longest backoff between two attempts at a pin that fails.
    #[default(12 * MINUTE)]
    #[serde(with = "PositiveDuration")]
    pub pin_recover_interval: Duration,
    /// How many peers must hold a pin that sets no factors itself. -1 for both factors: every peer.
    #[default(-1)]
    #[serde(with = "ReplicationFactor")]
    pub replication_factor_min: i32,
    /// How many peers should hold a pin that sets no factors itself. -1 for both factors: every peer.
    #[default(-1)]
    #[serde(with = "ReplicationFactor")]
    pub replication_factor_max: i32,
    /// How often this peer reports that it is alive. The others count it as gone after twice this time without
    /// a report.
    #[default(15 * SECOND)]
    #[serde(with = "PositiveDuration")]
    pub monitor_ping_interval: Duration,
    /// How often to look for new members, to connect the IPFS daemons and to check that members trust this
    /// peer.
    #[default(5 * SECOND)]
    #[serde(with = "PositiveDuration")]
    pub peer_watch_interval: Duration,
    /// Find peers on the local network. 0s turns this off; any other value turns it on.
    #[default(Some(10 * SECOND))]
    #[serde(with = "OptionalDuration")]
    pub mdns_interval: Option<Duration>,
    /// Allocate pins only to trusted peers. Not together with pin_only_on_untrusted_peers.
    pub pin_only_on_trusted_peers: bool,
    /// Allocate pins only to peers that are not trusted. Not together with pin_only_on_trusted_peers.
    pub pin_only_on_untrusted_peers: bool,
    /// Do not replace the copies of a peer that is gone. They are then missing until it returns or is drained.
    pub disable_repinning: bool,
    /// How long a peer must be silent before its copies are replaced. A shorter outage moves nothing.
    #[default(30 * MINUTE)]
    #[serde(with = "AnyDuration")]
    #[schemars(extend("ours" = true))]
    pub repin_grace_period: Duration,
    /// How long unpinning, expiry, releases and garbage collection wait for silent peers, which may have changed the pinset.
    #[default(10 * MINUTE)]
    #[serde(with = "AnyDuration")]
    #[schemars(extend("ours" = true))]
    pub catch_up_timeout: Duration,
    /// How many copies may be in flight in the whole cluster, for healing, drains and rebalancing together.
    #[default(1000)]
    #[serde(with = "AtLeast::<1>")]
    #[schemars(extend("ours" = true))]
    pub repair_max_copies: u32,
    /// How many bytes these copies may have together. A larger pin moves alone.
    #[default(ByteSize::mebibytes(16 * 1024))]
    #[serde(with = "AnySize")]
    #[schemars(extend("ours" = true))]
    pub repair_max_bytes: ByteSize,
    /// How many bytes a second this peer sends to other peers for their pins, such as "5MB". "0B" means no cap. Reads and
    /// uploads that a person waits for are not capped.
    #[default(ByteSize::mebibytes(0))]
    #[serde(with = "Rate")]
    #[schemars(extend("ours" = true))]
    pub max_send_rate: ByteSize,
    /// How many bytes a second this peer fetches from other peers for its pins. "0B" means no cap.
    #[default(ByteSize::mebibytes(0))]
    #[serde(with = "Rate")]
    #[schemars(extend("ours" = true))]
    pub max_receive_rate: ByteSize,
    /// Memory for blocks that were read through this peer from other peers. "0B" switches the cache off.
    #[default(ByteSize::mebibytes(160))]
    #[serde(with = "AnySize")]
    #[schemars(extend("ours" = true))]
    pub content_cache_size: ByteSize,
    /// Folder of the denylists, relative to the folder of this file. What its *.deny files list is not served publicly.
    #[default("denylists")]
    #[schemars(extend("ours" = true))]
    pub denylist_folder: PathBuf,
    /// The URL under which browsers reach a gateway, for the links of the web page. Without it, they lead to the page's
    /// host and the port of this peer's gateway.
    #[serde(with = "BrowserUrl")]
    #[schemars(extend("ours" = true, "hidden" = true))]
    pub gateway_url: Option<String>,
    /// Make this peer a follower: it pins what other peers decide, and never changes the pinset.
    #[schemars(extend("hidden" = true))]
    pub follower_mode: bool,
    /// For a follower: keep only a share of the pinset, of at most this size. "0B" means no limit.
    #[default(ByteSize::mebibytes(0))]
    #[serde(with = "AnySize")]
    #[schemars(extend("ours" = true, "hidden" = true))]
    pub follower_storage_max: ByteSize,
    /// For a follower on a volunteer's machine: the cluster's tokens open none of its APIs, and the host cannot list what else its
    /// Kubo has.
    #[schemars(extend("ours" = true, "hidden" = true))]
    pub follower_volunteer: bool,
    /// File with the addresses of known peers.
    #[default("peerstore")]
    #[schemars(extend("hidden" = true))]
    pub peerstore_file: PathBuf,
    /// Peers to connect to at the start, and again when the connection is lost: addresses that end in
    /// /p2p/<id>, or /dnsaddr/<domain> for all peers that the domain names.
    #[serde(with = "PeerAddresses")]
    pub peer_addresses: Vec<Multiaddr>,
    /// How many connections are kept.
    pub connection_manager: ConnectionManagerConfig,
    /// Bounds of what the network may use.
    pub resource_manager: ResourceManagerConfig,
    /// The gossip's parameters.
    pub pubsub: PubsubConfig,
}

/// Bounds of the number of connections.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ConnectionManagerConfig {
    /// When there are more connections than this, idle ones are closed until low_water are left.
    #[default(400)]
    #[serde(with = "AtLeast::<1>")]
    pub high_water: u32,
    /// How many connections stay when idle ones are closed. If there are fewer, this peer connects to more of the
    /// peers that it knows.
    #[default(100)]
    #[serde(with = "AtLeast::<1>")]
    pub low_water: u32,
    /// A connection younger than this is never closed for being idle.
    #[default(2 * MINUTE)]
    #[serde(with = "AnyDuration")]
    pub grace_period: Duration,
}

/// Bounds of what the network may use.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ResourceManagerConfig {
    /// Limit the memory and the open files that connections may use.
    #[default(true)]
    pub enabled: bool,
    /// Refuse incoming connections while the process uses more memory than this plus its caches (by default
    /// 256 MiB, or 352 MiB without Kubo). 0 means a quarter of the machine's memory.
    #[serde(with = "OptionalNumber")]
    pub memory_limit_bytes: Option<u64>,
    /// How many incoming connections may be open. Each counts as an open file of the process. 0 means half of the
    /// files that the process may open.
    #[serde(with = "OptionalNumber")]
    pub file_descriptors_limit: Option<u64>,
}

/// Parameters of the gossip.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct PubsubConfig {
    /// How long a gossip message is remembered, so that copies of it are ignored.
    #[default(30 * MINUTE)]
    #[serde(with = "PositiveDuration")]
    pub seen_messages_ttl: Duration,
    /// Time between two heartbeats of the gossip protocol.
    #[default(10 * SECOND)]
    #[serde(with = "PositiveDuration")]
    pub heartbeat_interval: Duration,
    /// Number of gossip neighbours, divided by 6: the default 4 aims at 24 neighbours.
    #[default(4)]
    #[serde(with = "AtLeast::<1>")]
    pub d_factor: u32,
    /// For how many heartbeats a message is offered to other peers. At most history_length.
    #[default(2)]
    #[serde(with = "AtLeast::<1>")]
    pub history_gossip: u32,
    /// For how many heartbeats a message is kept, for peers that ask for it.
    #[default(6)]
    #[serde(with = "AtLeast::<1>")]
    pub history_length: u32,
    /// Send this peer's own messages to all connected peers, not only to its gossip neighbours.
    pub flood_publish: bool,
}

impl ClusterConfig {
    /// Returns the replication factors of pins that set none.
    pub fn replication(&self) -> ReplicationFactors {
        ReplicationFactors { min: self.replication_factor_min, max: self.replication_factor_max }
    }
}

/// Returns the multiaddresses for listening on `port` on all interfaces.
fn all_interfaces(port: u16) -> Vec<Multiaddr> {
    let any = Ipv4Addr::UNSPECIFIED;
    vec![
        tcp(any, port),
        Multiaddr::from(any).with(Protocol::Udp(port)).with(Protocol::Quic),
        Multiaddr::from(Ipv6Addr::UNSPECIFIED).with(Protocol::Tcp(port)),
    ]
}

fn host_name() -> String {
    let name = rustix::system::uname().nodename().to_string_lossy().into_owned();
    if name.is_empty() { "localhost".to_owned() } else { name }
}
