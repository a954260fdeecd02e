//! Tests what an operator tells the planner and sees of it.

use crate::replication::copies::{SMALL, TOO_LARGE, allocations, put};
use cluster_e2e::metrics::scrape;
use cluster_testkit::{
    cids::made_up_cid,
    cluster::{Cluster, WATCHFUL, health},
    peer::Holder::{Kubo, Node},
    ports::{free_ports, loopback},
};
use serde_json::json;

fn a_drain_outlasts_a_pause_and_restarts(consensus: &'static str) {
    let mut fleet = Cluster::start(consensus, &[Node; 3], &WATCHFUL).unwrap();
    let drained = fleet.id(1).to_owned();
    fleet.add(20, 1, &[1]);
    fleet.until_whole("");
    // This peer has to learn of both orders later.
    fleet.members[2].peer.stop().unwrap();
    fleet.ctl(&["repair", "pause"]);
    let shown = fleet.ctl(&["peers", "drain", &drained]);
    assert!(shown.contains("20 pins and") && shown.contains("repairs are paused"), "{shown}");
    for peer in &mut fleet.members[..2] {
        peer.peer.kill().unwrap();
    }
    fleet.members.iter_mut().for_each(|peer| peer.peer.start().unwrap());
    for peer in &fleet.members {
        let knows = || {
            health(peer).map(|health| {
                health.paused && health.peers.iter().any(|peer| peer.draining && peer.pins == 20)
            })
        };
        peer.until("the orders are known", knows).unwrap();
    }
    fleet.members[2]
        .until("it can write", || Ok(fleet.members[2].ctl(&["repair", "resume"]).is_ok()))
        .unwrap();
    fleet.until_whole(&drained);
    fleet.assert_readable(1);
    for peer in &mut fleet.members {
        peer.peer.stop().and_then(|()| peer.peer.run(&["state", "check"])).unwrap();
    }
}

#[test]
fn a_drain_outlasts_a_pause_and_restarts_with_the_merkle_crdt() {
    a_drain_outlasts_a_pause_and_restarts("crdt");
}

#[test]
fn a_drain_outlasts_a_pause_and_restarts_with_raft() {
    a_drain_outlasts_a_pause_and_restarts("raft");
}

#[test]
fn bad_requests_get_their_cause_and_change_nothing() {
    let mut fleet = Cluster::start("crdt", &[Node], &[]).unwrap();
    let refusal = |fleet: &Cluster, arguments: &[&str], cause: &str| {
        let error = fleet.members[0].ctl(arguments).unwrap_err().to_string();
        assert!(error.contains(cause), "{error}");
    };
    refusal(&fleet, &["peers", "drain", fleet.id(0)], "no other running peer has room");
    refusal(&fleet, &["rebalance"], "two running, trusted peers");
    for command in ["drain", "undrain"] {
        refusal(
            &fleet,
            &["peers", command, "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN"],
            "is not in this cluster",
        );
    }
    fleet.add_peer(Node, &[SMALL]).unwrap();
    put(&fleet.members[0], 1, TOO_LARGE);
    refusal(&fleet, &["peers", "drain", fleet.id(0)], "the other peers have room for");
    fleet.add(2, 2, &[]);
    refusal(&fleet, &["peers", "drain", fleet.id(1)], "2 pins with a replication factor of up to 2");
    let health = health(&fleet.members[0]).unwrap();
    assert!(!health.rebalancing && health.peers.iter().all(|peer| !peer.draining));
}

#[test]
fn orders_of_an_untrusted_peer_reach_nobody() {
    let mut fleet = Cluster::start(
        "crdt",
        &[Node],
        &[("CLUSTER_CRDT_TRUSTEDPEERS", "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN")],
    )
    .unwrap();
    fleet.add_peer(Node, &[]).unwrap();
    fleet.members[1].ctl(&["repair", "pause"]).unwrap();
    assert!(!health(&fleet.members[0]).unwrap().paused);
    fleet.ctl(&["repair", "resume"]);
    assert!(!health(&fleet.members[1]).unwrap().paused);
}

