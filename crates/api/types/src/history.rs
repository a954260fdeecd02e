//! The response to `GET /history`, which Go IPFS Cluster does not have (reference/objects.md#other-objects).

use crate::{PeerText, Timestamp};
use cluster_core::ports::history as core;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What the history of the pinset costs one peer, and what holds up its pruning.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct History {
    /// Number of stored blocks.
    pub blocks: u64,
    /// Their sizes, added up.
    pub block_bytes: u64,
    /// Number of blocks of which only the ID is stored.
    pub block_ids: u64,
    /// Number of tombstones.
    pub tombstones: u64,
    /// When the history was last pruned; the zero time if never.
    pub pruned_at: Timestamp,
    /// How far the peer is with receiving the pinset, if it is not done.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reconciling: Option<Reconciling>,
    /// The peers that hold up a pruning.
    pub held_up_by: Vec<HistoryPeer>,
    /// The running peers that have not completed the last pruning.
    pub pruning_on: Vec<HistoryPeer>,
}

/// A peer that a report on the history names.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct HistoryPeer {
    /// Its ID.
    pub peer: PeerText,
    /// Its display name; empty if it has not been heard.
    pub peername: String,
    /// Why it holds up a pruning, and what to do.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub cause: String,
}

/// How far a peer is with receiving the pinset, in rows of the peer that sends it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Reconciling {
    /// The rows that have arrived, or were there already.
    pub done: u64,
    /// All rows.
    pub total: u64,
}

impl From<core::Progress> for Reconciling {
    fn from(core::Progress { done, total }: core::Progress) -> Self {
        Self { done, total }
    }
}

impl From<core::HistoryReport> for History {
    fn from(core::HistoryReport { past, held_up_by, pruning_on }: core::HistoryReport) -> Self {
        let named = |(peer, peername): core::NamedPeer, cause: &str| HistoryPeer {
            peer: PeerText::from(&peer),
            peername,
            cause: cause.to_owned(),
        };
        Self {
            blocks: past.blocks,
            block_bytes: past.block_bytes,
            block_ids: past.block_ids,
            tombstones: past.tombstones,
            pruned_at: past.pruned_at.map(Timestamp::from).unwrap_or_default(),
            reconciling: past.reconciling.map(Reconciling::from),
            held_up_by: held_up_by
                .into_iter()
                .map(|(peer, cause)| named(peer, cause.explanation()))
                .collect(),
            pruning_on: pruning_on.into_iter().map(|peer| named(peer, "")).collect(),
        }
    }
}
