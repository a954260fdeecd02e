//! Tests mixed clusters with RSA identities, WebSockets, multicast discovery, and more peers than fit in one peer's
//! gossip mesh.

use crate::go_cluster::{
    plan::{LIMIT, Mixed, Plan, ctls},
    settled::until_settled,
    usage::Usage,
};
use cluster_client::api_types::PinOptions;
use cluster_testkit::cids::identity_cid;

#[tokio::test]
#[ignore = "needs go-cluster, root"]
async fn rsa_identities_on_both_sides() {
    let cluster = Plan { rsa: &[0, 1], ..Plan::new(2, 2) }.start().await.unwrap();
    for peer in &cluster.members[..2] {
        assert!(peer.peer.id().starts_with("Qm"), "{} has no RSA identity", peer.name());
    }
    exchange(cluster, 10).await;
}

#[tokio::test]
#[ignore = "needs go-cluster, root"]
async fn websockets_on_both_sides() {
    let cluster = Plan { websocket: &[0, 1], ..Plan::new(2, 2) }.start().await.unwrap();
    for (number, peer) in cluster.members.iter().enumerate() {
        let addresses = peer.client.id().await.unwrap().addresses.unwrap_or_default();
        assert_eq!(
            addresses.iter().all(|a| a.contains("/ws/")),
            number < 2,
            "{}: {addresses:?}",
            peer.name()
        );
    }
    exchange(cluster, 10).await;
}

#[tokio::test]
#[ignore = "needs go-cluster, root"]
async fn found_by_multicast() {
    let cluster = Plan { joins: false, variables: &[("CLUSTER_MDNSINTERVAL", "10s")], ..Plan::new(2, 2) }
        .start()
        .await
        .unwrap();
    exchange(cluster, 10).await;
}

#[tokio::test]
#[ignore = "needs go-cluster, root"]
async fn a_mesh_of_twelve() {
    let cluster = Plan { kubos: 3, ..Plan::new(6, 6) }.start().await.unwrap();
    exchange(cluster, 10).await;
}

/// Adds pins through every peer, then removes half of each peer's pins through the next peer.
async fn exchange(mut cluster: Mixed, each: usize) {
    let count = cluster.members.len();
    let cid = |peer: usize, index: usize| identity_cid(&format!("{index} of {peer}")).unwrap();
    for index in 0..each {
        for (number, peer) in cluster.members.iter().enumerate() {
            let options = PinOptions { name: peer.name().to_owned(), ..PinOptions::default() };
            peer.pin(&cid(number, index), &options).await.unwrap();
        }
    }
    cluster.until_equal(LIMIT, |pins| pins.len() == count * each).await.unwrap();
    for index in 0..each / 2 {
        for (number, peer) in cluster.members.iter().enumerate() {
            peer.unpin(&cid((number + 1) % count, index)).await.unwrap();
        }
    }
    cluster.until_equal(LIMIT, |pins| pins.len() == count * (each - each / 2)).await.unwrap();
    until_settled(&cluster).await.unwrap();
    for peer in &cluster.members {
        println!("{}: {}", peer.name(), Usage::of(peer.peer.pid().unwrap()).unwrap());
        for ctl in &ctls() {
            let text = peer.ctl_with(ctl, &["peers", "ls"]).unwrap();
            let sees = format!("Sees {} other peers", count - 1);
            assert!(
                text.matches(&sees).count() == count && !text.contains("ERROR"),
                "{}: {text}",
                peer.name()
            );
        }
    }
    cluster.stop_and_compare().unwrap();
}
