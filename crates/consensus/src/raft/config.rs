//! Settings of this peer's Raft node.

use cluster_core::{PeerId, ReplicationFactors};
use openraft::SnapshotPolicy;
use std::time::Duration;

/// openraft counts a member as up to date if it lacks at most this many entries.
const LAG: u64 = 1000;

/// Settings of this peer's Raft node.
#[derive(Debug, Clone)]
pub struct RaftConfig {
    /// The ID of this peer.
    pub local: PeerId,
    /// Default replication factors for pins submitted to this peer.
    pub replication: ReplicationFactors,
    /// Time between two heartbeats of a leader. Shorter than `election`, and at most a third of `election_max`.
    pub heartbeat: Duration,
    /// Minimum election timeout: how long a voter waits for a heartbeat before starting an election.
    pub election: Duration,
    /// Maximum election timeout. The actual timeout is chosen at random between `election` and this value, so that two
    /// voters rarely start an election at the same time.
    pub election_max: Duration,
    /// Maximum number of log entries in one `AppendEntries` request.
    pub max_append_entries: u64,
    /// How long to wait for a leader when submitting an operation.
    pub leader_wait: Duration,
    /// How long to wait for the result of a submitted operation, including the wait for a leader.
    pub submit_wait: Duration,
    /// How long a strongly consistent read waits until this peer's pinset is up to date.
    pub barrier_wait: Duration,
    /// Number of entries after which openraft takes another snapshot.
    pub snapshot_threshold: u64,
    /// Number of log entries kept after a snapshot, so that briefly offline members can catch up from the log.
    pub trailing_logs: u64,
}

impl RaftConfig {
    /// Returns the settings for openraft.
    ///
    /// # Errors
    /// When the heartbeat and election timeouts are inconsistent.
    pub(super) fn openraft(&self) -> Result<openraft::Config, openraft::ConfigError> {
        let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX / 4);
        openraft::Config {
            cluster_name: "cluster".to_owned(),
            heartbeat_interval: millis(self.heartbeat),
            election_timeout_min: millis(self.election),
            election_timeout_max: millis(self.election_max),
            max_payload_entries: self.max_append_entries,
            replication_lag_threshold: LAG,
            snapshot_policy: SnapshotPolicy::LogsSinceLast(self.snapshot_threshold),
            max_in_snapshot_log_to_keep: self.trailing_logs,
            enable_pre_vote: Some(true),
            // Resend entries that a member acknowledged but later lost. A member that lost its whole store is demoted
            // to learner until it has caught up (`node/entering.rs`).
            allow_log_reversion: Some(true),
            // Otherwise a leader that restarts because its store fails would take the leadership back at once, before
            // any healthy voter stands for election.
            enable_leader_restore: Some(false),
            ..openraft::Config::default()
        }
        .validate()
    }
}
