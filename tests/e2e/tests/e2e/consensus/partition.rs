//! Tests four real peers across a network partition that later heals. During the partition, packets between the two
//! sides are silently dropped.
#![cfg(target_os = "linux")]

use cluster_client::{Cid, api_types::PinOptions};
use cluster_testkit::{
    cids::made_up_cid,
    cluster::{Cluster, pinset},
    mock_kubo::MockKubo,
    peer::TestPeer,
    two_sides::TwoSides,
};
use std::{
    collections::BTreeMap,
    fs,
    time::{Duration, Instant},
};

/// Timeout for the peers to converge after the partition heals. A peer may wait 37 s before it redials.
const LIMIT: Duration = Duration::from_secs(60);

const POLL: Duration = Duration::from_millis(100);

/// The index of the first peer on the left side of the network partition.
const LEFT: usize = 0;
/// The index of the first peer on the right side of the network partition.
const RIGHT: usize = 2;

/// Four peers, two on each side of the partition. Field order matters: the network must outlive the peers.
struct Sides {
    all: Cluster<MockKubo>,
    sides: TwoSides,
}

impl Sides {
    /// Starts the peers, each in its own network namespace.
    async fn start() -> Self {
        let variables = [
            ("CLUSTER_MONITORPINGINTERVAL", "1s"),
            ("CLUSTER_PUBSUBMON_CHECKINTERVAL", "1s"),
            ("CLUSTER_IPFSHTTP_CONNECTSWARMSDELAY", "0s"),
        ];
        let mut made = Self { all: Cluster::new(&variables).unwrap(), sides: TwoSides::build(2, 2).unwrap() };
        for _ in 0..4 {
            made.all.grow(Some(&made.sides)).await.unwrap().start().unwrap();
        }
        made.until_all_see(4).await;
        made
    }

    /// Polls every peer with `look` until the results satisfy `holds`.
    async fn converge<T: std::fmt::Debug>(
        &self,
        what: &str,
        look: impl AsyncFn(usize) -> T,
        holds: impl Fn(&[T]) -> bool,
    ) {
        let deadline = Instant::now() + LIMIT;
        loop {
            let mut views = Vec::new();
            for number in 0..self.all.members.len() {
                views.push(look(number).await);
            }
            if holds(&views) {
                return;
            }
            if Instant::now() > deadline {
                panic!("timed out waiting for: {what}\n{views:#?}\n{}", self.all.logs());
            }
            tokio::time::sleep(POLL).await;
        }
    }

    async fn until_all_see(&self, count: usize) {
        self.all.until_all_see(count).await.unwrap();
    }

    async fn until_all_hold(&self, holds: impl Fn(&BTreeMap<String, String>) -> bool) {
        let pins = async |number: usize| pinset(&self.all.members[number].client).await.unwrap();
        self.converge("equal pinsets", pins, |seen| {
            seen.iter().all(|pins| *pins == seen[0]) && holds(&seen[0])
        })
        .await;
    }

    async fn pin(&self, number: usize, cid: &Cid, name: &str) {
        let named = PinOptions { name: name.into(), ..PinOptions::default() };
        self.all.pin(number, cid, &named).await.unwrap();
    }

    async fn unpin(&self, number: usize, cid: &Cid) {
        self.all.unpin(number, cid).await.unwrap();
    }

