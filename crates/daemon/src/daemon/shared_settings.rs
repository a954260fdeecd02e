//! Logs the settings that all peers of a cluster should share, so that an operator can compare them.

use cluster_config::{Config, ConsensusConfig, TrustedPeers};

pub(super) fn log(config: &Config) {
    let replication = config.cluster.replication();
    match &config.consensus {
        ConsensusConfig::Crdt(crdt) => {
            let trusted = match &crdt.trusted_peers {
                TrustedPeers::Everyone => "everyone".to_owned(),
                TrustedPeers::Only(peers) => {
                    let names: Vec<String> = peers.iter().map(ToString::to_string).collect();
                    format!("[{}]", names.join(", "))
                }
            };
            tracing::info!(
                target: "cluster",
                cluster_name = crdt.cluster_name,
                %trusted,
                replication_factor_min = replication.min,
                replication_factor_max = replication.max,
                "starting with these settings, which should be the same on all peers"
            );
        }
        ConsensusConfig::Raft(raft) => tracing::info!(
            target: "cluster",
            consensus = "raft",
            heartbeat_timeout = ?raft.heartbeat_timeout,
            election_timeout = ?raft.election_timeout,
            replication_factor_min = replication.min,
            replication_factor_max = replication.max,
            "starting with these settings, which should be the same on all peers"
        ),
    }
    if config.cluster.leave_on_shutdown && config.consensus.crdt().is_some() {
        tracing::info!(
            target: "config",
            "`leave_on_shutdown` and `--leave` have no effect with crdt consensus: there is no list of \
             members to leave, and the state is kept. To remove a peer for good, run `cluster-ctl peers rm`"
        );
    }
}
