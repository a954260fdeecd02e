//! A writer whose release is too old.

use cluster_coordination::{PeerQuery, PeerSettings};
use cluster_core::{Metric, metric::UnixNanos};
use cluster_runtime::now;
use cluster_testkit::adding::FakeCluster;
use std::time::Duration;

/// The ping of a peer that lacks most of the capabilities of 0.6.0.
const OLD_PING: &str = r#"{"peer_name":"veteran","report":{"capabilities":["facts","table-sync"]}}"#;

async fn named_for_doctor(cluster: &FakeCluster) -> Option<String> {
    let settings: PeerSettings = PeerQuery::Settings.ask(cluster.ids[0], &*cluster.peer).await.unwrap();
    settings.too_old_writers
}

#[tokio::test(start_paused = true)]
async fn a_writer_that_is_too_old_is_named_in_the_refusal_and_for_doctor() {
    let cluster = FakeCluster::of(2);
    assert_eq!(named_for_doctor(&cluster).await, None, "a Go peer is not too old");

    cluster.metrics.on_metric(Metric {
        name: "ping".to_owned(),
        peer: cluster.ids[1],
        value: OLD_PING.to_owned(),
        expires: UnixNanos::from_millis(now().plus(Duration::from_hours(2))),
        valid: true,
        weight: 0,
        partitionable: false,
        received_at: UnixNanos::default(),
    });
    let tenants = cluster.peer.api.tenants().unwrap();
    let created = tenants.create("acme".parse().unwrap(), Box::new(|_| ())).await;
    let refusal = created.err().unwrap().to_string();
    for text in [refusal, named_for_doctor(&cluster).await.unwrap()] {
        assert!(text.contains("veteran") && text.contains("runs a release before 0.6.0"), "{text}");
    }
}
