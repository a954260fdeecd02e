//! The `cluster` section (reference/configuration.md#cluster).

use super::{
    address::{AddressUse, tcp},
    declaration::{group, keys},
    key::{MINUTE, SECOND, key},
    key_type::{KeyType, Wrong, text, wrong},
    key_value::KeyValue,
    kind::Kind,
    walk::{HasKeys, Walk},
};
use cluster_core::{ClusterSecret, Multiaddr, ReplicationFactors};
use multiaddr::Protocol;
use serde_json::Value;
use std::{net::Ipv4Addr, path::PathBuf, time::Duration};

keys! {
    /// Settings of the peer itself.
    pub struct ClusterConfig {
        /// This peer's name in listings. Default: the host name.
        peername: String = key(host_name()).label(),
        /// Key of the cluster's private network: 64 hexadecimal digits, the same on every peer. Keep it secret.
        /// secret_file = "…" reads it from a file of mode 0600 instead.
        secret: Option<ClusterSecret> = key(None),
        /// File that holds the secret.
        secret_file: Option<PathBuf> = key(None).hidden(),
        /// With Raft: leave the cluster whenever this peer stops. Without effect with the Merkle-CRDT.
        leave_on_shutdown: bool = key(false),
        /// Addresses on which this peer listens for other peers.
        listen_multiaddress: Vec<Multiaddr> = key(all_interfaces(9096)).missing_in_json(Vec::new()),
        /// If not empty, this peer announces exactly these addresses to the others.
        announce_multiaddress: Vec<Multiaddr> = key(Vec::new()),
        /// Addresses that this peer never announces. Ranges are possible, such as /ip4/10.0.0.0/ipcidr/8.
        no_announce_multiaddress: Vec<Multiaddr> = key(Vec::new()),
        /// Relay traffic between peers that cannot reach each other directly.
        enable_relay_hop: bool = key(true).missing_in_json(false),
        /// Ask the router of a home or an office to let other peers connect to this one (by PCP, NAT-PMP or UPnP).
        enable_port_mapping: bool = key(true).ours(),
        /// How long to wait for a connection to another peer.
        dial_peer_timeout: Duration = key(3 * SECOND),
        /// How often Go peers of this cluster remove expired pins. Peers of ipfs-cluster-rs do so within seconds. When
        /// it is a Go peer's turn to remove a pin, this peer waits this long and 30 s more, and then removes the pin
        /// itself.
        state_sync_interval: Duration = key(5 * MINUTE),
        /// Longest pause between two attempts at a pin that fails.
        pin_recover_interval: Duration = key(12 * MINUTE),
        /// Replication factors of pins that set none.
        replication: ReplicationFactors = group("replication_factor_", ReplicationFactors::EVERYWHERE),
        /// How often this peer reports that it is alive. The others count it as gone after twice this time without
        /// a report.
        monitor_ping_interval: Duration = key(15 * SECOND),
        /// How often to look for new members, to connect the IPFS daemons and to check that members trust this
        /// peer.
        peer_watch_interval: Duration = key(5 * SECOND),
        /// Find peers on the local network. 0s turns this off; any other value turns it on.
        mdns_interval: Option<Duration> = key(Some(10 * SECOND)),
        /// Which peers get pins.
        pin_only_on: PinOnlyOn = group("pin_only_on_", PinOnlyOn::AllPeers),
        /// Leave the pins of a peer that is gone as they are, instead of reallocating them to other peers.
        disable_repinning: bool = key(true).missing_in_json(false),
        /// Make this peer a follower: it pins what other peers decide, and never changes the pinset.
        follower_mode: bool = key(false).hidden(),
        /// File with the addresses of known peers.
        peerstore_file: PathBuf = key("peerstore".into()).hidden(),
        /// Peers to connect to at the start, and again when the connection is lost: addresses that end in
        /// /p2p/<id>, or /dnsaddr/<domain> for all peers that the domain names.
        peer_addresses: Vec<Multiaddr> = key(Vec::new()).used_as(AddressUse::Peers),
        /// How many connections are kept.
        connection_manager: ConnectionManagerConfig = group("connection_manager.", Default::default()),
        /// Bounds of what the network may use.
        resource_manager: ResourceManagerConfig = group("resource_manager.", Default::default()),
        /// The gossip's parameters.
        pubsub: PubsubConfig = group("pubsub.", Default::default()),
    }
    rules Self::check_listeners;
}

keys! {
    /// Bounds of the number of connections.
    pub struct ConnectionManagerConfig {
        /// When there are more connections than this, idle ones are closed until low_water are left.
        high_water: u32 = key(400),
        /// How many connections stay when idle ones are closed. If there are fewer, this peer connects to more of the
        /// peers that it knows.
        low_water: u32 = key(100),
        /// A connection younger than this is never closed for being idle.
        grace_period: Duration = key(2 * MINUTE).or_zero(),
    }
    rules Self::check_order;
}

keys! {
    /// Bounds of what the network may use.
    pub struct ResourceManagerConfig {
        /// Limit the memory and the open files that connections may use.
        enabled: bool = key(true),
        /// Refuse incoming connections while the process uses more memory than this and the store's memory_budget
        /// together. 0 means a quarter of the machine's memory.
        memory_limit_bytes: Option<u64> = key(None),
        /// How many incoming connections may be open. Each counts as an open file of the process. 0 means half of the
        /// files that the process may open.
        file_descriptors_limit: Option<u64> = key(None),
    }
}

