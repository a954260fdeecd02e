//! Tokens go on working through a rolling upgrade from 0.3.0.

use cluster_e2e::tokens::{
    BRISK, DROPPED, SENT_SNAPSHOT, create, revoke, stored, until_logged, until_only, works,
};
use cluster_testkit::{
    cids::identity_cid,
    cluster::Cluster,
    peer::{Holder::Node, Program, TestPeer},
    programs::Programs,
};

/// Changes tokens in both directions while one peer after the other leaves 0.3.0 behind.
fn upgrade_peer_by_peer(consensus: &'static str) {
    let fleet = Cluster::new(&BRISK).unwrap().program(Program::Release("CLUSTER_LAST_BIN"));
    let mut fleet = fleet.consensus(consensus).with_peers(&[Node; 3], &[]).unwrap();
    let mut living = create(&fleet.members[0], "0");
    // Each peer misses some changes. With Raft, the first gets a snapshot from 0.3.0, and the third one for 0.3.0.
    for (round, (away, is_upgraded)) in [(2, true), (0, true), (1, false), (1, true)].into_iter().enumerate()
    {
        fleet.members[away].peer.stop().unwrap();
        let [one, other] = [1, 2].map(|step| &fleet.members[(away + step) % 3]);
        let revoked = std::mem::replace(&mut living, create(one, &(round + 1).to_string()));
        revoke(other, &round.to_string());
        assert!([one, other].iter().all(|peer| works(peer, &living) && !works(peer, &revoked)));
        for number in 0..30 {
            let cid = identity_cid(&format!("{round} {number}")).unwrap().to_string();
            one.rest("POST", &format!("/pins/{cid}")).unwrap();
        }
        assert!(!fleet.members.iter().any(|peer| peer.peer.log_text().contains(DROPPED)));
        if is_upgraded {
            fleet.members[away].peer.set_program(&Programs::build().unwrap().service);
        }
        fleet.members[away].peer.start().unwrap();
        until_only(&fleet.members[away], &living, &revoked);
        // 0.3.0 tells only the peers whose pings it has heard.
        let is_heard = |peer: &TestPeer| Ok(peer.ctl(&["health", "metrics", "ping"])?.lines().count() == 3);
        fleet.members.iter().for_each(|peer| peer.until("all are heard", || is_heard(peer)).unwrap());
    }
    if consensus == "raft" {
        until_logged(&fleet, SENT_SNAPSHOT);
    }
    until_logged(&fleet, DROPPED);
    fleet.members.iter_mut().for_each(|peer| assert!(stored(peer).contains("token/4")));
}

#[test]
#[ignore = "needs release-0.3"]
fn the_merkle_crdt_is_upgraded_from_0_3() {
    upgrade_peer_by_peer("crdt");
}

#[test]
#[ignore = "needs release-0.3"]
fn raft_is_upgraded_from_0_3() {
    upgrade_peer_by_peer("raft");
}
