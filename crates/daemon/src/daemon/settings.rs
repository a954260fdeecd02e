//! Converts the configuration into each component's settings. The HTTP servers' settings are in the `listen` module.

use cluster_admin::content::INDEX_MEMORY;
use cluster_config::{Config, ConsensusConfig, CrdtConfig, Prepared, RaftConfig};
use cluster_consensus::crdt::{Batching, EngineConfig};
use cluster_coordination::{
    DiskInformer, InformersConfig, OperatorConfig, PeerConfig, PeerSettings, PinqueueInformer, PlaceOn,
    SyncConfig, TagsInformer,
};
use cluster_core::{Backoff, keyring::Keyring, planner::PlannerConfig, tracker::TrackerConfig};
use cluster_net::{ConnectionManagerConfig, PubsubConfig, ResourceLimits, SwarmConfig};
use std::{sync::Arc, time::Duration};

/// Number of heartbeats that a Raft leader sends per `heartbeat_timeout`. Kept low, so that even a member on another
/// continent can reply before the next heartbeat.
const HEARTBEATS: u32 = 3;

/// Initial back-off before retrying a failed pin.
const FIRST_RETRY: Duration = Duration::from_secs(5);

/// Returns the memory of all caches. They fill over time and stay full, so limits on memory must allow for them.
pub(super) fn cache_bytes(config: &Config) -> u64 {
    let index = if config.embedded.is_some() { INDEX_MEMORY } else { 0 };
    config.datastore.memory_budget.bytes() + config.cluster.content_cache_size.bytes() + index
}

pub(super) fn engine(crdt: &CrdtConfig, is_follower: bool) -> EngineConfig {
    EngineConfig {
        rebroadcast_interval: crdt.rebroadcast_interval,
        repair_interval: crdt.repair_interval,
        batching: Batching::new(crdt.batching.max_batch_size, crdt.batching.max_batch_age),
        ..EngineConfig::of_role(is_follower)
    }
}

pub(super) fn raft(prepared: &Prepared, raft: &RaftConfig) -> cluster_consensus::raft::RaftConfig {
    cluster_consensus::raft::RaftConfig {
        local: prepared.identity.id(),
        replication: prepared.config.cluster.replication(),
        heartbeat: raft.heartbeat_timeout / HEARTBEATS,
        // Before starting an election, a peer waits for the leader's lease to expire (`election_max`), and then for a
        // random time between `election` and `election_max`. Halve both values, so that the total is at most
        // `heartbeat_timeout + election_timeout`.
        election: raft.heartbeat_timeout / 2,
        election_max: (raft.heartbeat_timeout + raft.election_timeout) / 2,
        max_append_entries: raft.max_append_entries,
        leader_wait: raft.wait_for_leader_timeout,
        submit_wait: raft.wait_for_leader_timeout + raft.network_timeout,
        barrier_wait: raft.network_timeout,
        snapshot_threshold: raft.snapshot_threshold,
        trailing_logs: raft.trailing_logs,
    }
}

pub(super) fn tracker(config: &Config) -> TrackerConfig {
    let max = config.cluster.pin_recover_interval;
    let at_once = config.tracker.concurrent_pins;
    let (more_small_pins, pins_of_one_owner, more_small_pins_of_one_owner) = match config.embedded {
        // The node takes all that the tracker starts.
        Some(_) => (200, at_once, 200),
        // Half of what Kubo fetches at once, and never all of it.
        None => (0, at_once / 2, at_once / 3),
    };
    // Anybody may unpin in Kubo. Nothing else writes to the node, and that reports its losses by itself.
    let checks_per_second =
        if config.embedded.is_some() { 1 } else { TrackerConfig::default().checks_per_second };
    TrackerConfig {
        checks_per_second,
        // Double the configured value, because the tracker's limit also covers requests that only check whether the
        // IPFS daemon already has a pin.
        concurrent_pins: at_once.saturating_mul(2),
        more_small_pins,
        pins_of_one_owner: pins_of_one_owner.max(1),
        more_small_pins_of_one_owner,
        backoff: Backoff { first: FIRST_RETRY.min(max), max },
        ..TrackerConfig::default()
    }
}

