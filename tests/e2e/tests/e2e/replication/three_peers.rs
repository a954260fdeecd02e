//! Clusters of up to three real peers with real IPFS nodes: replication, allocations, and what operators see.

use cluster_client::{Scope, TrackerStatus, api_types::PinOptions};
use cluster_testkit::{
    cluster::{Cluster, statuses},
    content::random_bytes,
    peer::{Holder, Network, TestPeer},
    programs::Programs,
    two_sides::TwoSides,
};
use std::collections::BTreeSet;

const PINNED: [TrackerStatus; 3] = [TrackerStatus::Pinned; 3];
const UNPINNED: [TrackerStatus; 3] = [TrackerStatus::Unpinned; 3];

#[tokio::test]
async fn pins_and_unpins_reach_all_peers_beside_kubos() {
    pins_and_unpins_reach_all_peers("crdt", [Holder::Kubo; 3], Network::Loopback).await;
}

#[tokio::test]
async fn pins_and_unpins_reach_all_peers_with_raft_and_embedded_nodes() {
    pins_and_unpins_reach_all_peers("raft", [Holder::Node; 3], Network::Loopback).await;
}

#[tokio::test]
#[ignore = "needs root, kubo-0.40"]
async fn pins_and_unpins_reach_all_peers_on_three_machines() {
    let holders = [Holder::Node, Holder::Kubo0_40, Holder::Node];
    pins_and_unpins_reach_all_peers("crdt", holders, TwoSides::build(3, 0).unwrap().into()).await;
}

async fn pins_and_unpins_reach_all_peers(consensus: &'static str, holders: [Holder; 3], network: Network) {
    let cluster = Cluster::new(&[]).unwrap().consensus(consensus).network(network);
    let cluster = cluster.with_members(holders).unwrap();
    cluster.until_all_see(3).await.unwrap();
    let file = cluster.members[0].path("file");
    let content = random_bytes(1, 2 << 20);
    std::fs::write(&file, &content).unwrap();
    let text = cluster.members[0].add(&file, &["--no-pin"]).unwrap();
    let cid = text.parse().unwrap();
    let in_kubo =
        |member: &TestPeer| Some(member.ipfs.kubo.as_ref()?.pins("recursive").unwrap().contains(&text));
    let named = PinOptions { name: "everywhere".into(), ..PinOptions::default() };
    cluster.pin(1, &cid, &named).await.unwrap();
    cluster.until_statuses(&cid, &PINNED).await.unwrap();
    for member in &cluster.members {
        assert!(in_kubo(member) != Some(false) && member.stored(&text).unwrap() == content);
        assert_eq!(member.client.allocation(&cid).await.unwrap().options.name, "everywhere");
    }
    let shown = cluster.members[2].ctl(&["status", &text]).unwrap();
    assert_eq!(shown.matches(": PINNED | ").count(), 3, "{shown}");
    assert!(["peer-0", "peer-1", "peer-2"].iter().all(|name| shown.contains(name)), "{shown}");

    cluster.members[2].unpin(&cid).await.unwrap();
    cluster.until_statuses(&cid, &UNPINNED).await.unwrap();
    for member in &cluster.members {
        assert_ne!(in_kubo(member), Some(true));
        assert_eq!(member.client.allocation(&cid).await.unwrap_err().code(), 404);
    }
}

#[tokio::test]
async fn a_pin_with_two_allocations_moves_when_a_peer_is_forgotten() {
    let mut cluster =
        Cluster::with_kubos(3, &[("CLUSTER_TAGS_METRICTTL", "4s"), ("CLUSTER_DISK_METRICTTL", "4s")])
            .await
            .unwrap();
    cluster.until_all_can_allocate().await.unwrap();
    let cid = cluster.members[0].add_random(1 << 20).unwrap();
    let twice = PinOptions { replication_factor_min: 2, replication_factor_max: 2, ..PinOptions::default() };
    let pin = cluster.pin(0, &cid, &twice).await.unwrap();
    let allocated: BTreeSet<String> = pin.allocations.unwrap().iter().map(ToString::to_string).collect();
    assert_eq!(allocated.len(), 2);
    let expected: Vec<TrackerStatus> = cluster
        .members
        .iter()
        .map(|m| if allocated.contains(m.peer.id()) { TrackerStatus::Pinned } else { TrackerStatus::Remote })
        .collect();
    cluster.until_statuses(&cid, &expected).await.unwrap();
    for (member, status) in cluster.members.iter().zip(&expected) {
        let holds = member.ipfs.pins("recursive").unwrap().contains(&cid.to_string());
        assert_eq!(holds, *status == TrackerStatus::Pinned);
    }

    // Permanently remove one of the two peers that hold the pin. The third peer must take over.
    let lost = expected.iter().rposition(|status| *status == TrackerStatus::Pinned).unwrap();
    let id = cluster.members[lost].peer.id().to_owned();
    let other = (lost + 1) % 3;
    let refused = cluster.members[other].ctl(&["peers", "rm", &id]).unwrap_err().to_string();
    assert!(refused.contains("crdt consensus component cannot remove peers"), "{refused}");
    cluster.members[other].ctl(&["peers", "rm", "--forget", &id]).unwrap();
    // `--forget` only affects the peer that receives the request, so run it on the other remaining peer too.
    cluster.members[(lost + 2) % 3].ctl(&["peers", "rm", "--forget", &id]).unwrap();
    cluster.members[lost].peer.stop().unwrap();
    cluster
        .converge("the other two peers have the pin", async |member| {
            let seen = cluster.statuses(member, &cid).await?;
            let pinned = seen.iter().filter(|s| **s == Some(TrackerStatus::Pinned)).count();
            Ok((pinned == 2 && seen[lost].is_none(), format!("{seen:?}")))
        })
        .await
        .unwrap();

    // The other peers refuse a peer removed with `--forget`, even after they restart, until it is added again.
    cluster.members[other].peer.stop().unwrap();
    cluster.members[other].start_again().unwrap();
    cluster.members[lost].start_again().unwrap();
    cluster
        .converge("the other two peers see only each other", async |member| {
            let seen = member.client.id().await?.cluster_peers.unwrap_or_default().len();
            let expected = if member.peer.id() == id { 1 } else { 2 };
            Ok((seen == expected, format!("sees {seen}")))
        })
        .await
        .unwrap();
    let address = cluster.members[lost].peer.swarm_address().to_owned();
    for number in (0..3).filter(|number| *number != lost) {
        cluster.members[number].ctl(&["peers", "add", &address]).unwrap();
    }
    cluster.until_all_see(3).await.unwrap();
}

