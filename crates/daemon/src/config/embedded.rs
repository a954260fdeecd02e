//! The `ipfs_connector.embedded` section (reference/configuration.md#ipfs_connectorembedded).

use super::{
    byte_size::ByteSize,
    notation::{GatewayUrls, HOUR, OptionalDuration, SpaceLimit},
};
use cluster_ipfs::GatewayUrl;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use std::{path::PathBuf, str::FromStr, time::Duration};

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
    /// Space that the folder may take, such as "500GB". With "0B", it may fill the disk, except for a reserve.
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
}
