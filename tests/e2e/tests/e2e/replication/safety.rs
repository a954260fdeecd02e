//! Tests that a verdict rests on evidence, that a peer which may be behind destroys nothing, and that a removed peer has no
//! say (docs/internals/adr/0022-safety-checks-fail-closed.md).

mod acts;
mod disks;
mod trust;

use cluster_client::api_types::{Drain, History};
use cluster_testkit::{
    cluster::{Cluster, health},
    peer::{
        Holder::{Kubo, Node},
        TestPeer,
    },
};

const BRISK: [(&str, &str); 3] = [
    ("CLUSTER_MONITORPINGINTERVAL", "1s"),
    ("CLUSTER_PINRECOVERINTERVAL", "1s"),
    ("CLUSTER_IPFSHTTP_PINTIMEOUT", "3s"),
];

/// Runs `cluster-ctl`, and returns its exit status and all that it prints.
fn verdict(peer: &TestPeer, arguments: &[&str]) -> (i32, String) {
    let output = peer.ctl_output(arguments).unwrap();
    (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

/// Waits until the report on the drain of `peer` passes `holds`, and returns it.
fn until_drain(judge: &TestPeer, peer: &str, holds: impl Fn(&Drain) -> bool) -> Drain {
    let mut drain = Drain::default();
    let waited = judge.until("the drain gets on", || {
        drain = serde_json::from_slice(&judge.rest("GET", &format!("/peers/{peer}/drain"))?.body)?;
        Ok(holds(&drain))
    });
    waited.unwrap_or_else(|error| panic!("{drain:#?}\n{error}"));
    drain
}

fn until_safe(peer: &TestPeer) {
    peer.until("health is safe", || Ok(health(peer)?.safe))
        .unwrap_or_else(|error| panic!("{:#?}\n{error}", health(peer)));
}

fn until_listed(peer: &TestPeer, text: &str) {
    peer.until(text, || Ok(peer.ctl(&["pin", "ls"]).is_ok_and(|pins| pins.contains(text)))).unwrap();
}

#[test]
fn a_silent_peer_is_not_known_to_be_safe_and_unsent_pins_are_collected() {
    let batching =
        [("CLUSTER_CRDT_BATCHING_MAXBATCHSIZE", "500"), ("CLUSTER_CRDT_BATCHING_MAXBATCHAGE", "1h")];
    let mut fleet = Cluster::start("crdt", &[Node, Node], &[&BRISK[..], &batching].concat()).unwrap();
    let leaving = fleet.id(1).to_owned();
    let file = fleet.members[1].path("file");
    std::fs::write(&file, "before the drain").unwrap();
    let before = fleet.members[1].add(&file, &[]).unwrap();
    assert!(fleet.ctl(&["peers", "drain", "--wait", &leaving]).contains("safe to switch off"));
    std::fs::write(&file, "after the verdict").unwrap();
    let after = fleet.members[1].add(&file, &[]).unwrap();
    fleet.members[1].peer.kill().unwrap();
    for cid in [before, after] {
        fleet.members[0].until_pinned(&cid).unwrap();
    }
    let drain = until_drain(&fleet.members[0], &leaving, |drain| drain.silent);
    assert!(!drain.safe_to_switch_off && drain.not_known.is_some(), "{drain:?}");
    let (status, said) = verdict(&fleet.members[0], &["peers", "rm", &leaving]);
    assert!(status != 0 && said.contains("412") && said.contains("peers rm --forget"), "{said}");
}

#[test]
fn a_pin_that_only_the_daemon_has_holds_up_a_drain_until_it_is_pinned_again() {
    let mut fleet = Cluster::start("crdt", &[Node, Kubo], &BRISK).unwrap();
    let leaving = fleet.id(1).to_owned();
    let stray = fleet.members[1].ipfs.kubo.as_ref().unwrap().add_random(1000).unwrap();
    fleet.members[1].ipfs.kubo.as_ref().unwrap().ipfs(&["pin", "add", &stray]).unwrap();
    fleet.add(1, 1, &[1]);
    fleet.ctl(&["peers", "drain", &leaving]);
    let drain = until_drain(&fleet.members[0], &leaving, |drain| !drain.unknown_pins.is_empty());
    assert!(
        !drain.safe_to_switch_off && drain.unknown_pins[0].as_str() == stray && drain.pins_left == 1,
        "{drain:?}"
    );
    fleet.ctl(&["pin", "add", "--no-status", "--replication", "1", &stray]);
    until_drain(&fleet.members[0], &leaving, |drain| drain.safe_to_switch_off);
    fleet.members[0].own_blocks(&stray).unwrap();
}

#[test]
fn two_members_of_raft_keep_their_majority_when_one_is_drained() {
    let mut fleet = Cluster::start("raft", &[Node, Node], &BRISK).unwrap();
    fleet.add(2, 1, &[0]);
    fleet.members[1].ctl(&["peers", "drain", "--wait", fleet.id(0)]).unwrap();
    let mut gone = fleet.members.remove(0);
    gone.peer.kill().unwrap();
    fleet.ctl(&["peers", "rm", gone.peer.id()]);
    fleet.assert_readable(1);
}

#[test]
fn a_peer_that_starts_alone_expires_and_collects_nothing() {
    let mut fleet = Cluster::start("crdt", &[Node, Node], &BRISK).unwrap();
    let cid = fleet.add(1, 1, &[1]).remove(0);
    fleet.ctl(&[
        "pin",
        "add",
        "--no-status",
        "--replication",
        "1",
        "--name",
        "mortal",
        "--expire-in",
        "8s",
        &cid,
    ]);
    until_listed(&fleet.members[1], "mortal");
    fleet.members[1].peer.kill().unwrap();
    fleet.ctl(&["pin", "add", "--no-status", "--replication", "1", "--name", "kept", &cid]);
    fleet.members[0].peer.stop().unwrap();
    fleet.members[1].peer.start().unwrap();
    let (status, said) = verdict(&fleet.members[1], &["health", "content"]);
    assert!(status == 4 && said.starts_with("NOT KNOWN") && said.contains(fleet.id(0)), "{status}: {said}");
    let (_, said) = verdict(&fleet.members[1], &["ipfs", "gc", "--local"]);
    assert!(said.contains("catch_up_timeout"), "{said}");
    fleet.members[0].peer.start().unwrap();
    until_listed(&fleet.members[1], "kept");
    until_safe(&fleet.members[1]);
    fleet.assert_readable(1);
    let (status, said) = verdict(&fleet.members[1], &["health", "content"]);
    assert!(status == 0 && said.contains("survives the loss of 0 peers"), "{said}");
}

#[test]
fn a_peer_that_never_met_a_silent_writer_neither_says_safe_nor_vouches() {
    let mut fleet = Cluster::start("crdt", &[Node, Node], &BRISK).unwrap();
    let mut old_member = fleet.members.remove(1);
    old_member.peer.stop().unwrap();
    let mut silent = fleet.members[0].add_peer(Node, &BRISK).unwrap();
    until_safe(&fleet.members[0]);
    let mut host = fleet.members.remove(0);
    host.peer.stop().unwrap();
    silent.ctl(&["pin", "add", "--no-status", "--name", "unseen", "bafkqaaa"]).unwrap();
    silent.peer.kill().and_then(|()| host.peer.start()).and_then(|()| old_member.peer.start()).unwrap();
    let mut first = host.add_peer(Node, &BRISK).unwrap();
    let second = first.add_peer(Node, &BRISK).unwrap();
    let none_knows = |peers: [&TestPeer; 4]| {
        std::thread::scope(|scope| {
            for asked in peers.map(|peer| scope.spawn(|| verdict(peer, &["health", "content"]))) {
                let (status, said) = asked.join().unwrap();
                assert!(status == 4 && said.starts_with("NOT KNOWN"), "{status}: {said}");
            }
        });
    };
    none_knows([&host, &old_member, &first, &second]);
    for restarted in [&mut first, &mut host] {
        restarted.peer.stop().and_then(|()| restarted.peer.start()).unwrap();
    }
    none_knows([&host, &old_member, &first, &second]);
    silent.peer.start().unwrap();
    until_safe(&second);
    assert!(second.ctl(&["pin", "ls"]).unwrap().contains("unseen"));
}

#[test]
fn a_surplus_copy_heals_a_pin_that_a_rename_has_given_back_to_a_removed_peer() {
    let mut fleet = Cluster::start("crdt", &[Node, Node, Node], &BRISK).unwrap();
    let cid = fleet.add(1, 1, &[2]).remove(0);
    until_listed(&fleet.members[1], &cid);
    fleet.members[1].peer.stop().unwrap();
    fleet.ctl(&["peers", "rm", "--forget", fleet.id(2)]);
    fleet.members.pop();
    fleet.members[0].peer.stop().unwrap();
    fleet.members[1].peer.start().unwrap();
    fleet.members[1]
        .ctl(&["pin", "add", "--no-status", "--replication", "1", "--name", "renamed", &cid])
        .unwrap();
    fleet.members[0].peer.start().unwrap();
    until_listed(&fleet.members[0], "renamed");
    fleet.until_whole("");
    fleet.assert_readable(1);
}

#[test]
fn importing_the_first_file_again_brings_a_removed_pin_back() {
    let mut fleet = Cluster::start("crdt", &[Node], &BRISK).unwrap();
    let cid = fleet.add(1, -1, &[]).remove(0);
    let file = fleet.members[0].path("pins.json").display().to_string();
    let import = |peer: &mut TestPeer| {
        peer.peer.run(&["state", "import", "--force", &file]).and_then(|_| peer.peer.start()).unwrap();
    };
    fleet.members[0]
        .peer
        .stop()
        .and_then(|()| fleet.members[0].peer.run(&["state", "export", "-f", &file]))
        .unwrap();
    import(&mut fleet.members[0]);
    fleet.add_peer(Node, &BRISK).unwrap();
    until_listed(&fleet.members[1], &cid);
    fleet.members[1].ctl(&["pin", "rm", "--no-status", &cid]).unwrap();
    fleet.members[0].peer.stop().unwrap();
    import(&mut fleet.members[0]);
    until_listed(&fleet.members[1], &cid);
}

#[test]
#[ignore = "needs faketime"]
fn a_pruning_with_the_clock_a_year_ahead_does_not_stop_the_regular_ones() {
    let mut fleet = Cluster::start("crdt", &[Node], &[("CLUSTER_CRDT_PRUNEINTERVAL", "1s")]).unwrap();
    let mut prunings = Vec::new();
    for offset in ["+365d", "+0"] {
        let peer = &mut fleet.members[0].peer;
        peer.shift_clock(offset);
        peer.stop().and_then(|()| peer.start()).unwrap();
        (0..3).for_each(|_| drop(fleet.add(1, -1, &[])));
        let history = || {
            serde_json::from_slice::<History>(&fleet.members[0].rest("GET", "/history").unwrap().body)
                .unwrap()
        };
        fleet.members[0].until("the history is pruned", || Ok(history().blocks == 1)).unwrap();
        prunings.push(history().pruned_at.to_string());
    }
    assert!(prunings[1] < prunings[0], "{prunings:?}");
}