#[tokio::test]
async fn ctl_shows_the_state_of_the_whole_cluster() {
    let cluster = Cluster::with_kubos(3, &[("CLUSTER_MONITORPINGINTERVAL", "1s")]).await.unwrap();
    let cid = cluster.members[1].add_random(1 << 20).unwrap();
    cluster.pin(0, &cid, &PinOptions::default()).await.unwrap();
    cluster.until_statuses(&cid, &PINNED).await.unwrap();

    let peers = cluster.members[0].ctl(&["peers", "ls"]).unwrap();
    assert_eq!(peers.matches("Sees 2 other peers").count(), 3, "{peers}");
    assert!(!peers.contains("ERROR"), "{peers}");
    let graph = cluster.members[0].client.graph().await.unwrap();
    let links = graph.cluster_links.unwrap();
    assert!(
        links.len() == 3 && links.values().all(|l| l.as_ref().is_some_and(|l| l.len() == 2)),
        "{links:?}"
    );
    assert_eq!(graph.cluster_to_ipfs.unwrap().len(), 3);
    let ipfs_links = graph.ipfs_links.unwrap();
    // Kubo lists a peer twice if both have dialled at the same moment.
    let is_linked_to_two = |links: &Option<Vec<_>>| BTreeSet::from_iter(links.iter().flatten()).len() == 2;
    assert!(ipfs_links.values().all(is_linked_to_two), "{ipfs_links:?}");
    assert!(cluster.members[0].ctl(&["health", "graph"]).unwrap().starts_with("digraph cluster {"));
    let names = cluster.members[1].client.metric_names().await.unwrap();
    for name in ["freespace", "ping", "pinqueue", "tag:group"] {
        assert!(names.iter().any(|n| n == name), "{names:?}");
    }
    let all = statuses(&cluster.members[2].client, "pinned").await.unwrap();
    assert_eq!(all.len(), 1);
    assert_eq!(all[0].peer_map.as_ref().unwrap().len(), 3);
    assert!(statuses(&cluster.members[2].client, "remote,error").await.unwrap().is_empty());

    // `recover` restores a pin that was removed directly from the IPFS daemon.
    cluster.members[2].ipfs.ipfs(&["pin", "rm", &cid.to_string()]).unwrap();
    cluster.members[0].ctl(&["recover", &cid.to_string()]).unwrap();
    cluster.until_statuses(&cid, &PINNED).await.unwrap();

    let health = |number: usize| {
        cluster.members[number].ctl_with(&Programs::build().unwrap().ctl, &["health", "crdt"]).unwrap()
    };
    assert_eq!(health(0), health(1));
    assert_eq!(health(1), health(2));
    let shown = health(0);
    assert!(shown.starts_with("Heads: 1 | Height: 1 | Dirty: false\n  - bafy"), "{shown}");
    assert!(shown.contains("Blocks: 1 known, 1 merged, 0 missing | Open walks: 0\n"), "{shown}");

    let garbage = cluster.members[1].add_random(300_000).unwrap();
    let text = cluster.members[0].ctl(&["ipfs", "gc"]).unwrap();
    assert!(text.contains("peer-0") && text.contains("peer-2"), "{text}");
    let removed = cluster.members[0].client.collect_garbage(Scope::Cluster).await.unwrap();
    let removed = removed.peer_map.unwrap();
    assert!(removed.values().all(|gc| gc.error.is_empty()), "{removed:?}");
    assert!(
        text.lines().any(|line| line.trim_start().starts_with("- ")),
        "{garbage} was not collected: {text}"
    );
    assert!(cluster.members[1].ipfs.pins("recursive").unwrap().contains(&cid.to_string()));
}

#[tokio::test]
async fn peers_add_reports_a_different_secret() {
    let cluster = Cluster::with_kubos(1, &[]).await.unwrap();
    let stranger = Cluster::with_kubos(1, &[]).await.unwrap();
    let address = cluster.members[0].peer.swarm_address();
    let refused = stranger.members[0].ctl(&["peers", "add", address]).unwrap_err().to_string();
    assert!(refused.contains("most likely its cluster secret differs from the local one"), "{refused}");
}
