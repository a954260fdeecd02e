//! Bodies of `POST /token` and `POST /peers`.

use crate::{AddrText, PeerText};
use serde::{Deserialize, Serialize};

/// Response of `POST /token`.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Token {
    /// The bearer token. `Debug` hides it.
    pub token: String,
}

impl std::fmt::Debug for Token {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Token([hidden])")
    }
}

/// Body of `POST /peers`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PeerAddBody {
    /// The peer to add.
    pub peer_id: PeerText,
    /// Its addresses; omitted when there are none, as in Go IPFS Cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub addresses: Option<Vec<AddrText>>,
}