pub(super) fn peer(
    prepared: &Prepared,
    keyring: Option<Arc<Keyring>>,
    scratch: std::path::PathBuf,
    joins: bool,
) -> PeerConfig {
    let cluster = &prepared.config.cluster;
    PeerConfig {
        id: prepared.identity.id(),
        peername: cluster.peername.clone(),
        version: cluster_core::go_cluster_version!(),
        follower: cluster.follower_mode,
        storage_limit: prepared.config.follower_limit(),
        replication: cluster.replication(),
        planner: PlannerConfig {
            local: prepared.identity.id(),
            heals: !cluster.disable_repinning,
            grace_period: cluster.repin_grace_period,
            // They act on an alert, which comes up to one interval after the ping has expired.
            turn_of_others: 4 * prepared.config.monitor.check_interval,
            ping_lifetime: 2 * cluster.monitor_ping_interval,
            max_copies: cluster.repair_max_copies.into(),
            max_bytes: cluster.repair_max_bytes.bytes(),
        },
        allocate_by: prepared.config.allocator.allocate_by.clone(),
        place_on: match (cluster.pin_only_on_trusted_peers, cluster.pin_only_on_untrusted_peers) {
            (true, _) => PlaceOn::Trusted,
            (_, true) => PlaceOn::Untrusted,
            _ => PlaceOn::All,
        },
        ping_interval: cluster.monitor_ping_interval,
        tombstone_age: cluster.catch_up_timeout,
        sync: SyncConfig {
            patience: cluster.catch_up_timeout,
            batches: prepared.config.consensus.crdt().is_some_and(|crdt| crdt.batching.is_on()),
            announce_interval: prepared
                .config
                .consensus
                .crdt()
                .map_or(Duration::ZERO, |crdt| crdt.rebroadcast_interval),
            joins,
        },
        scratch,
        operator: OperatorConfig {
            keyring,
            is_volunteer: cluster.follower_mode && cluster.follower_volunteer,
            settings: shared(&prepared.config),
            audit_folder: prepared.base.join("audit"),
            gateway: prepared
                .config
                .gateway
                .as_ref()
                .and_then(|gateway| gateway.listen_multiaddress.first().cloned()),
            gateway_url: prepared.config.gateway_url(),
            api_urls: ["restapi", "pinsvcapi", "ipfsproxy"]
                .into_iter()
                .filter_map(|api| Some((api.to_owned(), prepared.config.api_url(api)?)))
                .collect(),
            has_console: prepared.config.has_https("restapi"),
            users: prepared
                .config
                .users()
                .map(|users| cluster_core::naming::Secret(users.as_bytes().to_vec())),
        },
    }
}

/// Returns the settings that a peer tells others.
pub(crate) fn shared(config: &Config) -> PeerSettings {
    let factors = config.default_replication();
    PeerSettings {
        peername: config.cluster.peername.clone(),
        follower: config.cluster.follower_mode,
        cluster_name: config.consensus.crdt().map(|crdt| crdt.cluster_name.clone()),
        replication: (factors.min, factors.max),
        allocate_by: config.allocator.allocate_by.clone(),
        protected_apis: config.apis_with_password(true),
        open_apis: config.apis_with_password(false),
        acme: config
            .https
            .as_ref()
            .filter(|https| https.ssl_cert_file.is_none() && !https.redirect_listen_multiaddress.is_empty())
            .and_then(|https| {
                let domain = config.public_host().filter(|host| host.parse::<std::net::IpAddr>().is_err())?;
                Some((domain.to_owned(), https.acme_directory.clone()))
            }),
        gateway_url: config.gateway_url(),
        refuses_to_relay: !config.cluster.enable_relay_hop,
        ..PeerSettings::default()
    }
}

pub(super) fn informers(config: &Config) -> InformersConfig {
    let informers = &config.informers;
    InformersConfig {
        peername: config.cluster.peername.clone(),
        ping_interval: config.cluster.monitor_ping_interval,
        disk: informers
            .disk
            .as_ref()
            .map(|disk| DiskInformer { metric_ttl: disk.metric_ttl, metric: disk.metric_type }),
        tags: informers
            .tags
            .as_ref()
            .map(|tags| TagsInformer { metric_ttl: tags.metric_ttl, tags: tags.tags.clone() }),
        pinqueue: informers.pinqueue.as_ref().map(|queue| PinqueueInformer {
            metric_ttl: queue.metric_ttl,
            weight_bucket_size: queue.weight_bucket_size,
        }),
    }
}

/// What the libp2p hosts call themselves.
pub(super) const AGENT: &str = cluster_runtime::USER_AGENT;

