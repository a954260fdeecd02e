//! Tests rows of the tables in `docs/reference`. Each row that is listed here must have a case in `tests/e2e/conformance`.

mod case;
mod settings;

use case::{Player, Stage, cases};
use cluster_testkit::{
    cids::made_up_cid,
    peer::{TestPeer, port_in},
};
use std::collections::BTreeMap;

/// The endpoints of reference/rest-api.md#endpoints.
const REST_ENDPOINTS: [&str; 24] = [
    "1 GET /id",
    "2 GET /version",
    "3 GET /peers",
    "4 POST /peers",
    "5 DELETE /peers/{peer}",
    "6 POST /add",
    "7 GET /allocations",
    "8 GET /allocations/{hash}",
    "9 GET /pins",
    "10 POST /pins/{hash}/recover",
    "11 POST /pins/recover",
    "12 GET /pins/{hash}",
    "13 POST /pins/{hash}",
    "14 POST /pins/{ipfs|ipns|ipld}/{path…}",
    "15 DELETE /pins/{hash}",
    "16 DELETE /pins/{ipfs|ipns|ipld}/{path…}",
    "17 POST /ipfs/gc",
    "18 GET /health/graph",
    "19 GET /health/alerts",
    "20 GET /health/bandwidth",
    "21 GET /monitor/metrics/{name}",
    "22 GET /monitor/metrics",
    "23 POST /token",
    "24 GET /health",
];

/// The calls of reference/ipfs-proxy.md#calls-that-the-cluster-answers, except `dag/import`: a case file cannot hold
/// binary CAR data, so `ipfs_proxy.rs` tests that call.
const PROXY: [&str; 9] =
    ["pin/add", "pin/rm", "pin/update", "pin/ls", "add", "block/put", "dag/put", "repo/stat", "repo/gc"];

/// The commands of reference/cluster-ctl.md#commands.
const CTL: [&str; 17] = [
    "id",
    "peers ls",
    "peers rm",
    "add",
    "pin add",
    "pin rm",
    "pin update",
    "pin ls",
    "status",
    "recover",
    "version",
    "health graph",
    "health metrics",
    "health alerts",
    "health bandwidth",
    "ipfs gc",
    "commands (hidden)",
];

/// The commands of reference/cluster-service.md#state.
const SERVICE: [&str; 7] = [
    "state crdt info",
    "state crdt dot",
    "state crdt mark-dirty",
    "state crdt mark-clean",
    "state export",
    "state import [file]",
    "state cleanup",
];

/// The flags of reference/cluster-service.md#daemon.
const DAEMON: [&str; 6] = ["--upgrade", "--bootstrap", "--leave", "--stats", "--tracing", "--no-trust"];

