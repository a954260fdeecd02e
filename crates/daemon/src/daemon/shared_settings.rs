//! The settings that all peers of a cluster should share: logs them, so that an operator can compare them, and follows
//! those that are set for all peers.

use cluster_blockstore::Node;
use cluster_config::{Config, ConsensusConfig, Prepared, TrustedPeers, save_cluster_settings};
use cluster_core::cluster_settings::ClusterSettings;
use cluster_runtime::blocking;
use tokio::sync::watch;

/// Passes each change of the settings for all peers on to the node and to their file.
pub(super) fn follow(
    Prepared { base, config, .. }: &Prepared,
    node: Option<Node>,
    mut settings: watch::Receiver<ClusterSettings>,
) -> impl Future<Output = ()> + use<> {
    let base = base.clone();
    let own_grace_period = config.cluster.repin_grace_period;
    async move {
        loop {
            let current = settings.borrow_and_update().clone();
            let base = base.clone();
            node.iter().for_each(|node| {
                node.set_disk_grace_period(current.grace_period.unwrap_or(own_grace_period))
            });
            if let Ok(Err(error)) = blocking(move || save_cluster_settings(&base, current)).await {
                tracing::warn!(target: "config", %error, "cannot save the settings for all peers; they apply, but `config check` does not show them");
            }
            if settings.changed().await.is_err() {
                return;
            }
            let values = Vec::from_iter(
                settings.borrow().values().iter().map(|(key, value)| format!("{key}={value}")),
            );
            tracing::info!(target: "config", settings = values.join(" "), "the settings for all peers have changed");
        }
    }
}

pub(super) fn log(config: &Config) {
    let replication = config.default_replication();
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
