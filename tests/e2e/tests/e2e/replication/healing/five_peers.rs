//! Five peers, with Kubo and with nodes, go through an outage, a drain, a rebalance and a loss (`cargo xtask test soak five_peers`).

use cluster_client::api_types::{GlobalPinInfo, RebalancePlan};
use cluster_testkit::{
    cluster::{Cluster, WATCHFUL, health},
    peer::{
        Holder::{Kubo, Node},
        TestPeer,
    },
};
use std::{
    collections::BTreeMap,
    thread,
    time::{Duration, Instant},
};

/// Lists the CIDs of which `peer` has a complete copy, be it surplus.
fn copies_on(peer: &TestPeer) -> Vec<String> {
    let body = peer.rest("GET", "/pins?local=true").unwrap().body;
    let statuses =
        serde_json::Deserializer::from_slice(&body).into_iter::<GlobalPinInfo>().map(Result::unwrap);
    let is_held = |info: &GlobalPinInfo| {
        info.peers().any(|(_, own)| own.status.name() == "pinned" || !own.surplus.is_empty())
    };
    statuses.filter(is_held).map(|info| info.cid.to_string()).collect()
}

fn a_short_stop_moves_nothing(fleet: &mut Cluster) {
    let before = fleet.allocations();
    fleet.members[3].peer.stop().unwrap();
    let says_silent =
        || Ok(health(&fleet.members[0])?.problems.iter().any(|problem| problem.cause.contains("is silent")));
    fleet.members[0].until("the peer is missed", says_silent).unwrap();
    // The planner has a round every second.
    thread::sleep(Duration::from_secs(3));
    fleet.members[3].peer.start().unwrap();
    fleet.until_whole("");
    assert_eq!(fleet.allocations(), before);
}

fn a_drain_keeps_every_minimum(fleet: &mut Cluster) {
    let drained = fleet.id(1).to_owned();
    let began = Instant::now();
    thread::scope(|threads| {
        let drain = threads.spawn(|| fleet.ctl(&["peers", "drain", "--wait", &drained]));
        while !drain.is_finished() {
            // The drained peer is read first: a copy appears on another peer before it goes from there.
            let mut copies = BTreeMap::<_, usize>::new();
            for cid in [1, 0, 2, 3, 4].into_iter().flat_map(|number| copies_on(&fleet.members[number])) {
                *copies.entry(cid).or_default() += 1;
            }
            assert!(
                copies.len() == fleet.files.len() && copies.values().all(|copies| *copies >= 2),
                "{copies:?}"
            );
            thread::sleep(Duration::from_millis(200));
        }
        assert_eq!(drain.join().unwrap(), "drained: safe to switch off");
    });
    println!("drained after {:.1?}", began.elapsed());
    fleet.add(5, 2, &[1]);
    assert!(fleet.allocations().values().all(|holders| !holders.contains(&drained)));
    fleet.until_whole(&drained);
    fleet.assert_readable(2);
    fleet.ctl(&["peers", "undrain", &drained]);
}

fn a_rebalance_evens_the_fills(fleet: &mut Cluster) {
    let named = fleet.id(2).to_owned();
    let pinned_there = fleet.add(5, 2, &[2]);
    fleet.add_peer(Node, &[WATCHFUL[0], ("CLUSTER_EMBEDDED_STORAGEMAX", "5GB")]).unwrap();
    fleet.until_whole("");
    let before = fleet.allocations();
    let began = Instant::now();
    let plan: RebalancePlan =
        serde_json::from_str(&fleet.ctl(&["--enc", "json", "rebalance", "--dry-run"])).unwrap();
    assert_eq!(fleet.allocations(), before);
    println!("{}\nrebalanced after {:.1?}", fleet.ctl(&["rebalance", "--wait"]), began.elapsed());
    fleet.until_whole("");

    // The fills are worked out from the files, not from what the peers say of them.
    let after = fleet.allocations();
    let fills = Vec::from_iter(health(&fleet.members[0]).unwrap().peers.iter().map(|peer| {
        let held = fleet.files.iter().filter(|(cid, _)| after[*cid].contains(peer.peer.as_str()));
        held.map(|(_, content)| content.len() as f64).sum::<f64>() / peer.capacity as f64
    }));
    let (least, most) =
        fills.iter().fold((f64::MAX, 0.0), |(least, most), fill| (fill.min(least), fill.max(most)));
    let moved: usize = after.iter().map(|(cid, holders)| holders.difference(&before[cid]).count()).sum();
    println!(
        "{moved} copies have moved, {} were planned; the fills are {:.1} % apart",
        plan.copies,
        100.0 * (1.0 - least / most)
    );
    assert!(fills.len() == 6 && least >= 0.95 * most, "{fills:?}");
    assert!(moved.abs_diff(plan.copies as usize) <= moved / 5);
    assert!(pinned_there.iter().all(|cid| after[cid].contains(&named)));
    fleet.assert_readable(2);
}

fn a_lost_peer_is_replaced(fleet: &mut Cluster) {
    for peer in &mut fleet.members {
        peer.peer.stop().unwrap();
        peer.peer.set_variable("CLUSTER_REPINGRACEPERIOD", "5s");
    }
    // The one that is to be lost starts first, so that it is most likely the one that plans.
    fleet.members.iter_mut().rev().for_each(|peer| peer.peer.start().unwrap());
    fleet.until_whole("");
    let lost = fleet.id(5).to_owned();
    let began = Instant::now();
    fleet.members[5].peer.kill().unwrap();
    fleet.until_whole(&lost);
    println!("whole again {:.1?} after the kill", began.elapsed());
    fleet.assert_readable(2);
}

fn go_through_it_all(consensus: &'static str, files: usize) {
    let mut fleet = Cluster::start(consensus, &[Node, Kubo, Node, Kubo, Node], &WATCHFUL).unwrap();
    // The two Kubo daemons have the most free space, so they get all files.
    fleet.add(files, 2, &[]);
    fleet.until_whole("");
    a_short_stop_moves_nothing(&mut fleet);
    a_drain_keeps_every_minimum(&mut fleet);
    a_rebalance_evens_the_fills(&mut fleet);
    a_lost_peer_is_replaced(&mut fleet);
}

#[test]
#[ignore = "soak"]
fn two_thousand_files_with_the_merkle_crdt() {
    go_through_it_all("crdt", 2000);
}

#[test]
#[ignore = "soak"]
fn two_thousand_files_with_raft() {
    go_through_it_all("raft", 2000);
}
