//! The `ipfs_connector.embedded` section (reference/configuration.md#ipfs_connectorembedded).

use super::{
    byte_size::ByteSize,
    declaration::keys,
    key::{HOUR, key},
    key_type::{KeyType, Wrong, each, text, wrong},
    key_value::KeyValue,
    kind::Kind,
};
use cluster_ipfs::{BadGatewayUrl, GatewayUrl};
use serde_json::Value;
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

keys! {
    /// Settings of the embedded IPFS node.
    pub struct EmbeddedConfig {
        /// Folder of the content, relative to the folder of this file. It may be on another disk.
        folder: PathBuf = key("blocks".into()),
        /// Space that the folder may take, such as "500GB". With "0B", it may fill the disk, except for a reserve.
        storage_max: Option<ByteSize> = key(None),
        /// Trustless gateways, such as "https://gateway.example". They are asked, in this order, for blocks of pins
        /// that no peer has.
        gateways: Vec<GatewayUrl> = key(Vec::new()),
        /// Within this time, every stored block is read and checked once. With 0s, a block is checked only when it is
        /// used.
        verify_interval: Option<Duration> = key(Some(30 * 24 * HOUR)),
    }
}

/// A limit on space; zero means none.
impl KeyType for Option<ByteSize> {
    const KIND: Kind = Kind::Size;
    type Rule = ();
    const RULE: () = ();

    fn read(value: &Value, (): ()) -> Result<Self, Vec<Wrong>> {
        match ByteSize::parse(text(value)).map(ByteSize::bytes) {
            Some(0) => Ok(None),
            _ => ByteSize::read(value, ByteSize::mebibytes(64)).map(Some),
        }
    }

    fn write(&self) -> KeyValue {
        self.unwrap_or(ByteSize::mebibytes(0)).write()
    }
}

impl KeyType for Vec<GatewayUrl> {
    const KIND: Kind = Kind::Texts;
    type Rule = ();
    const RULE: () = ();

    fn read(value: &Value, (): ()) -> Result<Self, Vec<Wrong>> {
        // A refused URL may hold a password.
        each(value, |text| {
            text.parse().or_else(|error: BadGatewayUrl| wrong("another text (not shown)", error.to_string()))
        })
    }

    fn write(&self) -> KeyValue {
        self.iter().map(ToString::to_string).collect::<Vec<_>>().into()
    }
}
