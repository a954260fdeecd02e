//! What the peers are doing about a pin that they have not completed (reference/objects.md#activity).

use crate::{GlobalPinInfo, PeerText, ShardSummary, TextCache, Timestamp};
use cluster_core::ports::cluster_api::{self as core, GlobalPinStatus};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The status of a pin, with what only `verbose=true` gives.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct VerbosePinInfo {
    /// The status.
    #[serde(flatten)]
    pub info: GlobalPinInfo,
    /// Only with `verbose=true`: the peers that are fetching the content, or have failed to.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub activity: BTreeMap<PeerText, PinActivity>,
    /// Only for a sharded root. Each peer then has the worst status of its shards, and their size.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shards: Option<ShardSummary>,
}

/// What one peer is doing about a pin.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct PinActivity {
    /// The running attempt.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub progress: Option<FetchProgress>,
    /// Why the last attempt failed, also during the next one.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub last_error: String,
    /// When it failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed_at: Option<Timestamp>,
    /// When the next attempt is due, while the pin waits for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_attempt: Option<Timestamp>,
}

/// How far a running attempt is.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct FetchProgress {
    /// The blocks that are there.
    pub blocks: u64,
    /// Their bytes. Kubo before 0.40 does not report them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes: Option<u64>,
    /// The size that the root states, if it is UnixFS and has arrived.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub total_bytes: Option<u64>,
    /// The rate of the last few seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes_per_second: Option<u64>,
    /// The peer IDs, gateways and networks that have sent blocks lately. Kubo does not name its sources.
    pub sources: Vec<String>,
    /// When the last block came, or else when the attempt began.
    pub last_data: Timestamp,
}

impl VerbosePinInfo {
    /// Converts a status. Reuse `cache` across a list.
    pub fn from_core(status: &GlobalPinStatus, cache: &mut TextCache) -> Self {
        let info = GlobalPinInfo::verbose(status, cache);
        let activity = status.peers.iter().filter_map(|on| Some((&on.peer, on.activity.as_deref()?)));
        let activity = activity.map(|(peer, one)| (cache.peer(peer), activity_of(one))).collect();
        Self {
            info,
            activity,
            shards: status.shards.as_ref().map(|counts| ShardSummary::from_core(counts, cache)),
        }
    }
}

impl From<GlobalPinInfo> for VerbosePinInfo {
    fn from(info: GlobalPinInfo) -> Self {
        Self { info, ..Self::default() }
    }
}

fn activity_of(activity: &core::PinActivity) -> PinActivity {
    PinActivity {
        progress: activity.fetch.as_ref().map(|fetch| FetchProgress {
            blocks: fetch.blocks,
            bytes: fetch.bytes,
            total_bytes: fetch.total,
            bytes_per_second: fetch.rate,
            sources: fetch.sources.clone(),
            last_data: fetch.last_data.into(),
        }),
        last_error: activity.last_error.clone(),
        failed_at: activity.failed_at.map(Timestamp::from),
        next_attempt: activity.next_attempt.map(Timestamp::from),
    }
}
