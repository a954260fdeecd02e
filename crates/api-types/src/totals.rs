//! The response of `GET /totals`, which Go IPFS Cluster does not have.

use cluster_core::ports::browse_api::Totals as CoreTotals;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Pin counts, in total and by type, status and peer. Zero counts are omitted from the maps.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Totals {
    /// All entries of the pinset.
    pub pins: u64,
    /// Entries of each type.
    pub types: BTreeMap<String, u64>,
    /// Pins in each status, on the answering peer.
    pub statuses: BTreeMap<String, u64>,
    /// Pins allocated to each peer. Pins that every peer holds have no allocations and are not counted.
    pub allocations: BTreeMap<String, u64>,
}

impl From<&CoreTotals> for Totals {
    fn from(totals: &CoreTotals) -> Self {
        Self {
            pins: totals.kinds.iter().map(|(_, total)| total).sum(),
            types: totals.kinds.iter().map(|(kind, total)| (kind.name().to_owned(), *total)).collect(),
            statuses: totals
                .statuses
                .iter()
                .map(|(status, total)| (status.name().to_owned(), *total))
                .collect(),
            allocations: totals.peers.iter().map(|(peer, total)| (peer.to_base58(), *total)).collect(),
        }
    }
}
