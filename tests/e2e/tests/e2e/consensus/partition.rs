//! Tests four real peers across a network partition that later heals. During the partition, packets between the two
//! sides are silently dropped.
#![cfg(target_os = "linux")]

use cluster_client::{Cid, api_types::PinOptions};
use cluster_testkit::{
    cids::made_up_cid,
    cluster::{Cluster, pinset},
    mock_kubo::MockKubo,
    peer::{LIMIT, Mock, TestPeer},
    two_sides::TwoSides,
};
use std::{collections::BTreeMap, fs};

/// The index of the first peer on the left side of the network partition.
const LEFT: usize = 0;
/// The index of the first peer on the right side of the network partition.
const RIGHT: usize = 2;

type Peers = Cluster<MockKubo>;

/// Starts four peers, two on each side of the partition.
async fn start() -> Peers {
    let variables = [
        ("CLUSTER_MONITORPINGINTERVAL", "1s"),
        ("CLUSTER_PUBSUBMON_CHECKINTERVAL", "1s"),
        ("CLUSTER_IPFSHTTP_CONNECTSWARMSDELAY", "0s"),
    ];
    let peers = Cluster::new(&variables).unwrap().network(TwoSides::build(2, 2).unwrap());
    let peers = peers.with_members([Mock; 4]).unwrap();
    peers.until_all_see(4).await.unwrap();
    peers
}

/// After a partition, a peer may wait 37 s before it redials.
async fn until_all_hold(peers: &Peers, holds: impl Fn(&BTreeMap<String, String>) -> bool) {
    let pins = async |member: &TestPeer<_>| pinset(&member.client).await;
    let agree = |seen: &[_]| seen.iter().all(|pins| *pins == seen[0]) && holds(&seen[0]);
    peers.until_views("equal pinsets", LIMIT, pins, agree).await.unwrap();
}

async fn pin(peers: &Peers, number: usize, cid: &Cid, name: &str) {
    peers.pin(number, cid, &PinOptions { name: name.into(), ..PinOptions::default() }).await.unwrap();
}

/// Counts a peer's TCP connections to peers on the other side of the partition.
fn connections_across(peers: &Peers, number: usize) -> usize {
    let table = format!("/proc/{}/net/tcp", peers.members[number].peer.pid().unwrap());
    let others = if number < RIGHT { RIGHT..4 } else { 0..RIGHT };
    let others: Vec<String> = others
        .map(|other| {
            let octets = peers.machines().unwrap().address(u8::try_from(other).unwrap()).octets();
            format!("{:08X}:", u32::from_le_bytes(octets))
        })
        .collect();
    // Columns: number, local address, remote address, state; 01 is an established connection.
    let is_across = |line: &str| {
        let columns: Vec<&str> = line.split_whitespace().collect();
        columns.get(3) == Some(&"01") && others.iter().any(|other| columns[2].starts_with(other.as_str()))
    };
    fs::read_to_string(table).unwrap().lines().filter(|line| is_across(line)).count()
}

#[tokio::test]
#[ignore = "needs root"]
async fn both_sides_change_pins_during_a_partition_and_agree_afterwards() {
    let mut peers = start().await;
    let cid = |number| made_up_cid(number).unwrap();
    for number in 0..5 {
        pin(&peers, usize::try_from(number).unwrap() % 4, &cid(number), "before").await;
    }
    until_all_hold(&peers, |pins| pins.len() == 5).await;
    let [removed_left, removed_twice, pinned_again, untouched, back] = [0, 1, 2, 3, 4].map(cid);
    let [both, removed_by_one] = [10, 11].map(cid);

    peers.machines().unwrap().cut().unwrap();
    peers.until_all_see(2).await.unwrap();
    let mut expected: BTreeMap<String, String> = BTreeMap::new();
    let mut expect = |cid: &Cid, name: &str| drop(expected.insert(cid.to_string(), name.to_owned()));
    expect(&untouched, "before");
    peers.members[LEFT].unpin(&removed_left).await.unwrap();
    peers.members[LEFT].unpin(&removed_twice).await.unwrap();
    peers.members[RIGHT].unpin(&removed_twice).await.unwrap();
    // Unpinned on one side and pinned again on the other. The new pin wins, because the unpin has not observed it.
    peers.members[LEFT].unpin(&pinned_again).await.unwrap();
    pin(&peers, RIGHT + 1, &pinned_again, "again").await;
    expect(&pinned_again, "again");
    // Unpin `back` on both sides of the partition, then pin it again on one side only.
    peers.members[LEFT].unpin(&back).await.unwrap();
    peers.members[RIGHT].unpin(&back).await.unwrap();
    pin(&peers, RIGHT, &back, "back").await;
    expect(&back, "back");
    // Pin the same CID under a different name on each side. Either name may win once the partition heals.
    pin(&peers, LEFT, &both, "left").await;
    pin(&peers, RIGHT, &both, "right").await;
    // Pinned on both sides, and unpinned on one. The unpin removes only the pin made on its own side.
    pin(&peers, LEFT, &removed_by_one, "left").await;
    pin(&peers, RIGHT, &removed_by_one, "right").await;
    peers.members[LEFT].unpin(&removed_by_one).await.unwrap();
    expect(&removed_by_one, "right");
    for number in 100..140 {
        let peer = usize::try_from(number).unwrap() % 4;
        pin(&peers, peer, &cid(number), &format!("by {peer}")).await;
        expect(&cid(number), &format!("by {peer}"));
    }

    peers.machines().unwrap().reconnect().unwrap();
    until_all_hold(&peers, |pins| {
        let mut pins = pins.clone();
        let name = pins.remove(&both.to_string());
        pins == expected && name.is_some_and(|name| name == "left" || name == "right")
    })
    .await;
    peers.until_all_see(4).await.unwrap();
    assert!(peers.stop_and_compare().unwrap() > 0);
}

#[tokio::test]
#[ignore = "needs root"]
async fn peers_notice_dead_connections_and_replace_them() {
    let mut peers = start().await;
    let cid = |number| made_up_cid(number).unwrap();
    // Before the partition, every peer is connected to every other.
    peers.until("connections", async |number| connections_across(&peers, number) >= 2).await;
    peers.machines().unwrap().cut().unwrap();
    peers.until_all_see(2).await.unwrap();
    pin(&peers, LEFT, &cid(1), "left").await;
    pin(&peers, RIGHT, &cid(2), "right").await;
    peers.until("no connections", async |number| connections_across(&peers, number) == 0).await;
    // Each side still works on its own.
    for (number, pinned) in [(LEFT + 1, cid(1)), (RIGHT + 1, cid(2))] {
        assert_eq!(
            pinset(&peers.members[number].client).await.unwrap().into_keys().collect::<Vec<_>>(),
            [pinned.to_string()]
        );
    }
    peers.machines().unwrap().reconnect().unwrap();
    until_all_hold(&peers, |pins| pins.len() == 2).await;
    peers.until_all_see(4).await.unwrap();
    pin(&peers, RIGHT, &cid(3), "after").await;
    until_all_hold(&peers, |pins| pins.len() == 3).await;
    assert!(peers.stop_and_compare().unwrap() > 0);
}
