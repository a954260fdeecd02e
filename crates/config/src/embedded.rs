//! The `ipfs_connector.embedded` section (reference/configuration.md#ipfs_connectorembedded).

use crate::notation::ImportSettings;
use crate::notation::{
    Addresses, AtLeast, GatewayUrls, HOUR, MemorySize, OptionalDuration, PeerAddresses, Rate, SpaceLimit,
};
use crate::notation::{Disks, PositiveDuration};
use cluster_core::Multiaddr;
use cluster_core::byte_size::ByteSize;
use cluster_core::disk::NodeDisk;
use cluster_kubo::GatewayUrl;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use std::collections::BTreeMap;
use std::{path::PathBuf, str::FromStr, time::Duration};

/// What `init` prints for a public node.
pub const ALL_IS_PUBLIC: &str = "this peer joins the public IPFS network: all its content becomes public, and anybody can find and read it";

/// What holds a peer's content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IpfsKind {
    /// A Kubo daemon beside the peer.
    Kubo,
    /// The IPFS node inside the peer.
    Embedded,
}

impl FromStr for IpfsKind {
    type Err = &'static str;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        match name {
            "kubo" => Ok(Self::Kubo),
            "embedded" => Ok(Self::Embedded),
            _ => Err("expected kubo or embedded"),
        }
    }
}

/// Settings of the embedded IPFS node.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct EmbeddedConfig {
    /// Folder of the content, relative to the folder of this file. It may be on another disk.
    #[default("blocks")]
    pub folder: PathBuf,
    /// Folders on several disks for the content, such as "/mnt/a", or "/mnt/b=4TB" with a capacity. The index stays in `folder`,
    /// which then gets new content only if it is listed too.
    #[serde(with = "Disks")]
    pub disks: Vec<NodeDisk>,
    /// A disk has failed if a read takes this long, or a write three times as long.
    #[default(Duration::from_secs(10))]
    #[serde(with = "PositiveDuration")]
    #[schemars(extend("hidden" = true))]
    pub disk_timeout: Duration,
    /// Space that the node may take on all disks, such as "500GB". With "0B", it may fill the disk, except for a reserve.
    #[serde(with = "SpaceLimit")]
    pub storage_max: Option<ByteSize>,
    /// Trustless gateways, such as "https://gateway.example". They are asked, in this order, for blocks of pins
    /// that no peer has.
    #[serde(with = "GatewayUrls")]
    pub gateways: Vec<GatewayUrl>,
    /// Within this time, every stored block is read and checked once. With 0s, a block is checked only when it is
    /// used.
    #[default(Some(30 * 24 * HOUR))]
    #[serde(with = "OptionalDuration")]
    pub verify_interval: Option<Duration>,
    /// Kubo's settings Import.…, which decide the CIDs of what is added through the proxy, such as { CidVersion = "1" }.
    #[serde(with = "ImportSettings")]
    #[schemars(extend("hidden" = true))]
    pub import: BTreeMap<String, String>,
    /// Join the public IPFS network. Everybody can then find and read all content of this peer, and its pins get
    /// content from external nodes.
    pub public: bool,
    /// Addresses of TCP, QUIC and WebSocket on which a public node listens for external nodes.
    #[default(parsed(&PUBLIC_LISTEN))]
    #[serde(with = "Addresses")]
    pub public_listen_multiaddress: Vec<Multiaddr>,
    /// If not empty, exactly these addresses are announced.
    #[serde(with = "Addresses")]
    pub public_announce_multiaddress: Vec<Multiaddr>,
    /// Peers through which a public node joins the DHT.
    #[default(parsed(&PUBLIC_BOOTSTRAP))]
    #[serde(with = "PeerAddresses")]
    pub public_bootstrap: Vec<Multiaddr>,
    /// Serve the DHT, and be a relay, while external nodes can reach this peer directly. Others can then name it in
    /// public_bootstrap.
    pub public_dht_server: bool,
    /// The most that such a server keeps of the records of others. A record has about 70 bytes.
    #[default(ByteSize::mebibytes(1024))]
    #[serde(with = "MemorySize")]
    pub public_dht_storage_max: ByteSize,
    /// Delegated routers, which a public node asks beside the DHT. They learn which CIDs it searches for.
    #[default(parsed(&["https://delegated-ipfs.dev", "https://cid.contact"]))]
    #[serde(with = "GatewayUrls")]
    pub public_routers: Vec<GatewayUrl>,
    /// With more connections to external nodes, the least useful ones are closed.
    #[default(400)]
    #[serde(with = "AtLeast::<32>")]
    pub public_max_connections: usize,
    /// Content that all external nodes together get per second, such as "5MB". "0B" is no limit.
    #[default(ByteSize::mebibytes(0))]
    #[serde(with = "Rate")]
    pub public_upload_max: ByteSize,
}

impl EmbeddedConfig {
    /// The keys of `import`. Kubo's other settings there change no CID.
    pub const IMPORT_KEYS: [&str; 10] = [
        "CidVersion",
        "HashFunction",
        "UnixFSChunker",
        "UnixFSDAGLayout",
        "UnixFSDirectoryMaxLinks",
        "UnixFSFileMaxLinks",
        "UnixFSHAMTDirectoryMaxFanout",
        "UnixFSHAMTDirectorySizeEstimation",
        "UnixFSHAMTDirectorySizeThreshold",
        "UnixFSRawLeaves",
    ];
}

const PUBLIC_LISTEN: [&str; 4] = [
    "/ip4/0.0.0.0/tcp/4001",
    "/ip4/0.0.0.0/udp/4001/quic-v1",
    "/ip6/::/tcp/4001",
    "/ip6/::/udp/4001/quic-v1",
];

/// Some of Kubo's bootstrap peers: all that the domain names, and one that needs no DNS.
const PUBLIC_BOOTSTRAP: [&str; 2] = [
    "/dnsaddr/bootstrap.libp2p.io",
    "/ip4/104.131.131.82/tcp/4001/p2p/QmaCpDMGvV2BGHeYERUEnRQAwe3N8SzbUtfsmvsqQLuvuJ",
];

pub(crate) fn parsed<T: FromStr>(texts: &[&str]) -> Vec<T> {
    texts.iter().filter_map(|text| text.parse().ok()).collect()
}