keys! {
    /// Parameters of the gossip.
    pub struct PubsubConfig {
        /// How long a gossip message is remembered, so that copies of it are ignored.
        seen_messages_ttl: Duration = key(30 * MINUTE),
        /// Time between two heartbeats of the gossip protocol.
        heartbeat_interval: Duration = key(10 * SECOND),
        /// Number of gossip neighbours, divided by 6: the default 4 aims at 24 neighbours.
        d_factor: u32 = key(4),
        /// For how many heartbeats a message is offered to other peers. At most history_length.
        history_gossip: u32 = key(2),
        /// For how many heartbeats a message is kept, for peers that ask for it.
        history_length: u32 = key(6),
        /// Send this peer's own messages to all connected peers, not only to its gossip neighbours.
        flood_publish: bool = key(false),
    }
    rules Self::check_order;
}

/// Which peers pins may be allocated to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum PinOnlyOn {
    /// All peers.
    #[default]
    AllPeers,
    /// Trusted peers only.
    TrustedPeers,
    /// Untrusted peers only.
    UntrustedPeers,
}

impl ClusterConfig {
    fn check_listeners(&self, walk: &mut Walk<'_>) {
        if self.listen_multiaddress.is_empty() {
            let expected = "at least one: cluster.listen_multiaddress is undefined";
            walk.reject("listen_multiaddress", "no address", expected);
        }
    }
}

impl ConnectionManagerConfig {
    fn check_order(&self, walk: &mut Walk<'_>) {
        let Self { high_water, low_water, .. } = self;
        if low_water > high_water {
            let found = format!("{low_water} with high_water {high_water}");
            walk.reject("low_water", found, "low_water at or below high_water");
        }
    }
}

impl PubsubConfig {
    fn check_order(&self, walk: &mut Walk<'_>) {
        let Self { history_gossip, history_length, .. } = self;
        if history_gossip > history_length {
            let found = format!("{history_gossip} with history_length {history_length}");
            walk.reject("history_gossip", found, "history_gossip at or below history_length");
        }
    }
}

/// A replication factor of 0 counts as unset (reference/configuration.md#cluster). If both the minimum and the maximum
/// are unset, pins are replicated to every peer.
impl HasKeys for ReplicationFactors {
    fn keys(&mut self, walk: &mut Walk<'_>) {
        let factor = || key(-1).at_least(i32::MIN.into());
        let about =
            "How many peers must hold a pin that sets no factors itself. -1 for both factors: every peer.";
        walk.key("min", about, &mut self.min, factor());
        let about =
            "How many peers should hold a pin that sets no factors itself. -1 for both factors: every peer.";
        walk.key("max", about, &mut self.max, factor());
        *self = self.or(Self::EVERYWHERE);
        if let Err(rule) = self.policy() {
            let found = format!("{} with replication_factor_max {}", self.min, self.max);
            walk.reject("min", found, format!("-1 for both, or 1 ≤ min ≤ max: {rule}"));
        }
    }
}

impl HasKeys for PinOnlyOn {
    fn keys(&mut self, walk: &mut Walk<'_>) {
        let (mut trusted, mut untrusted) = (*self == Self::TrustedPeers, *self == Self::UntrustedPeers);
        let about = "Allocate pins only to trusted peers. Not together with pin_only_on_untrusted_peers.";
        walk.key("trusted_peers", about, &mut trusted, key(false));
        let about =
            "Allocate pins only to peers that are not trusted. Not together with pin_only_on_trusted_peers.";
        walk.key("untrusted_peers", about, &mut untrusted, key(false));
        *self = match (trusted, untrusted) {
            (true, true) => {
                let expected = "at most one of pin_only_on_trusted_peers and pin_only_on_untrusted_peers";
                walk.reject("trusted_peers", "true for both", expected);
                Self::AllPeers
            }
            (true, false) => Self::TrustedPeers,
            (false, true) => Self::UntrustedPeers,
            (false, false) => Self::AllPeers,
        };
    }
}

impl KeyType for Option<ClusterSecret> {
    const KIND: Kind = Kind::Secret;
    type Rule = ();
    const RULE: () = ();

    fn read(value: &Value, (): ()) -> Result<Self, Vec<Wrong>> {
        ClusterSecret::parse_hex(text(value)).map(Some).or_else(|error| {
            wrong(format!("a text that is not a valid secret ({error})"), "64 hexadecimal digits (32 bytes)")
        })
    }

    fn write(&self) -> KeyValue {
        self.as_ref().map(|secret| secret.expose_hex().to_string()).into()
    }
}

/// Returns the multiaddresses for listening on `port` on all interfaces.
fn all_interfaces(port: u16) -> Vec<Multiaddr> {
    let any = Ipv4Addr::UNSPECIFIED;
    vec![tcp(any, port), Multiaddr::from(any).with(Protocol::Udp(port)).with(Protocol::Quic)]
}

fn host_name() -> String {
    let name = rustix::system::uname().nodename().to_string_lossy().into_owned();
    if name.is_empty() { "localhost".to_owned() } else { name }
}