pub(super) fn swarm(prepared: &Prepared, keyring: Option<Arc<Keyring>>) -> SwarmConfig {
    let cluster = &prepared.config.cluster;
    let limits = &cluster.resource_manager;
    SwarmConfig {
        keypair: prepared.identity.keypair().clone(),
        keyring,
        listen: cluster.listen_multiaddress.clone(),
        announce: cluster.announce_multiaddress.clone(),
        no_announce: cluster.no_announce_multiaddress.clone(),
        enable_relay_hop: cluster.enable_relay_hop,
        connection_manager: ConnectionManagerConfig {
            low_water: cluster.connection_manager.low_water as usize,
            high_water: cluster.connection_manager.high_water as usize,
            grace_period: cluster.connection_manager.grace_period,
        },
        resource_limits: limits.enabled.then(|| ResourceLimits {
            memory_bytes: limits.memory_limit_bytes.unwrap_or(0),
            store_bytes: cache_bytes(&prepared.config),
            file_descriptors: limits.file_descriptors_limit.unwrap_or(0),
        }),
        pubsub: PubsubConfig {
            seen_messages_ttl: cluster.pubsub.seen_messages_ttl,
            heartbeat_interval: cluster.pubsub.heartbeat_interval,
            d_factor: cluster.pubsub.d_factor as usize,
            history_gossip: cluster.pubsub.history_gossip as usize,
            history_length: cluster.pubsub.history_length as usize,
            flood_publish: cluster.pubsub.flood_publish,
        },
        dial_timeout: cluster.dial_peer_timeout,
        mdns: cluster.mdns_interval.is_some(),
        port_mapping: cluster.enable_port_mapping,
        peer_addresses: cluster.peer_addresses.clone(),
        peerstore_file: Some(prepared.base.join(&cluster.peerstore_file)),
        cluster_name: match &prepared.config.consensus {
            ConsensusConfig::Crdt(crdt) => crdt.cluster_name.clone(),
            // Raft clusters have no name. Use a placeholder, so that a Raft peer that meets a Merkle-CRDT peer triggers
            // the warning about mismatched cluster names.
            ConsensusConfig::Raft(_) => "(raft)".to_owned(),
        },
        agent_version: AGENT.to_owned(),
        follower: cluster.follower_mode,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_config::{ConfigFormat, Environment, ExecutionLock, Identity};
    use std::path::Path;

    const CONFIGURED: &str = r#"
        [cluster]
        enable_relay_hop = false
        enable_port_mapping = false
        dial_peer_timeout = "7s"
        mdns_interval = "0s"
        [cluster.connection_manager]
        high_water = 70
        low_water = 40
        grace_period = "8s"
        [cluster.resource_manager]
        enabled = true
        memory_limit_bytes = 123456789
        file_descriptors_limit = 321
        [consensus.crdt]
        trusted_peers = ["*"]
        rebroadcast_interval = "9s"
        repair_interval = "11s"
    "#;

    /// Builds a `Prepared` from the configuration `text`. Dropping the returned `TempDir` deletes its base folder.
    fn prepared(text: &str) -> (Prepared, tempfile::TempDir) {
        let folder = tempfile::tempdir().unwrap();
        let file = Path::new("/nowhere/service.toml");
        let (config, _) = Config::from_text(text, file, ConfigFormat::Toml, &Environment::default()).unwrap();
        let prepared = Prepared {
            base: folder.path().to_owned(),
            config,
            identity: Identity::generate().unwrap(),
            lock: ExecutionLock::acquire(folder.path()).unwrap(),
        };
        (prepared, folder)
    }

    #[test]
    fn raft_gets_what_is_configured() {
        let (prepared, _folder) = prepared(
            r#"
            [cluster]
            replication_factor_min = 2
            replication_factor_max = 3
            [consensus.raft]
            heartbeat_timeout = "600ms"
            election_timeout = "900ms"
            wait_for_leader_timeout = "4s"
            network_timeout = "5s"
            max_append_entries = 33
            trailing_logs = 44
            snapshot_threshold = 55
            "#,
        );
        let config = raft(&prepared, prepared.config.consensus.raft().unwrap());
        let millis = Duration::from_millis;
        assert_eq!(config.local, prepared.identity.id());
        assert_eq!((config.replication.min, config.replication.max), (2, 3));
        assert_eq!(
            (config.heartbeat, config.election, config.election_max),
            (millis(200), millis(300), millis(750))
        );
        assert_eq!(
            (config.leader_wait, config.submit_wait, config.barrier_wait),
            (millis(4000), millis(9000), millis(5000))
        );
        assert_eq!(
            (config.max_append_entries, config.trailing_logs, config.snapshot_threshold),
            (33, 44, 55)
        );
    }

    #[test]
    fn the_memory_limit_allows_for_the_index_of_an_embedded_node() {
        let mebibytes =
            |text: &str| swarm(&prepared(text).0, None).resource_limits.unwrap().store_bytes >> 20;
        assert_eq!(mebibytes(CONFIGURED), 96 + 160);
        assert_eq!(mebibytes(&format!("{CONFIGURED}[ipfs_connector.embedded]")), 96 + 160 + 96);
    }

    #[test]
    fn parts_get_what_is_configured() {
        let (prepared, _folder) = prepared(CONFIGURED);
        let config = swarm(&prepared, None);
        assert!(!config.enable_relay_hop && !config.mdns && !config.port_mapping);
        assert_eq!(config.dial_timeout, Duration::from_secs(7));
        let high_water = 70;
        let low_water = 40;
        let grace_period = Duration::from_secs(8);
        assert_eq!(
            config.connection_manager,
            ConnectionManagerConfig { low_water, high_water, grace_period }
        );
        let limits = config.resource_limits.unwrap();
        assert_eq!((limits.memory_bytes, limits.file_descriptors), (123_456_789, 321));
        let config = engine(prepared.config.consensus.crdt().unwrap(), false);
        assert_eq!(config.rebroadcast_interval, Duration::from_secs(9));
        assert_eq!(config.repair_interval, Some(Duration::from_secs(11)));
    }
}
