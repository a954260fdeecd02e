//! Settings for all peers (reference/configuration.md#settings-for-all-peers).

use cluster_e2e::operator::{script, script_of, tenant, until_prints};
use cluster_testkit::{
    cluster::{Cluster, WATCHFUL},
    peer::{Holder::Node, TestPeer},
};

/// Prints the factors that a new pin gets.
const NEW_FACTORS: &str = r#"ctl --enc json pin ls $(head -c 99 /dev/urandom | ctl add -Q -) | grep -o 'factor_m..": [-0-9]*' | cut -d' ' -f2 | xargs"#;

fn they_apply_without_a_restart_also_on_a_peer_that_was_off(consensus: &'static str) {
    let mut cluster = Cluster::start(consensus, &[Node; 3], &WATCHFUL).unwrap();
    let [first, second, third] = &mut cluster.members[..] else { unreachable!() };
    script(first, "ctl config set replication_factor_min=2").fails_with("give both");
    third.peer.kill().unwrap();
    until_prints(first, "", "ctl health metrics ping | wc -l", "2");
    let set = script(first, "ctl config set replication_factor_min=1 replication_factor_max=2");
    assert!(set.err.contains(&format!("({}) does not respond", third.peer.id())), "{set:?}");
    until_prints(second, "", "ctl config get replication_factor_max", "2");
    assert_eq!(script(second, NEW_FACTORS).ok(), "1 2");
    assert_eq!(script_of(second, &tenant(second, "team", ""), NEW_FACTORS).ok(), "1 2");
    assert!(script(first, "ctl audit").out.contains("set replication_factor_max=2"));
    third.peer.start().unwrap();
    until_prints(third, "", NEW_FACTORS, "1 2");
    until_prints(third, "", "service config check | grep -c '^replication_factor_m.* # cluster'", "2");
    assert!(!script(third, "service doctor").out.contains("replication_factor"));

    script(third, "ctl config unset replication_factor_max").ok();
    until_prints(first, "", NEW_FACTORS, "-1 -1");
    until_prints(first, "", "service config get replication_factor_max", "-1");
}

#[test]
fn they_apply_with_the_merkle_crdt() {
    they_apply_without_a_restart_also_on_a_peer_that_was_off("crdt");
}

#[test]
fn they_apply_with_raft() {
    they_apply_without_a_restart_also_on_a_peer_that_was_off("raft");
}

#[test]
fn a_shorter_grace_period_heals_a_peer_that_is_silent_already() {
    let mut cluster = Cluster::start("crdt", &[Node; 3], &WATCHFUL).unwrap();
    cluster.add(3, 2, &[1, 2]);
    cluster.until_whole("");
    cluster.members[2].peer.kill().unwrap();
    cluster.ctl(&["config", "set", "repin_grace_period", "1s"]);
    cluster.until_whole(cluster.id(2));
}

#[test]
fn a_backup_carries_them() {
    let mut peer = TestPeer::start(Node, &[]).unwrap();
    script(&peer, "ctl config set repin_grace_period=2d; echo word >phrase; ctl backup --passphrase-file phrase all.age").ok();
    peer.peer.stop().unwrap();
    script(&peer, "service state cleanup -f; rm peer/cluster-settings.json; service state restore -f --passphrase-file phrase all.age").ok();
    peer.peer.start().unwrap();
    assert_eq!(script(&peer, "ctl config get repin_grace_period").ok(), "48h0m0s");
}
