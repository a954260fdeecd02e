//! Tests Raft clusters of real processes. Acknowledged changes survive any kill, strong reads are up to date, members
//! can be added and removed, and a single peer can continue after the others are lost.

use cluster_client::{
    ClientError, PeerId,
    api_types::{PeerText, PinOptions},
};
use cluster_testkit::{
    cids::{identity_cid, ipfs_path, made_up_cid},
    cluster::{Cluster, pinset},
    mock_kubo::MockKubo,
    peer::{Mock, TestPeer},
};

/// Pins content that is in its CID. A removal has the last copy read, and the mock has no blocks.
async fn pin_readable(cluster: &Cluster<MockKubo>, through: usize, number: u64) {
    let path = ipfs_path(&identity_cid(&number.to_string()).unwrap()).unwrap();
    cluster.client(through).pin(&path, &PinOptions::default()).await.unwrap();
}

/// `raft_storm` covers the default engine.
#[tokio::test]
async fn acknowledged_pins_survive_the_kill_of_any_peer_on_sled() {
    let mut cluster = Cluster::with_raft_on(3, "sled").await;
    let mut acked = 0u64;
    for round in 0..3 {
        for number in 0..3 {
            cluster.pin_number(number, acked).await.unwrap();
            acked += 1;
        }
        let lost = if round == 1 { (cluster.leader(0).await + 1) % 3 } else { cluster.leader(0).await };
        cluster.members[lost].peer.kill().unwrap();
        cluster.pin_at_last((lost + 1) % 3, acked).await;
        acked += 1;
        let seen = pinset(&cluster.strong((lost + 2) % 3).await).await.unwrap();
        assert_eq!(seen.len() as u64, acked, "a strong read of another peer lacks an acknowledged pin");
        cluster.members[lost].peer.start().unwrap();
        cluster.until_ready(3).await;
    }
    cluster.until_pins(acked as usize).await;
    let all = cluster.pinset(0).await;
    for number in 1..3 {
        assert_eq!(cluster.pinset(number).await, all);
    }
    // Kill all peers at once.
    for TestPeer { peer, .. } in &mut cluster.members {
        peer.kill().unwrap();
    }
    for TestPeer { peer, .. } in &mut cluster.members {
        peer.start().unwrap();
    }
    cluster.until_ready(3).await;
    assert_eq!(cluster.pinset(2).await, all);
    for TestPeer { peer, .. } in &mut cluster.members {
        peer.stop().unwrap();
    }
}

#[tokio::test]
async fn without_a_majority_there_are_no_changes_and_no_strong_reads() {
    let mut cluster = Cluster::with_raft(3).await;
    cluster.pin_number(0, 1).await.unwrap();
    cluster.until_pins(1).await;
    for number in [1, 2] {
        cluster.members[number].peer.kill().unwrap();
    }
    let refused = cluster.pin_number(0, 2).await;
    assert!(matches!(code(refused), 429 | 500 | 503 | 504));
    let strong = pinset(&cluster.strong(0).await).await;
    assert!(strong.is_err(), "a strong read without a majority: {strong:?}");
    assert_eq!(cluster.pinset(0).await.len(), 1, "local reads still work");
    // A peer that restarts without a quorum cannot know whether it is up to date, so it refuses all reads.
    cluster.members[0].peer.kill().unwrap();
    cluster.members[0].peer.start().unwrap();
    let client = cluster.client(0);
    assert_eq!(code(client.allocations("").await.map(drop)), 503);
    assert_eq!(code(client.status_all("", cluster_client::Scope::Local).await.map(drop)), 503);
    assert!(!cluster.health(0).await.ready);
    cluster.members[1].peer.start().unwrap();
    cluster.until("two of three are ready", async |number| cluster.health(number).await.ready).await;
    // The request for pin 2 had an unknown outcome, so either both peers have the pin or neither does.
    cluster.pin_number(1, 3).await.unwrap();
    let here = pinset(&cluster.strong(0).await).await.unwrap();
    assert_eq!(here, pinset(&cluster.strong(1).await).await.unwrap());
    assert!((2..=3).contains(&here.len()), "{here:?}");
}

