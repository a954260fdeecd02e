//! Status of pins (reference/objects.md#status-answers).

use crate::{AddrText, CidText, PeerText, Timestamp, left_out::is_empty};
use cluster_core::{TrackerStatus, pinset::tracker_row::is_complete_surplus};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Status of a pin on one peer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct PinInfoShort {
    /// Display name of the cluster peer.
    #[serde(default)]
    pub peername: String,
    /// Peer ID of its IPFS daemon; omitted when unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ipfs_peer_id: Option<PeerText>,
    /// Addresses of that daemon; omitted when there are none.
    #[serde(default, skip_serializing_if = "is_empty")]
    pub ipfs_peer_addresses: Option<Vec<AddrText>>,
    /// The status of the pin on this peer.
    #[serde(with = "crate::names::tracker_status", default = "crate::names::tracker_status::undefined")]
    #[schemars(schema_with = "crate::schemas::status")]
    pub status: TrackerStatus,
    /// When the pin entered this status.
    #[serde(default)]
    pub timestamp: Timestamp,
    /// The last error; empty when there is none.
    #[serde(default)]
    pub error: String,
    /// How many times the peer has tried to pin or unpin the content.
    #[serde(default)]
    pub attempt_count: u32,
    /// Whether the pin has priority in the pinning queue.
    #[serde(default)]
    pub priority_pin: bool,
    /// If the peer keeps a copy that the pinset no longer asks of it: what that copy waits for. Otherwise omitted.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub surplus: String,
    /// Only with `verbose=true`: the size of the content in bytes, if the peer knows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<u64>,
    /// Only with `verbose=true`: when the peer last read its copy and found it intact.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verified: Option<Timestamp>,
}

impl PinInfoShort {
    /// Returns whether the peer keeps a surplus copy of which it has got all.
    pub fn has_complete_surplus(&self) -> bool {
        is_complete_surplus(&self.surplus)
    }
}

/// Status of a pin on all contacted peers.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct GlobalPinInfo {
    /// The pinned content.
    pub cid: CidText,
    /// Display name of the pin.
    pub name: String,
    /// The peers allocated to the pin.
    pub allocations: Option<Vec<PeerText>>,
    /// Addresses of IPFS nodes that have the content.
    pub origins: Option<Vec<AddrText>>,
    /// When the pin was created.
    pub created: Timestamp,
    /// Arbitrary key-value pairs.
    pub metadata: Option<BTreeMap<String, String>>,
    /// The status on each cluster peer.
    pub peer_map: Option<BTreeMap<PeerText, PinInfoShort>>,
}

impl GlobalPinInfo {
    /// Iterates over the peers, sorted by ID.
    pub fn peers(&self) -> impl Iterator<Item = (&PeerText, &PinInfoShort)> {
        self.peer_map.iter().flatten()
    }
}
