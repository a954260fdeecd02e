//! Followers with room for a quarter of the pinset each, and a host that loses all its blocks.

use super::{add, listing, open, shares};
use cluster_core::{Keypair, PinKey, follower_share::Seed};
use cluster_testkit::{
    cluster::health,
    content::random_bytes,
    follower::{Follower, NAME},
    peer::{Holder::Node, TestPeer},
};
use std::{collections::BTreeSet, fs, time::Duration};

#[tokio::test(flavor = "multi_thread")]
async fn four_quarters_give_their_shares_back_to_a_host_that_has_lost_them() {
    // Four random shares cover two thirds on average.
    give_back(4, 160, 96);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak"]
async fn twenty_quarters_hold_the_pinset_and_give_it_back_to_a_host_that_has_lost_it() {
    give_back(20, 2000, 1980);
}

/// The shares of `count` followers must cover `least_held` of so many `pins`, of 1 kB each.
fn give_back(count: u8, pins: u64, least_held: usize) {
    // A follower fills 95 % of its room.
    let room = format!("--storage-max={}KB", pins / 4);
    let share = pins / 4 * 95 / 100;
    let mut host =
        TestPeer::start(Node, &[("CLUSTER_IPFSHTTP_PINTIMEOUT", "5s"), ("CLUSTER_PINRECOVERINTERVAL", "5s")])
            .unwrap();
    host.limit = Duration::from_mins(5);
    let token = open(&host);
    let cids = add(&host, 0..pins, 1000, "replication=1");
    let mut followers = Vec::new();
    let mut held = BTreeSet::new();
    for number in 0..count {
        // With random IDs, a rare run would cover less.
        let key = Keypair::ed25519_from_bytes([number; 32]).unwrap();
        let mut follower = Follower::alone().unwrap();
        follower.set_variable("CLUSTER_ID", &key.public().to_peer_id().to_string());
        follower.set_variable(
            "CLUSTER_PRIVATEKEY",
            &data_encoding::BASE64.encode(&key.to_protobuf_encoding().unwrap()),
        );
        followers.push((
            follower.start(&[NAME, "run", "--init", &token, "--ipfs=embedded", &room]).unwrap(),
            follower,
        ));
        host.until("it has joined", || Ok(listing(&host).followers.len() == followers.len())).unwrap();
        let seed = Seed::of_peer(&key.public().to_peer_id());
        let mut ranked = cids.clone();
        ranked.sort_by_cached_key(|cid| seed.rank(Seed::of_pin(&PinKey::from_cid(&cid.parse().unwrap()))));
        held.extend(ranked.into_iter().take(share as usize));
    }
    assert!(held.len() >= least_held, "{}", held.len());
    let uncovered = pins - held.len() as u64;
    host.until("all have their shares", || {
        std::thread::sleep(Duration::from_secs(1));
        Ok(shares(&host) == vec![share; count.into()] && listing(&host).coverage[0] == uncovered)
    })
    .unwrap();
    println!("{}", host.ctl(&["followers", "ls"]).unwrap());

    host.peer.kill().unwrap();
    fs::remove_dir_all(host.peer.base().join("blocks")).unwrap();
    host.start_again().unwrap();
    for (seed, cid) in (0..).zip(&cids).filter(|(_, cid)| held.contains(*cid)) {
        host.until("it is back", || {
            Ok(host.own_blocks(cid).is_ok_and(|car| car.ends_with(&random_bytes(seed << 32, 1000))))
        })
        .unwrap();
    }
    host.until("the rest is reported", || Ok(health(&host)?.no_copy == uncovered)).unwrap();
}