#[tokio::test]
async fn members_can_be_demoted_removed_and_added_again() {
    let mut cluster = Cluster::with_raft(3).await;
    for number in 0..20 {
        pin_readable(&cluster, number as usize % 3, number).await;
    }
    // Demote a member to non-voter, then promote it again.
    let client = cluster.client(0);
    let id = |number: usize| cluster.members[number].peer.id().parse().unwrap();
    client.set_voter(&id(2), false).await.unwrap();
    cluster.until_ready(2).await;
    client.set_voter(&id(2), true).await.unwrap();
    cluster.until_ready(3).await;
    // Remove the same member twice. The removed peer stops, and its store is moved aside.
    let gone = id(2);
    client.remove_peer(&gone, false).await.unwrap();
    client.remove_peer(&gone, false).await.unwrap();
    cluster.members[2].peer.until_it_ends().unwrap();
    assert!(cluster.members[2].peer.base().join("store.old.0").join("CURRENT").exists());
    let log = cluster.members[2].peer.log_text();
    assert!(log.contains("this peer was removed"), "{log}");
    assert!(!log.contains("ended unexpectedly") && !log.contains("no longer has"), "{log}");
    cluster.until_ready(2).await;
    let listed = client.id().await.unwrap().cluster_peers.unwrap();
    assert!(listed.iter().all(|peer| peer.to_string() != gone.to_string()) && listed.len() == 2);
    // The removed peer can rejoin.
    cluster.members[2].peer.start().unwrap();
    cluster.until_ready(3).await;
    cluster.until_pins(20).await;
    // With `--leave`, a member leaves the cluster when it stops.
    cluster.members[1].peer.stop().unwrap();
    cluster.members[1].peer.set_arguments(&["--leave"]);
    cluster.members[1].peer.start().unwrap();
    cluster.until_ready(3).await;
    cluster.members[1].peer.stop().unwrap();
    cluster.until_ready(2).await;
    // The last member cannot be removed.
    client.remove_peer(&cluster.members[2].peer.id().parse().unwrap(), false).await.unwrap();
    cluster.members[2].peer.until_it_ends().unwrap();
    let last = cluster.members[0].peer.id().parse().unwrap();
    let refused = client.remove_peer(&last, false).await;
    assert!(code(refused) >= 400);
    cluster.pin_number(0, 100).await.unwrap();
    assert_eq!(cluster.pinset(0).await.len(), 21);
}

#[tokio::test]
async fn a_refused_removal_moves_no_pins() {
    let cluster = Cluster::with_raft(2).await;
    let id = |number: usize| cluster.members[number].peer.id().parse::<PeerId>().unwrap();
    let client = cluster.client(0);
    client.set_voter(&id(1), false).await.unwrap();
    let cid = identity_cid("readable").unwrap();
    let options = PinOptions {
        replication_factor_min: 1,
        replication_factor_max: 1,
        user_allocations: Some(vec![PeerText::from(&id(0))]),
        ..PinOptions::default()
    };
    let pinned = client.pin(&ipfs_path(&cid).unwrap(), &options).await.unwrap().allocations.unwrap();
    assert_eq!(pinned, [PeerText::from(&id(0))]);
    assert_eq!(code(client.remove_peer(&id(0), false).await), 412, "the last voter");
    assert_eq!(client.allocation(&cid).await.unwrap().allocations.unwrap(), pinned);
    // With a second voter, removing peer 0 succeeds, and its pins are reallocated to other peers.
    client.set_voter(&id(1), true).await.unwrap();
    cluster.until_ready(2).await;
    cluster.client(1).remove_peer(&id(0), false).await.unwrap();
    let left = cluster.client(1).allocation(&cid).await.unwrap().allocations.unwrap();
    assert_eq!(left, [PeerText::from(&id(1))]);
}

#[tokio::test]
async fn a_single_peer_can_continue_after_the_majority_is_lost() {
    let mut cluster = Cluster::with_raft(3).await;
    for number in 0..10 {
        cluster.pin_number(0, number).await.unwrap();
    }
    cluster.until_pins(10).await;
    for TestPeer { peer, .. } in &mut cluster.members {
        peer.kill().unwrap();
    }
    let recover = ["state", "raft", "recover-from-lost-majority", "--force"];
    let said = cluster.members[1].peer.run(&recover).unwrap();
    assert!(
        said.contains(cluster.members[0].peer.id()) && said.contains(cluster.members[2].peer.id()),
        "{said}"
    );
    let export = cluster.members[1].peer.base().join("pins-before-recovery.json");
    assert_eq!(std::fs::read_to_string(export).unwrap().lines().count(), 10);
    cluster.members[1].peer.join(&[]);
    cluster.members[1].peer.start().unwrap();
    cluster
        .until("the one left leads", async |number| {
            let health = cluster.health(number).await;
            health.ready && health.state == "leader" && health.members.len() == 1
        })
        .await;
    cluster.pin_number(1, 10).await.unwrap();
    assert_eq!(cluster.pinset(1).await.len(), 11);
    // If one of the lost peers comes back with its old store, it can neither rejoin nor disrupt the recovered cluster.
    cluster.members[0].peer.start().unwrap();
    cluster.pin_number(1, 11).await.unwrap();
    assert_eq!(cluster.pinset(1).await.len(), 12);
    assert!(!cluster.health(0).await.ready);
    cluster.members[0].peer.stop().unwrap();
    // After `state cleanup`, the lost peer can rejoin.
    cluster.members[0].peer.run(&["state", "cleanup", "--force"]).unwrap();
    let address = cluster.members[1].peer.swarm_address().to_owned();
    cluster.members[0].peer.join(&[&address]);
    cluster.members[0].peer.start().unwrap();
    cluster.until_ready(2).await;
    cluster.until_pins(12).await;
}

