//! Tests a Go peer behind a firewall. It learns from our peers that it is unreachable, and uses one of them as a relay.

use crate::go_cluster::{
    plan::{LIMIT, Member, Plan},
    settled::until_settled,
};
use cluster_client::api_types::PinOptions;
use cluster_testkit::{cids::identity_cid, peer::Program};
use std::time::Duration;

/// Timeout for the Go peer to get a relay reservation. It requests one no sooner than 3 minutes after startup, and only
/// after several peers have reported it unreachable.
const RESERVED_LIMIT: Duration = Duration::from_secs(540);

/// The first three octets of public-looking IP addresses. They exist only in the test's network namespaces.
const PUBLIC: [u8; 3] = [5, 5, 5];

#[tokio::test]
#[ignore = "needs go-cluster, root, nft"]
async fn a_go_peer_behind_a_firewall_is_reached_through_ours() {
    let mut cluster = Plan { network: PUBLIC, ..Plan::new(1, 2) }.start().await.unwrap();
    let walled = cluster.of(Program::Go)[0];
    let relay = cluster.of(Program::Ours)[0];
    let far = cluster.of(Program::Ours)[1];
    cluster.machines().unwrap().wall(u8::try_from(walled).unwrap()).unwrap();
    // The firewall leaves existing connections open, so the Go peer takes a while to notice it and reserve a relay
    // slot.
    let through = format!("/p2p/{}/p2p-circuit", cluster.id(relay));
    let reserved = async |peer: &Member| {
        let addresses = peer.client.id().await?.addresses.unwrap_or_default();
        Ok(addresses.iter().any(|address| address.contains(&through)))
    };
    cluster
        .until_views("the Go peer has a place at the relay", RESERVED_LIMIT, reserved, |seen| seen[walled])
        .await
        .unwrap();

    // Now firewall our second peer too, and cut its connection to the Go peer. The two can only reconnect through the
    // relay.
    cluster.machines().unwrap().wall(u8::try_from(far).unwrap()).unwrap();
    cluster.members[far].peer.kill().unwrap();
    cluster.members[far].start_again().unwrap();
    cluster.until_all_see(3).await.unwrap();
    let options = PinOptions::default();
    for (number, peer) in cluster.members.iter().enumerate() {
        peer.pin(&identity_cid(&format!("pin {number}")).unwrap(), &options).await.unwrap();
    }
    cluster.until_equal(LIMIT, |pins| pins.len() == 3).await.unwrap();
    until_settled(&cluster).await.unwrap();
    let graph = cluster.members[relay].rest_text("/health/graph").unwrap();
    let graph: serde_json::Value = serde_json::from_str(&graph).unwrap();
    let walled = cluster.id(walled);
    let far = cluster.id(far);
    let linked = |from: &str, to: &str| {
        graph["cluster_links"][from].as_array().is_some_and(|links| links.iter().any(|link| link == to))
    };
    assert!(linked(walled, far) && linked(far, walled), "{graph:#}");
    cluster.stop_and_compare().unwrap();
}
