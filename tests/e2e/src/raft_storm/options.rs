//! The options of a `raft-storm` run.

use std::time::Duration;

/// The options of a `raft-storm` run.
#[derive(Debug, Clone)]
pub struct StormOptions {
    /// Number of peers.
    pub peers: usize,
    /// How many times to kill a peer with SIGKILL.
    pub kills: usize,
    /// Number of network partitions to inject.
    pub partitions: usize,
    /// Number of clients that send requests at the same time.
    pub clients: usize,
    /// The value for both `election_timeout` and `heartbeat_timeout` in `consensus.raft`.
    pub election_timeout: Duration,
    /// Seed of all random choices.
    pub seed: u64,
    /// Whether to print each fault when it happens.
    pub is_verbose: bool,
}
