//! Sharded roots beside peers of 0.5.0, which know none.

use cluster_e2e::operator::{script, until_ok};
use cluster_testkit::{
    cluster::Cluster,
    peer::{Holder::Node, Program, TestPeer},
    programs::Programs,
};
use std::path::Path;

const ADD: &str = "ctl add -Q --shard --shard-size 300KB --wait --replication -1 film";

fn switch(peer: &mut TestPeer, program: &Path) {
    peer.peer.set_program(program);
    peer.peer.stop().and_then(|()| peer.peer.start()).unwrap();
}

#[test]
#[ignore = "needs release-0.5"]
fn shards_wait_for_the_upgrade_from_0_5_and_survive_a_downgrade() {
    let (old, new) = (Program::Release("CLUSTER_0_5_BIN"), Programs::build().unwrap().service);
    let mut cluster = Cluster::new(&[]).unwrap().program(old).with_peers(&[Node; 2], &[]).unwrap();
    let mut follower = cluster.members[0].add_peer(Node, &[("CLUSTER_FOLLOWERMODE", "true")]).unwrap();
    let [first, second] = &mut cluster.members[..] else { unreachable!() };
    script(first, "head -c 2MB /dev/urandom >film").ok();
    script(first, ADD).fails_with("upgrade it");
    switch(first, &new);
    until_ok(first, &format!("{ADD} 2>&1 | grep -i upgrade"));
    switch(second, &new);
    until_ok(first, &format!("{ADD} >root"));
    let root = script(first, "cat root").ok();
    follower.until("the old follower holds the shards", || Ok(follower.own_blocks(&root).is_ok())).unwrap();

    switch(second, &old.service().unwrap());
    until_ok(second, "ctl ipfs gc --local");
    assert!(second.own_blocks(&root).is_ok());
    for peer in [second, &mut follower] {
        switch(peer, &new);
        until_ok(peer, &format!("ctl status --local | grep {root}"));
        peer.peer.stop().and_then(|()| peer.peer.run(&["state", "check"])).unwrap();
    }
}