#[test]
fn a_pin_that_does_not_fit_goes_elsewhere() {
    let mut fleet = Cluster::start("crdt", &[Node; 2], &[]).unwrap();
    fleet.add_peer(Node, &[SMALL]).unwrap();
    let (cid, blocks) = put(&fleet.members[0], 2, TOO_LARGE);
    let named = [fleet.id(0), fleet.id(2)].join(",");
    assert!(
        fleet
            .ctl(&["pin", "add", "--no-status", "--replication", "2", "--allocations", &named, &cid])
            .contains(fleet.id(2))
    );
    fleet.members[0]
        .until("it has moved", || {
            Ok(allocations(&fleet.members[0], &cid) == json!([fleet.id(0), fleet.id(1)]))
        })
        .unwrap();
    assert!(fleet.members[1].own_blocks(&cid).unwrap() == blocks);
    assert!(fleet.ctl(&["status", "--verbose", &cid]).contains("Size: 10.0"));
    // With quotes, because an error or a peer ID can have these letters.
    let plain = fleet.ctl(&["--enc", "json", "status", &cid]);
    assert!(!plain.contains("\"size\""), "{plain}");
}

#[test]
fn content_that_nobody_has_is_reported_and_holds_up_no_drain() {
    let [port] = free_ports().unwrap();
    let address = loopback(port);
    let impatient = ("CLUSTER_IPFSHTTP_PINTIMEOUT", "1s");
    let scraped = [
        ("CLUSTER_METRICS_ENABLESTATS", "true"),
        ("CLUSTER_METRICS_PROMETHEUSENDPOINT", &address),
        ("CLUSTER_PUBSUBMON_CHECKINTERVAL", "1s"),
        impatient,
    ];
    let mut fleet = Cluster::start("crdt", &[Node], &scraped).unwrap();
    fleet.add_peer(Kubo, &[impatient]).unwrap();
    fleet.add(3, -1, &[]);
    let cid = made_up_cid(1).unwrap().to_string();
    fleet.ctl(&["pin", "add", "--no-status", "--replication", "1", "--allocations", fleet.id(1), &cid]);
    let expected = [
        ("at_factor", 3.0),
        ("below_factor", 1.0),
        ("below_minimum", 1.0),
        ("single_copy", 0.0),
        ("no_copy", 1.0),
    ];
    let agrees = || {
        Ok(expected
            .iter()
            .all(|(name, pins)| scrape(port).get(&format!("ipfscluster_content_pins_{name}")) == Some(pins)))
    };
    fleet.members[0].until("Prometheus has the figures", agrees).unwrap();
    let names_it = || {
        Ok(fleet.members[0]
            .ctl(&["health", "content"])
            .is_err_and(|said| said.to_string().contains(&format!("such as {cid}"))))
    };
    fleet.members[0].until("the failure is shown", names_it).unwrap();

    assert_eq!(fleet.ctl(&["peers", "drain", "--wait", fleet.id(1)]), "drained: safe to switch off");
    assert_eq!(allocations(&fleet.members[0], &cid), json!([fleet.id(0)]));
    fleet.ctl(&["peers", "rm", "--forget", fleet.id(1)]);
}

#[test]
fn the_copies_of_a_peer_whose_kubo_is_gone_are_replaced() {
    let mut fleet =
        Cluster::start("crdt", &[Node, Node, Kubo], &[("CLUSTER_REPINGRACEPERIOD", "2s")]).unwrap();
    fleet.add(5, 2, &[0, 2]);
    fleet.until_whole("");
    fleet.members[2].ipfs.kubo.as_mut().unwrap().kill().unwrap();
    fleet.until_whole(fleet.id(2));
    fleet.members.pop();
    fleet.assert_readable(2);
}
