//! Nothing looks better than it is, and a healthy cluster raises no alarm (reference/copies.md#is-the-content-safe).

use cluster_e2e::metrics::scrape;
use cluster_e2e::operator::{
    PINNING, Ran, answer, ctl, script, script_of, script_with_ipfs, tenant, until_ok, until_ran,
};
use cluster_testkit::{
    cids::made_up_cid,
    cluster::{Cluster, WATCHFUL},
    peer::{Holder::Node, TestPeer},
    ports::{free_ports, loopback},
};

#[test]
fn a_tenants_list_does_not_call_a_pin_without_a_copy_pinned() {
    let mut cluster = Cluster::start("crdt", &[Node; 2], &WATCHFUL).unwrap();
    let [asked, holder] = &mut cluster.members[..] else { unreachable!() };
    holder.ctl(&["peers", "drain", asked.peer.id()]).unwrap();
    let token = tenant(holder, "acme", "--replication 1");
    let cid = script_of(holder, &token, "echo text | ctl add -Q --wait -").ok();
    let is_listed_as_pinned =
        |asked: &TestPeer| answer(asked, PINNING, &token, "GET /pins?status=pinned").1.contains(&cid);
    asked.until("it is pinned", || Ok(is_listed_as_pinned(asked))).unwrap();

    holder.peer.kill().and_then(|()| asked.peer.stop()).unwrap();
    asked.peer.shift_clock("+1h");
    asked.peer.start().unwrap();
    let (status, list) = answer(asked, PINNING, &token, "GET /pins?status=queued,pinning,failed");
    assert!(status == 200 && list.contains(&cid), "{list}");
    assert!(!is_listed_as_pinned(asked));
}

#[test]
fn a_kubo_that_is_full_of_other_blocks_is_a_problem() {
    let peer = TestPeer::with_kubo(&WATCHFUL).unwrap();
    peer.ipfs.add_random(2_000_000).unwrap();
    peer.ipfs.ipfs(&["config", "Datastore.StorageMax", "1MB"]).unwrap();
    let health = || ctl(&peer.peer, &["health", "content"]).out;
    peer.until("it is full", || Ok(health().contains("is full, and gets no new pins"))).unwrap();
}

#[test]
fn a_peer_that_was_removed_while_it_was_off_says_so() {
    a_removed_peer_says_so(":");
}

#[test]
fn a_removed_peer_says_so_after_a_rotation_too() {
    a_removed_peer_says_so("ctl secret rotate");
}

fn a_removed_peer_says_so(next_step: &str) {
    let mut cluster = Cluster::start("crdt", &[Node; 2], &WATCHFUL).unwrap();
    let [staying, removed] = &mut cluster.members[..] else { unreachable!() };
    removed.peer.stop().unwrap();
    staying.ctl(&["peers", "rm", "--forget", "--force", removed.peer.id()]).unwrap();
    script(staying, next_step).ok();
    removed.peer.start().unwrap();
    for command in ["ctl health content", "ctl peers ls --all"] {
        let says_removed = |ran: Ran| ran.code != 0 && (ran.out + &ran.err).contains("was removed");
        until_ran(removed, command, || script(removed, command), says_removed);
    }
}

#[test]
fn steady_writes_to_a_file_system_raise_no_alarm() {
    let factors = [("CLUSTER_REPLICATIONFACTORMIN", "2"), ("CLUSTER_REPLICATIONFACTORMAX", "2")];
    let cluster = Cluster::start("crdt", &[Node; 2], &factors).unwrap();
    let peer = &cluster.members[0];
    until_ok(peer, "ctl health content");
    let write = "echo $round | ipfs files write --create --truncate /note";
    script_with_ipfs(peer, &format!("for round in $(seq 20); do {write}; ctl health content; done")).ok();
}

#[test]
fn a_new_pin_that_has_lost_its_only_copy_does_not_count_as_arriving() {
    let [port] = free_ports().unwrap();
    let address = loopback(port);
    let metrics = [("CLUSTER_METRICS_ENABLESTATS", "true"), ("CLUSTER_METRICS_PROMETHEUSENDPOINT", &address)];
    let mut peer = TestPeer::start(Node, &[&metrics[..], &WATCHFUL].concat()).unwrap();
    script(&peer, "head -c 50K /dev/urandom | ctl add -Q --wait -").ok();
    peer.peer.stop().unwrap();
    script(&peer, "rm -r peer/blocks").ok();
    peer.peer.start().unwrap();
    let never_added = made_up_cid(1).unwrap().to_string();
    peer.ctl(&["pin", "add", "--no-status", &never_added]).unwrap();

    let are_told_apart = || {
        let figures = scrape(port);
        let pins = |name| figures.get(&format!("ipfscluster_content_pins_{name}")).copied();
        Ok(pins("no_copy") == Some(2.0) && pins("arriving") == Some(1.0))
    };
    peer.until("only the pin that was never added is arriving", are_told_apart).unwrap();
}
