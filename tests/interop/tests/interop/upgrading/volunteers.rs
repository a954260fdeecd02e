//! A volunteer of 0.6.0 has no list of the blocks that the cluster has shown it.

use cluster_e2e::operator::{script, until_ok};
use cluster_testkit::{
    cluster::{Cluster, WATCHFUL},
    peer::{
        Holder::{Kubo, Node},
        Program,
    },
    programs::Programs,
};

#[test]
#[ignore = "needs release-0.6"]
fn an_upgraded_follower_gives_back_what_it_had_fetched_and_leaves_a_later_pin() {
    let cluster = Cluster::new(&WATCHFUL).unwrap().program(Program::Release("CLUSTER_0_6_BIN"));
    let mut host = cluster.with_peers(&[Node], &[]).unwrap().members.remove(0);
    let follows = [("CLUSTER_FOLLOWERMODE", "true"), ("CLUSTER_FOLLOWERVOLUNTEER", "true")];
    let mut volunteer = host.add_peer(Kubo, &follows).unwrap();
    let root = script(&host, "head -c 1MB /dev/urandom >film; ctl add -Q --local film").ok();
    volunteer.until_pinned(&root).unwrap();

    for member in [&mut host, &mut volunteer] {
        member.peer.stop().unwrap();
        member.peer.set_program(&Programs::build().unwrap().service);
    }
    script(&host, "rm -r peer/blocks").ok();
    volunteer.peer.start().and_then(|()| host.peer.start()).unwrap();
    until_ok(&host, &format!("ctl get --force -o copy {root}; cmp copy film"));

    let kubo = volunteer.ipfs.kubo.as_ref().unwrap();
    let is_named = || Ok(kubo.ipfs(&["pin", "ls", "--names", &root])?.contains(volunteer.peer.id()));
    volunteer.until("the pin has the follower's name", is_named).unwrap();
    kubo.ipfs(&["pin", "add", &root]).unwrap();
    host.ctl(&["pin", "rm", "--no-status", &root]).unwrap();
    until_ok(
        &volunteer,
        &format!("ctl status --local >listed; test $(grep -c {root} listed) = 0; test -z \"$(ctl pin ls)\""),
    );
    assert!(kubo.pins("recursive").unwrap().contains(&root));
}
