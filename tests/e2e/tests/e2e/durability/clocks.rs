//! Peers whose clocks are wrong (reference/behaviour.md#clocks).

use cluster_e2e::operator::{script, script_of, tenant, until_ok};
use cluster_testkit::{
    cluster::Cluster,
    peer::{Holder::Node, TestPeer},
};

#[test]
#[ignore = "needs faketime"]
fn a_clock_that_is_ahead_expires_nothing_and_holds_up_nobody() {
    let mut fleet = Cluster::start("crdt", &[Node, Node, Node], &[]).unwrap();
    let add = "echo kept | ctl add -Q --wait --expire-in 2160h -";
    let kept = script(&fleet.members[0], add).ok();
    let wrong = &mut fleet.members[2].peer;
    wrong.shift_clock("+365d");
    wrong.stop().and_then(|()| wrong.start()).unwrap();
    let named = format!("ctl health content | grep '{}.* ahead of the other writers'", wrong.id());
    for member in &fleet.members {
        until_ok(member, &format!("set +o pipefail; {named}"));
    }
    script(&fleet.members[0], "ctl pin add --no-status --expire-in 3s bafkqaaa").ok();
    until_ok(&fleet.members[0], &format!("test \"$(ctl pin ls | cut -d ' ' -f 1)\" = {kept}"));
}

fn until_expires_in_days(peer: &TestPeer, cid: &str, days: u64) {
    let expiry =
        format!("ctl --enc json pin ls {cid} | grep -o '\"expire_at\": *\"[^\"]*' | cut -d '\"' -f 4");
    let seconds_left = format!("$(date +%s -d \"$({expiry})\") - $(date +%s)");
    until_ok(peer, &format!("test $(( ({seconds_left} + 43200) / 86400 )) = {days}"));
}

#[test]
#[ignore = "needs faketime"]
fn a_clock_that_is_behind_shortens_no_life() {
    let mut fleet = Cluster::start("crdt", &[Node, Node, Node], &[]).unwrap();
    for member in &mut fleet.members[1..] {
        member.peer.shift_clock("+365d");
        member.peer.stop().and_then(|()| member.peer.start()).unwrap();
    }
    let behind = &fleet.members[0];
    until_ok(behind, "set +o pipefail; ctl health content | grep 'behind the other writers'");
    // The clock of `cluster-ctl` is behind too. By it, each of these expiries would have passed for the others.
    let right = &fleet.members[1];
    for form in ["", "--shard"] {
        let add = format!("echo late{form} | ctl add -Q {form} --replication 1 --expire-in 2160h -");
        let cid = script(behind, &add).ok();
        until_expires_in_days(right, &cid, 365 + 90);
        until_ok(behind, &format!("ctl pin edit --no-status --expire-in 240h {cid}"));
        until_expires_in_days(right, &cid, 365 + 10);
    }
}

#[test]
#[ignore = "needs faketime"]
fn a_leader_whose_clock_is_behind_holds_up_no_claim() {
    let mut fleet = Cluster::start("raft", &[Node, Node, Node], &[]).unwrap();
    let token = tenant(&fleet.members[0], "acme", "");
    for member in &mut fleet.members[1..] {
        member.peer.shift_clock("+1d");
        member.peer.stop().and_then(|()| member.peer.start()).unwrap();
    }
    let right = &fleet.members[1];
    until_ok(right, "set +o pipefail; ctl health content | grep 'behind the other writers'");
    until_ok(right, &format!("CLUSTER_TOKEN={token} ctl pin add --no-status --expire-in 3s bafkqaaa"));
    until_ok(right, "test $(ctl pin ls | wc -l) = 0");
}

#[test]
#[ignore = "needs faketime"]
fn a_voter_that_boots_with_its_clock_ahead_expires_no_claim() {
    let mut fleet = Cluster::start("raft", &[Node, Node, Node], &[]).unwrap();
    let token = tenant(&fleet.members[0], "acme", "");
    script_of(&fleet.members[0], &token, "ctl pin add --no-status --expire-in 2160h bafkqaaa").ok();
    for member in &mut fleet.members {
        member.peer.stop().unwrap();
    }
    fleet.members[0].peer.shift_clock("+365d");
    let [ahead, right, _] = &mut fleet.members[..] else { panic!("no three members") };
    std::thread::scope(|scope| {
        scope.spawn(|| right.peer.start().unwrap());
        ahead.peer.start().unwrap();
        until_ok(ahead, "ctl pin add --no-status bafkqaaa");
    });
    script(ahead, "ctl pin rm --no-status bafkqaaa || true").ok();
    script_of(right, &token, "ctl pin ls | grep bafkqaaa").ok();
}

