//! Repositories of the IPFS daemons (reference/objects.md#peers-and-health).

use crate::{CidText, PeerText};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// One block that garbage collection removed or failed to remove.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct IpfsRepoGc {
    /// The removed block; `null` if there is an error.
    pub key: CidText,
    /// Why a block could not be removed; omitted when empty.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub error: String,
}

/// The result of garbage collection on one peer's IPFS daemon.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct RepoGc {
    /// The cluster peer.
    pub peer: PeerText,
    /// Its display name.
    pub peername: String,
    /// One entry per block that was removed or could not be removed.
    pub keys: Option<Vec<IpfsRepoGc>>,
    /// Why garbage collection failed on this peer; omitted when it did not.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub error: String,
}

/// The garbage collection results of all contacted peers.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct GlobalRepoGc {
    /// The result of each cluster peer.
    pub peer_map: Option<BTreeMap<PeerText, RepoGc>>,
}
