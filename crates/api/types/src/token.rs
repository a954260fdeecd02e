//! Bodies of `POST /token` and `POST /peers`.

use crate::{AddrText, PeerText};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Response of `POST /token`.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct Token {
    /// The bearer token. `Debug` hides it.
    pub token: String,
}

impl Token {
    /// The header of a revocation's response that lists the IDs of the peers that have not confirmed it, with commas.
    pub const UNCONFIRMED_HEADER: &str = "X-Unconfirmed-Peers";
}

impl std::fmt::Debug for Token {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Token([hidden])")
    }
}

/// Body of `POST /peers`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(extend("required" = ["peer_id"]))]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct PeerAddBody {
    /// The peer to add.
    pub peer_id: PeerText,
    /// Its addresses; omitted when there are none, as in Go IPFS Cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub addresses: Option<Vec<AddrText>>,
}
