//! The response about discarded blocks, which Go IPFS Cluster does not have (reference/embedded-node.md#unclaimed-blocks).

use crate::PeerText;
use cluster_core::ports::health_api;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The unclaimed blocks that one peer has turned into garbage.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Discarded {
    /// The peer.
    pub peer: PeerText,
    /// Its display name.
    pub peername: String,
    /// The size of the blocks.
    pub bytes: u64,
    /// Why it has discarded none; omitted when empty.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub error: String,
}

impl From<health_api::Discarded> for Discarded {
    fn from(health_api::Discarded { peer, peername, bytes }: health_api::Discarded) -> Self {
        let peer = PeerText::from(&peer);
        match bytes {
            Ok(bytes) => Self { peer, peername, bytes, error: String::new() },
            Err(error) => Self { peer, peername, bytes: 0, error },
        }
    }
}
