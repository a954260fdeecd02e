//! The `consensus.raft` section (reference/configuration.md#consensusraft).

use crate::config::{
    declaration::keys,
    key::{MILLISECOND, MINUTE, SECOND, key},
    walk::Walk,
};
use cluster_core::{PeerId, go_duration::print};
use std::time::Duration;

/// Minimum `heartbeat_timeout`. Below this, scheduling delays on a busy machine would cause missed heartbeats.
const LEAST_HEARTBEAT: Duration = Duration::from_millis(5);

/// Upper limit of `max_append_entries`.
const MOST_ENTRIES: u64 = 1024;

keys! {
    /// Settings of Raft. Those without effect are kept too, so that a file of Go IPFS Cluster loses nothing when it is
    /// read and written again.
    pub struct RaftConfig {
        /// Peer IDs of the first members of a new cluster, besides this peer. Ignored once the cluster exists.
        init_peerset: Vec<PeerId> = key(Vec::new()),
        /// How long a change waits for a leader before it fails.
        wait_for_leader_timeout: Duration = key(15 * SECOND),
        /// How long a change waits for its outcome once there is a leader.
        network_timeout: Duration = key(10 * SECOND),
        /// Without effect: a change that no leader accepted is submitted again until wait_for_leader_timeout is over.
        commit_retries: u64 = key(1).at_least(0).without_effect(
            "a change that no leader accepted is submitted again until wait_for_leader_timeout is over",
        ),
        /// Without effect: the pause before a change is submitted again is fixed.
        commit_retry_delay: Duration = key(200 * MILLISECOND)
            .without_effect("the pause before a change is submitted again is fixed"),
        /// How many folders of earlier state are kept (store.old.0, store.old.1, …).
        backups_rotate: u32 = key(6),
        /// The leader sends three heartbeats in this time. A peer that hears none starts an election, at the latest
        /// after heartbeat_timeout and election_timeout together.
        heartbeat_timeout: Duration = key(SECOND),
        /// Together with heartbeat_timeout, the longest time without a heartbeat before an election starts. Must not
        /// be shorter than heartbeat_timeout.
        election_timeout: Duration = key(SECOND),
        /// Without effect: the other members hear of a commit at once.
        commit_timeout: Duration = key(50 * MILLISECOND).without_effect("the other members hear of a commit at once"),
        /// How many changes the leader sends in one message, at most 1024.
        max_append_entries: u64 = key(64),
        /// How many log entries are kept although a snapshot includes them. Peers that were away for a short time then
        /// do not need the whole snapshot.
        trailing_logs: u64 = key(10_240).at_least(0),
        /// Without effect: a snapshot is taken as soon as snapshot_threshold is reached.
        snapshot_interval: Duration = key(2 * MINUTE)
            .without_effect("a snapshot is taken as soon as snapshot_threshold is reached"),
        /// Number of changes after which a snapshot is taken, so that older log entries can be removed.
        snapshot_threshold: u64 = key(8192),
        /// Without effect: for a read of the latest state, the leader asks the majority each time, and relies on no
        /// lease.
        leader_lease_timeout: Duration = key(500 * MILLISECOND)
            .without_effect("for the latest state, the leader asks the majority each time and relies on no lease"),
        /// Without effect: the log and the pinset are in the store.
        data_folder: String = key(String::new()).hidden().without_effect("log and pinset are in the store"),
        /// Without effect: only the store of Go IPFS Cluster puts this prefix before its keys.
        datastore_namespace: String = key("/r".to_owned())
            .hidden()
            .without_effect("the store names its keys differently"),
    }
    rules Self::check;
}

impl RaftConfig {
    fn check(&self, walk: &mut Walk<'_>) {
        let Self { heartbeat_timeout, election_timeout, max_append_entries, .. } = self;
        if *heartbeat_timeout < LEAST_HEARTBEAT {
            walk.reject("heartbeat_timeout", print(*heartbeat_timeout), "a duration of at least \"5ms\"");
        }
        if election_timeout < heartbeat_timeout {
            let expected = "a duration that is not below heartbeat_timeout";
            walk.reject("election_timeout", print(*election_timeout), expected);
        }
        if *max_append_entries > MOST_ENTRIES {
            let expected = format!("a whole number from 1 to {MOST_ENTRIES}");
            walk.reject("max_append_entries", max_append_entries.to_string(), expected);
        }
    }
}
