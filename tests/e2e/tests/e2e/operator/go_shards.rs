//! Unpinning what Go IPFS Cluster has sharded (`docs/reference/behaviour.md`).

use cluster_e2e::operator::{run, until_prints};
use cluster_testkit::peer::{Holder::Kubo, TestPeer};

/// The roots `a` and `b` have one shard each, and share a third. Each pin's CID is in a file with its name.
const TWO_ROOTS: &str = r#"
    for name in a b a-shard b-shard shared; do echo "\"$name\"" | ipfs dag put >$name; done
    pin() {
        printf '{"cid":"%s","name":"%s","type":"%s","max_depth":%s,"reference":%s}\n' $(<$1) $1 $2 $3 $4 >>pins.json
    }
    pin shared shard-pin 1 null
    for root in a b; do
        printf '{"0":{"/":"%s"},"1":{"/":"%s"}}' $(<shared) $(<$root-shard) | ipfs dag put >$root-dag
        pin $root-shard shard-pin 1 "\"$(<shared)\""
        pin $root-dag clusterdag-pin 0 "\"$(<$root)\""
        pin $root meta-pin 0 "\"$(<$root-dag)\""
    done"#;

/// `change` is a script that alters `pins.json` before it is imported.
fn peer_with_two_roots(consensus: &'static str, change: &str) -> TestPeer {
    let mut peer = TestPeer::start_with_consensus(consensus, Kubo, &[]).unwrap();
    run(&peer, "", &format!("{TWO_ROOTS}\n{change}")).ok();
    peer.peer.stop().unwrap();
    run(&peer, "", "service state import --force pins.json").ok();
    peer.peer.start().unwrap();
    peer
}

#[track_caller]
fn until_left(peer: &TestPeer, names: &str) {
    until_prints(peer, "", "ctl pin ls | cut -d '|' -f 2 | tr -d ' ' | LC_ALL=C sort | xargs", names);
}

#[test]
fn a_meta_pin_takes_along_the_shards_that_no_other_root_has() {
    for consensus in ["crdt", "raft"] {
        let peer = peer_with_two_roots(consensus, "");
        until_left(&peer, "a a-dag a-shard b b-dag b-shard shared");
        run(&peer, "", "ctl pin rm --no-status $(<a)").ok();
        until_left(&peer, "b b-dag b-shard shared");
        run(&peer, "", "ctl pin rm --no-status $(<b)").ok();
        until_left(&peer, "");
    }
}

#[test]
fn a_meta_pin_that_expires_or_is_forced_takes_its_parts_along_too() {
    // Go gives the parts the expiry of their root.
    let expire = r#"sed -i "2,4s/}\$/,\"expire_at\":\"$(date -u -d '+15 seconds' +%FT%TZ)\"}/" pins.json"#;
    for consensus in ["crdt", "raft"] {
        let peer = peer_with_two_roots(consensus, expire);
        until_left(&peer, "b b-dag b-shard shared");
        run(&peer, "", "ctl pin rm --force --no-status $(<b)").ok();
        until_left(&peer, "");
    }
}

#[test]
fn shards_stay_beside_an_unreadable_cluster_dag_until_they_are_forced() {
    let lose_block =
        "sed -i s/$(<b-dag)/bafyreigaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa/ pins.json";
    let peer = peer_with_two_roots("crdt", lose_block);
    until_left(&peer, "a a-dag a-shard b b-dag b-shard shared");
    run(&peer, "", "ctl pin rm --no-status $(<a)").ok();
    until_left(&peer, "a-dag a-shard b b-dag b-shard shared");
    run(&peer, "", "ctl pin rm --no-status $(<a-shard)").fails_with("cannot unpin a shard");
    run(&peer, "", "for part in a-shard a-dag; do ctl pin rm --force --no-status $(<$part); done").ok();
    until_left(&peer, "b b-dag b-shard shared");
}

#[test]
fn an_expired_shard_holds_up_no_other_expiry() {
    let expire = r#"sed -i "1s/}\$/,\"expire_at\":\"$(date -u -d '+15 seconds' +%FT%TZ)\"}/" pins.json"#;
    let peer = peer_with_two_roots("crdt", expire);
    until_left(&peer, "a a-dag a-shard b b-dag b-shard shared");
    run(&peer, "", "ctl pin add --no-status --name brief --expire-in 16s bafkqaaa").ok();
    until_left(&peer, "a a-dag a-shard b b-dag b-shard shared");
}
