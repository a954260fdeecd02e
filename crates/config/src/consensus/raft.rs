//! The `consensus.raft` section (reference/configuration.md#consensusraft).

use crate::notation::{AtLeast, MILLISECOND, MINUTE, PeerIds, PositiveDuration, SECOND};
use cluster_core::PeerId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use std::time::Duration;

/// Settings of Raft. Those without effect are kept too, so that a file of Go IPFS Cluster loses nothing when it is
/// read and written again.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct RaftConfig {
    /// Peer IDs of the first members of a new cluster, besides this peer. Ignored once the cluster exists.
    #[serde(with = "PeerIds")]
    pub init_peerset: Vec<PeerId>,
    /// How long a change waits for a leader before it fails.
    #[default(15 * SECOND)]
    #[serde(with = "PositiveDuration")]
    pub wait_for_leader_timeout: Duration,
    /// How long a change waits for its outcome once there is a leader.
    #[default(10 * SECOND)]
    #[serde(with = "PositiveDuration")]
    pub network_timeout: Duration,
    /// Without effect: a change that no leader accepted is submitted again until wait_for_leader_timeout is over.
    #[default(1)]
    #[serde(with = "AtLeast::<0>")]
    pub commit_retries: u64,
    /// Without effect: the delay before a change is submitted again is fixed.
    #[default(200 * MILLISECOND)]
    #[serde(with = "PositiveDuration")]
    pub commit_retry_delay: Duration,
    /// How many folders of earlier state are kept (store.old.0, store.old.1, …).
    #[default(6)]
    #[serde(with = "AtLeast::<1>")]
    pub backups_rotate: u32,
    /// The leader sends three heartbeats in this time. A peer that hears none starts an election, at the latest
    /// after heartbeat_timeout and election_timeout together.
    #[default(SECOND)]
    #[serde(with = "PositiveDuration")]
    pub heartbeat_timeout: Duration,
    /// Together with heartbeat_timeout, the longest time without a heartbeat before an election starts. Must not
    /// be shorter than heartbeat_timeout.
    #[default(SECOND)]
    #[serde(with = "PositiveDuration")]
    pub election_timeout: Duration,
    /// Without effect: the other members hear of a commit at once.
    #[default(50 * MILLISECOND)]
    #[serde(with = "PositiveDuration")]
    pub commit_timeout: Duration,
    /// How many changes the leader sends in one message, at most 1024.
    #[default(64)]
    #[serde(with = "AtLeast::<1>")]
    pub max_append_entries: u64,
    /// How many log entries are kept although a snapshot includes them. Peers that were away for a short time then
    /// do not need the whole snapshot.
    #[default(10_240)]
    #[serde(with = "AtLeast::<0>")]
    pub trailing_logs: u64,
    /// Without effect: a snapshot is taken as soon as snapshot_threshold is reached.
    #[default(2 * MINUTE)]
    #[serde(with = "PositiveDuration")]
    pub snapshot_interval: Duration,
    /// Number of changes after which a snapshot is taken, so that older log entries can be removed.
    #[default(8192)]
    #[serde(with = "AtLeast::<1>")]
    pub snapshot_threshold: u64,
    /// Without effect: for a read of the latest state, the leader asks the majority each time, and relies on no
    /// lease.
    #[default(500 * MILLISECOND)]
    #[serde(with = "PositiveDuration")]
    pub leader_lease_timeout: Duration,
    /// Without effect: the log and the pinset are in the store.
    #[schemars(extend("hidden" = true))]
    pub data_folder: String,
    /// Without effect: only the store of Go IPFS Cluster puts this prefix before its keys.
    #[default("/r")]
    #[schemars(extend("hidden" = true))]
    pub datastore_namespace: String,
}
