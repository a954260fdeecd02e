//! Tests that the Prometheus metrics have correct values, and the names that Go IPFS Cluster dashboards expect.

use cluster_client::{Scope, TrackerStatus, api_types::PinOptions};
use cluster_e2e::metrics::scrape;
use cluster_testkit::{
    peer::{Mock, TestPeer},
    ports::{free_ports, loopback},
    waiting::holds_within,
};
use std::{
    net::TcpListener,
    time::{Duration, Instant},
};

fn port_of(address: &str) -> u16 {
    address.rsplit('/').next().unwrap().parse().unwrap()
}

#[tokio::test]
async fn metrics_have_the_correct_values() {
    let [address] = free_ports::<1>().unwrap().map(loopback);
    let environment =
        [("CLUSTER_METRICS_ENABLESTATS", "true"), ("CLUSTER_METRICS_PROMETHEUSENDPOINT", address.as_str())];
    let one = TestPeer::with_kubo(&environment).unwrap();
    let port = port_of(&address);
    let cids: Vec<_> = (0..3).map(|_| one.add_random(100_000).unwrap()).collect();
    for cid in &cids {
        one.pin(cid, &PinOptions::default()).await.unwrap();
    }
    one.until_all(&cids, TrackerStatus::Pinned).await.unwrap();
    one.unpin(&cids[0]).await.unwrap();
    one.until_tracked(&cids[0], TrackerStatus::Unpinned).await.unwrap();

    let before = scrape(port);
    for (name, value) in [
        ("ipfscluster_pins", 2.0),
        ("ipfscluster_pins_pin_queued", 0.0),
        ("ipfscluster_pins_pinning", 0.0),
        ("ipfscluster_pins_pin_error", 0.0),
        ("ipfscluster_pins_ipfs_pins", 2.0),
        ("ipfscluster_pins_pin_add", 3.0),
        ("ipfscluster_pins_pin_add_errors", 0.0),
        ("ipfscluster_blocks_put", 0.0),
        ("ipfscluster_blocks_put_errors", 0.0),
        ("ipfscluster_blocks_added", 0.0),
        ("ipfscluster_blocks_added_size", 0.0),
        ("ipfscluster_opencensus_io_http_server_request_count_by_method{http_method=\"DELETE\"}", 1.0),
    ] {
        assert_eq!(before.get(name), Some(&value), "{name} of {before:#?}");
    }
    let pinned = one.pinned("recursive").unwrap();
    let is_pinned: Vec<bool> = cids.iter().map(|cid| pinned.contains(&cid.to_string())).collect();
    assert_eq!(is_pinned, [false, true, true]);
    assert!(before["ipfscluster_informer_disk"] > 0.0);
    assert!(before["process_resident_memory_bytes"] > 0.0);
    let of_client = "ipfscluster_opencensus_io_http_client_completed_count{http_client_method=\"POST\",http_client_status=\"200\"}";
    assert!(before[of_client] >= 4.0, "{before:#?}");

    // The response counters are updated later than the request counters, so poll until both have the expected values.
    for _ in 0..7 {
        one.client.status(&cids[1], Scope::Local).await.unwrap();
    }
    assert_eq!(one.rest("GET", "/allocations/nonsense").unwrap().status, 400);
    let deadline = Instant::now() + Duration::from_secs(10);
    loop {
        let after = scrape(port);
        let grown = |name: &str| {
            let name = format!("ipfscluster_opencensus_io_http_server_{name}");
            after.get(&name).copied().unwrap_or(0.0) - before.get(&name).copied().unwrap_or(0.0)
        };
        let counts = [
            grown("request_count"),
            grown("request_count_by_method{http_method=\"GET\"}"),
            grown("response_count_by_status_code{http_status=\"200\"}"),
            grown("response_count_by_status_code{http_status=\"400\"}"),
            grown("latency_count"),
            grown("response_bytes_count"),
            grown("request_bytes_count"),
        ];
        if counts == [8.0, 8.0, 7.0, 1.0, 8.0, 8.0, 8.0] {
            break;
        }
        assert!(Instant::now() < deadline, "{counts:?}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test]
async fn raft_has_metrics_of_its_own() {
    let [address] = free_ports::<1>().unwrap().map(loopback);
    let environment =
        [("CLUSTER_METRICS_ENABLESTATS", "true"), ("CLUSTER_METRICS_PROMETHEUSENDPOINT", address.as_str())];
    let TestPeer { peer, client, .. } =
        &TestPeer::new("raft", Mock, &environment).unwrap().started().unwrap();
    let is_ready = async || client.raft_health().await.is_ok_and(|health| health.ready);
    assert!(holds_within(Duration::from_secs(30), is_ready).await, "{}", peer.log_text());
    let health = client.raft_health().await.unwrap();
    let numbers = scrape(port_of(&address));
    let number = |name: &str| numbers[&format!("ipfscluster_raft_{name}")];
    assert_eq!((number("leader"), number("ready")), (1.0, 1.0));
    assert_eq!(number("lag"), number("committed_index") - number("applied_index"));
    assert_eq!(number("term"), health.term as f64);
    // A new leader may still apply entries of its own.
    let applied = health.applied_index..=client.raft_health().await.unwrap().applied_index;
    assert!(applied.contains(&Some(number("applied_index") as u64)), "{applied:?} {numbers:?}");
    assert!(number("log_entries") >= 1.0 && number("committed_index") >= number("applied_index"));
}

#[tokio::test]
async fn a_peer_starts_without_metrics_if_their_port_is_in_use() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = loopback(taken.local_addr().unwrap().port());
    let environment =
        [("CLUSTER_METRICS_ENABLESTATS", "true"), ("CLUSTER_METRICS_PROMETHEUSENDPOINT", address.as_str())];
    let one = TestPeer::with_mock(&environment).await.unwrap();
    one.client.version().await.unwrap();
    let is_logged = async || one.peer.log_text().contains("cannot serve metrics");
    assert!(holds_within(Duration::from_secs(60), is_logged).await, "{}", one.peer.log_text());
    let log = one.peer.log_text();
    assert!(
        log.contains(
            "cannot serve metrics for Prometheus: check the setting observations.metrics.prometheus_endpoint"
        ) && !log.contains("restapi.http_listen_multiaddress"),
        "{log}"
    );
}
