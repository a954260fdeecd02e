//! The response to `GET /health/crdt`, an endpoint that Go IPFS Cluster does not have.

use crate::{CidText, Reconciling};
use cluster_core::ports::consensus::CrdtHealth as CoreCrdtHealth;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// State of one peer's Merkle-CRDT.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct CrdtHealth {
    /// The CIDs of the DAG's current heads, sorted.
    #[schemars(with = "Vec<String>")]
    pub heads: Vec<CidText>,
    /// The number of blocks on the longest path from a head to the oldest blocks.
    pub height: u64,
    /// The sum of `blocks_merged` and `blocks_missing`.
    pub blocks_known: u64,
    /// Number of blocks that have been merged into this peer's state.
    pub blocks_merged: u64,
    /// Number of blocks that are linked to or were announced, but have not been fetched. Older blocks reachable only
    /// through them are still unknown and not counted.
    pub blocks_missing: u64,
    /// Number of unfinished walks. Each starts at a head and fetches that head's missing ancestors.
    pub open_walks: u64,
    /// Whether the pinset is still incomplete: `open_walks` is nonzero, or `reconciling` is there.
    pub dirty: bool,
    /// Number of live (not tombstoned) CRDT elements. Adding or replacing a pin creates one element.
    pub elements: u64,
    /// Number of tombstones, which mark CRDT elements as removed.
    pub tombstones: u64,
    /// Number of pinset changes that were accepted but not yet batched into a CRDT delta.
    pub pending_operations: u64,
    /// Hexadecimal digest of all elements, and until the first pruning also of the tombstones. Compare it between peers
    /// to see whether they have the same state.
    pub fingerprint: String,
    /// How far the peer is with receiving the pinset, if it is not done.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reconciling: Option<Reconciling>,
}

impl From<&CoreCrdtHealth> for CrdtHealth {
    fn from(health: &CoreCrdtHealth) -> Self {
        Self {
            heads: health.heads.iter().map(CidText::from).collect(),
            height: health.height,
            blocks_known: health.merged + health.missing,
            blocks_merged: health.merged,
            blocks_missing: health.missing,
            open_walks: health.walks,
            dirty: health.is_dirty(),
            reconciling: health.reconciling.map(Reconciling::from),
            elements: health.elements,
            tombstones: health.tombstones,
            pending_operations: health.pending,
            fingerprint: health.fingerprint.iter().map(|byte| format!("{byte:02x}")).collect(),
        }
    }
}