/// The keys of reference/configuration.md, except those of the proxy and the Pinning Service API, and those whose
/// effect the steps of a case cannot show, such as the timers of Raft.
const KEYS: [&str; 78] = [
    "cluster.peername",
    "cluster.secret",
    "cluster.leave_on_shutdown",
    "cluster.listen_multiaddress",
    "cluster.announce_multiaddress",
    "cluster.no_announce_multiaddress",
    "cluster.resource_manager.enabled",
    "cluster.pubsub.seen_messages_ttl",
    "cluster.pubsub.heartbeat_interval",
    "cluster.pubsub.d_factor",
    "cluster.pubsub.history_gossip",
    "cluster.pubsub.history_length",
    "cluster.pubsub.flood_publish",
    "cluster.state_sync_interval",
    "cluster.pin_recover_interval",
    "cluster.replication_factor_min",
    "cluster.replication_factor_max",
    "cluster.monitor_ping_interval",
    "cluster.peer_watch_interval",
    "cluster.pin_only_on_trusted_peers",
    "cluster.pin_only_on_untrusted_peers",
    "cluster.follower_mode",
    "cluster.peerstore_file",
    "cluster.peer_addresses",
    "consensus.crdt.cluster_name",
    "consensus.crdt.trusted_peers",
    "consensus.crdt.batching.max_batch_size",
    "consensus.crdt.batching.max_batch_age",
    "consensus.crdt.batching.max_queue_size",
    "consensus.crdt.peerset_metric",
    "consensus.crdt.datastore_namespace",
    "consensus.raft.init_peerset",
    "consensus.raft.commit_retries",
    "consensus.raft.commit_retry_delay",
    "consensus.raft.commit_timeout",
    "consensus.raft.snapshot_interval",
    "consensus.raft.leader_lease_timeout",
    "consensus.raft.data_folder",
    "consensus.raft.datastore_namespace",
    "api.restapi.http_listen_multiaddress",
    "api.restapi.ssl_key_file",
    "api.restapi.read_timeout",
    "api.restapi.read_header_timeout",
    "api.restapi.idle_timeout",
    "api.restapi.basic_auth_credentials",
    "api.restapi.http_log_file",
    "api.restapi.headers",
    "api.restapi.cors_allowed_origins",
    "api.restapi.cors_allowed_methods",
    "api.restapi.cors_allowed_headers",
    "api.restapi.cors_exposed_headers",
    "api.restapi.cors_allow_credentials",
    "api.restapi.cors_max_age",
    "ipfs_connector.ipfshttp.node_multiaddress",
    "ipfs_connector.ipfshttp.connect_swarms_delay",
    "ipfs_connector.ipfshttp.ipfs_request_timeout",
    "ipfs_connector.ipfshttp.pin_timeout",
    "ipfs_connector.ipfshttp.unpin_timeout",
    "ipfs_connector.ipfshttp.repogc_timeout",
    "ipfs_connector.ipfshttp.informer_trigger_interval",
    "ipfs_connector.ipfshttp.unpin_disable",
    "pin_tracker.stateless.max_pin_queue_size",
    "pin_tracker.stateless.concurrent_pins",
    "pin_tracker.stateless.priority_pin_max_age",
    "pin_tracker.stateless.priority_pin_max_retries",
    "monitor.pubsubmon.check_interval",
    "allocator.balanced.allocate_by",
    "informer.disk.metric_ttl",
    "informer.disk.metric_type",
    "informer.tags.metric_ttl",
    "informer.tags.tags",
    "informer.pinqueue.metric_ttl",
    "informer.pinqueue.weight_bucket_size",
    "observations.metrics.enable_stats",
    "observations.metrics.prometheus_endpoint",
    "observations.metrics.reporting_interval",
    "datastore",
    "cluster.disable_repinning",
];

/// The commands of reference/cluster-follow.md that need no cluster. `follow.rs` tests the others.
const FOLLOW: [&str; 5] = ["no arguments", "info", "init", "run", "list"];

#[test]
fn requests_and_commands_of_ctl() {
    let mut one = TestPeer::with_kubo(&[("CLUSTER_PEERNAME", "conforming")]).unwrap();
    let content = one.add_random(200_000).unwrap().to_string();
    let published = ["name", "publish", "--allow-offline", "--quieter", &format!("/ipfs/{content}")];
    let ipns = one.ipfs.ipfs(&published).unwrap().trim().to_owned();
    let names = [
        ("peer", one.peer.id().to_owned()),
        ("name", "conforming".to_owned()),
        ("cid", made_up_cid(1).unwrap().to_string()),
        ("content", content),
        ("ipns", ipns),
        ("proxy", port_in(&one.peer, "CLUSTER_IPFSPROXY_LISTENMULTIADDRESS").unwrap().to_string()),
    ];
    let names = names.map(|(name, value)| (name.to_owned(), value)).into();
    let peer = Some(Player { service: &mut one.peer, mock: None });
    let mut stage = Stage { names, peer, ..Stage::default() };
    let mut cases = cases("rest.toml", &REST_ENDPOINTS);
    cases.extend(case::cases("ctl.toml", &CTL));
    cases.extend(case::cases("proxy.toml", &PROXY));
    // Collect garbage last: it removes content that other cases pin.
    cases.sort_by_key(|case| case.row.contains("gc"));
    cases.iter().for_each(|case| stage.run(case));
}

#[test]
fn commands_on_the_state_of_a_stopped_peer() {
    let mut one = TestPeer::new("crdt", (), &[]).unwrap();
    let names = BTreeMap::from([("cid".to_owned(), made_up_cid(1).unwrap().to_string())]);
    let peer = Some(Player { service: &mut one.peer, mock: None });
    let mut stage = Stage { names, peer, ..Stage::default() };
    cases("service.toml", &SERVICE).iter().for_each(|case| stage.run(case));
}

#[tokio::test(flavor = "multi_thread")]
async fn flags_of_the_daemon() {
    settings::run_all(cases("daemon.toml", &DAEMON)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_of_follow() {
    settings::run_all(cases("follow.toml", &FOLLOW)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn settings() {
    settings::run_all(cases("config.toml", &KEYS)).await;
}