#[tokio::test]
async fn state_convert_changes_the_consensus_and_back() {
    let mut cluster =
        Cluster::with_raft(0).await.consensus("crdt").with_members([Mock]).unwrap().consensus("raft");
    for number in 0..50 {
        pin_readable(&cluster, 0, number).await;
    }
    let pins = cluster.pinset(0).await;
    for consensus in ["raft", "crdt"] {
        cluster.members[0].peer.stop().unwrap();
        cluster.members[0].peer.run(&["state", "convert", consensus, "--force"]).unwrap();
        cluster.members[0].peer.start().unwrap();
        let client = cluster.client(0);
        cluster
            .until("the pins are there", async |_| pinset(&client).await.is_ok_and(|found| found == pins))
            .await;
        assert_eq!(client.raft_health().await.is_ok(), consensus == "raft");
        if consensus == "raft" {
            // A joining peer also receives the pins that were stored before the first entry of Raft's log.
            cluster.grow(Mock, &[]).unwrap().peer.start().unwrap();
            cluster.until_ready(2).await;
            cluster.until_pins(pins.len()).await;
            client.remove_peer(&cluster.members[1].peer.id().parse().unwrap(), false).await.unwrap();
            cluster.members[1].peer.until_it_ends().unwrap();
        }
        pin_readable(&cluster, 0, 7).await;
    }
    // A peer refuses a store that was created with a different consensus (CRDT or Raft).
    cluster.members[0].peer.stop().unwrap();
    let config = cluster.members[0].peer.base().join("service.toml");
    let crdt = std::fs::read_to_string(&config).unwrap();
    let raft = std::fs::read_to_string(cluster.members[0].peer.base().join("service.toml.old")).unwrap();
    std::fs::write(&config, raft).unwrap();
    let refused = cluster.members[0].peer.start().unwrap_err().to_string();
    assert!(
        refused.contains("belongs to crdt consensus") && refused.contains("state convert raft"),
        "{refused}"
    );
    std::fs::write(&config, crdt).unwrap();
    cluster.members[0].peer.start().unwrap();
    assert_eq!(cluster.pinset(0).await, pins);
}

#[tokio::test]
async fn pins_of_a_lost_member_are_repinned() {
    let mut cluster = Cluster::with_raft(3).await;
    let lost = PeerText::from(&cluster.members[2].peer.id().parse::<PeerId>().unwrap());
    let cid = made_up_cid(1).unwrap();
    let options = PinOptions {
        replication_factor_min: 2,
        replication_factor_max: 2,
        user_allocations: Some(vec![lost.clone()]),
        ..PinOptions::default()
    };
    let offers = async |number: usize| {
        let client = cluster.client(number);
        let has_three = async |name| client.metrics(name).await.is_ok_and(|metrics| metrics.len() == 3);
        has_three("freespace").await && has_three("tag:group").await
    };
    cluster.until("all can be allocated", offers).await;
    let pinned = cluster.client(2).pin(&ipfs_path(&cid).unwrap(), &options).await.unwrap();
    assert!(pinned.allocations.unwrap().contains(&lost));
    let hears_all = async |number: usize| {
        let client = cluster.client(number);
        client.allocation(&cid).await.is_ok()
            && client.metrics("ping").await.is_ok_and(|pings| pings.len() == 3)
    };
    cluster.until("all know the pin and hear each other", hears_all).await;
    cluster.members[2].peer.kill().unwrap();
    let goes_on = async |number: usize| {
        let held = cluster.client(number).allocation(&cid).await.unwrap().allocations.unwrap();
        held.len() == 2 && !held.contains(&lost)
    };
    cluster.until("another member has the pin", goes_on).await;
}

/// Returns the status code of a call that must fail.
pub(super) fn code<T>(result: Result<T, ClientError>) -> i32 {
    match result {
        Err(ClientError::Server(error)) => error.code,
        Err(other) => panic!("{other}"),
        Ok(_) => panic!("the call succeeded, but must fail"),
    }
}