/// The first peers get a later clock, so that the last one's is behind without having gone back.
fn what_is_removed_through_a_clock_that_is_behind_can_be_restored(consensus: &'static str, ahead: usize) {
    let mut fleet = Cluster::start(consensus, &vec![Node; ahead + 1], &[]).unwrap();
    let [acme, other] = ["acme", "other"].map(|name| tenant(&fleet.members[0], name, ""));
    script_of(&fleet.members[0], &acme, "echo page >page; ctl publish site page").ok();
    let cid = script_of(&fleet.members[0], &other, "echo own | ctl add -Q -").ok();
    let plain = script(&fleet.members[0], "echo plain | ctl add -Q -").ok();
    for member in &mut fleet.members[..ahead] {
        member.peer.shift_clock("+30d");
        member.peer.stop().and_then(|()| member.peer.start()).unwrap();
    }
    let behind = &fleet.members[ahead];
    // Until it has heard both new clocks, it takes the first of them for the wrong one.
    let verdict = if ahead == 1 { "ahead of that of" } else { "behind the other writers" };
    until_ok(behind, &format!("set +o pipefail; ctl health content | grep '{verdict}'"));
    until_ok(&fleet.members[0], "set +o pipefail; ctl health content | grep 'the clock of.* behind'");
    until_ok(behind, &format!("ctl pin rm --no-status {plain}"));
    until_ok(behind, &format!("CLUSTER_TOKEN={other} ctl pin rm --no-status {cid}"));
    script(behind, "ctl tenant rm --force acme").ok();

    until_ok(&fleet.members[0], "test $(ctl pin ls | wc -l) = 0");
    let behind = &mut fleet.members[ahead].peer;
    behind.shift_clock("+30d");
    behind.stop().and_then(|()| behind.start()).unwrap();
    let right = &fleet.members[0];
    until_ok(right, "ctl health content >health; ! grep clock health");
    script_of(right, &other, &format!("ctl pin ls --removed | grep {cid} && ctl pin restore {cid}")).ok();
    script(right, "ctl tenant restore acme && ctl name export --tenant acme site -o key").ok();
    until_ok(&fleet.members[ahead], &format!("ctl pin restore {plain}"));
    until_ok(right, "test $(ctl pin ls | wc -l) = 3");
}

#[test]
#[ignore = "needs faketime"]
fn removals_through_an_outvoted_clock_can_be_undone() {
    what_is_removed_through_a_clock_that_is_behind_can_be_restored("crdt", 2);
}

#[test]
#[ignore = "needs faketime"]
fn removals_through_one_of_two_clocks_can_be_undone() {
    what_is_removed_through_a_clock_that_is_behind_can_be_restored("crdt", 1);
}

#[test]
#[ignore = "needs faketime"]
fn removals_through_one_of_two_clocks_can_be_undone_with_raft() {
    what_is_removed_through_a_clock_that_is_behind_can_be_restored("raft", 1);
}

#[test]
#[ignore = "needs faketime"]
fn a_clock_that_is_ahead_prolongs_no_life_and_refuses_no_edit() {
    let mut fleet = Cluster::start("crdt", &[Node, Node, Node], &[]).unwrap();
    let wrong = &mut fleet.members[2].peer;
    wrong.shift_clock("+365d");
    wrong.stop().and_then(|()| wrong.start()).unwrap();
    let ahead = &fleet.members[2];
    until_ok(ahead, "set +o pipefail; ctl health content | grep 'ahead of the other writers'");
    for form in ["", "--shard"] {
        let add = format!("echo early{form} | ctl add -Q {form} --replication 1 --expire-in 2160h -");
        let cid = script(ahead, &add).ok();
        script(ahead, &format!("ctl pin edit --no-status --name renamed {cid}")).ok();
        script(ahead, &format!("ctl pin rm --no-status {cid}; ctl pin restore {cid}")).ok();
        until_expires_in_days(&fleet.members[0], &cid, 90);
    }
}
