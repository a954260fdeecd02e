//! The response of `GET /totals`, which Go IPFS Cluster does not have.

use cluster_core::ports::status_api::Totals as CoreTotals;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Pin counts, in total and by type, status and peer. Zero counts are omitted from the maps.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct Totals {
    /// The total number of pins in the pinset.
    pub pins: u64,
    /// The number of pins of each pin type.
    pub types: BTreeMap<String, u64>,
    /// The number of pins in each status on the responding peer.
    pub statuses: BTreeMap<String, u64>,
    /// The number of pins allocated to each peer. Excludes pins replicated everywhere, which have no allocations.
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