    /// Counts a peer's TCP connections to peers on the other side of the partition.
    fn connections_across(&self, number: usize) -> usize {
        let table = format!("/proc/{}/net/tcp", self.all.members[number].peer.pid().unwrap());
        let others = if number < RIGHT { RIGHT..4 } else { 0..RIGHT };
        let others: Vec<String> = others
            .map(|other| {
                let octets = self.sides.address(u8::try_from(other).unwrap()).octets();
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

    /// Stops all peers and checks that their `state export` outputs match.
    fn stop_and_compare(&mut self) {
        let mut exports = Vec::new();
        for TestPeer { peer, .. } in &mut self.all.members {
            peer.stop().unwrap();
            exports.push(peer.run(&["state", "export"]).unwrap());
            peer.run(&["state", "check"]).unwrap();
        }
        assert!(!exports[0].is_empty());
        for export in &exports {
            assert_eq!(*export, exports[0]);
        }
    }
}

#[tokio::test]
#[ignore = "needs root"]
async fn both_sides_change_pins_during_a_partition_and_agree_afterwards() {
    let mut peers = Sides::start().await;
    let cid = |number| made_up_cid(number).unwrap();
    for number in 0..5 {
        peers.pin(usize::try_from(number).unwrap() % 4, &cid(number), "before").await;
    }
    peers.until_all_hold(|pins| pins.len() == 5).await;
    let [removed_left, removed_twice, pinned_again, untouched, back] = [0, 1, 2, 3, 4].map(cid);
    let [both, removed_by_one] = [10, 11].map(cid);

    peers.sides.cut().unwrap();
    peers.until_all_see(2).await;
    let mut expected: BTreeMap<String, String> = BTreeMap::new();
    let mut expect = |cid: &Cid, name: &str| drop(expected.insert(cid.to_string(), name.to_owned()));
    expect(&untouched, "before");
    peers.unpin(LEFT, &removed_left).await;
    peers.unpin(LEFT, &removed_twice).await;
    peers.unpin(RIGHT, &removed_twice).await;
    // Unpinned on one side and pinned again on the other. The new pin wins, because the unpin has not observed it.
    peers.unpin(LEFT, &pinned_again).await;
    peers.pin(RIGHT + 1, &pinned_again, "again").await;
    expect(&pinned_again, "again");
    // Unpin `back` on both sides of the partition, then pin it again on one side only.
    peers.unpin(LEFT, &back).await;
    peers.unpin(RIGHT, &back).await;
    peers.pin(RIGHT, &back, "back").await;
    expect(&back, "back");
    // Pin the same CID under a different name on each side. Either name may win once the partition heals.
    peers.pin(LEFT, &both, "left").await;
    peers.pin(RIGHT, &both, "right").await;
    // Pinned on both sides, and unpinned on one. The unpin removes only the pin made on its own side.
    peers.pin(LEFT, &removed_by_one, "left").await;
    peers.pin(RIGHT, &removed_by_one, "right").await;
    peers.unpin(LEFT, &removed_by_one).await;
    expect(&removed_by_one, "right");
    for number in 100..140 {
        let peer = usize::try_from(number).unwrap() % 4;
        peers.pin(peer, &cid(number), &format!("by {peer}")).await;
        expect(&cid(number), &format!("by {peer}"));
    }

    peers.sides.reconnect().unwrap();
    peers
        .until_all_hold(|pins| {
            let mut pins = pins.clone();
            let name = pins.remove(&both.to_string());
            pins == expected && name.is_some_and(|name| name == "left" || name == "right")
        })
        .await;
    peers.until_all_see(4).await;
    peers.stop_and_compare();
}

#[tokio::test]
#[ignore = "needs root"]
async fn peers_notice_dead_connections_and_replace_them() {
    let mut peers = Sides::start().await;
    let cid = |number| made_up_cid(number).unwrap();
    // Before the partition, every peer is connected to every other.
    let across = async |number: usize| peers.connections_across(number);
    peers.converge("connections", across, |counts| counts.iter().all(|count| *count >= 2)).await;
    peers.sides.cut().unwrap();
    peers.until_all_see(2).await;
    peers.pin(LEFT, &cid(1), "left").await;
    peers.pin(RIGHT, &cid(2), "right").await;
    let across = async |number: usize| peers.connections_across(number);
    peers.converge("no connections", across, |counts| counts.iter().all(|count| *count == 0)).await;
    // Each side still works on its own.
    for (number, pinned) in [(LEFT + 1, cid(1)), (RIGHT + 1, cid(2))] {
        assert_eq!(
            pinset(&peers.all.members[number].client).await.unwrap().into_keys().collect::<Vec<_>>(),
            [pinned.to_string()]
        );
    }
    peers.sides.reconnect().unwrap();
    peers.until_all_hold(|pins| pins.len() == 2).await;
    peers.until_all_see(4).await;
    peers.pin(RIGHT, &cid(3), "after").await;
    peers.until_all_hold(|pins| pins.len() == 3).await;
    peers.stop_and_compare();
}
