//! Go's `ipfs-cluster-ctl` uses our REST API over libp2p.

use cluster_e2e::operator::Ran;
use cluster_testkit::{
    cids::made_up_cid,
    old_stores::owner,
    peer::TestPeer,
    ports::{free_ports, loopback},
    programs::GoPrograms,
};
use std::process::Command;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs go-cluster"]
async fn gos_ctl_reaches_a_peer_by_the_id_of_its_api() {
    const USER: &str = "alice:pa55word";
    let identity = owner().unwrap();
    let [address] = free_ports().unwrap().map(loopback);
    let [id, key] = ["id", "private_key"].map(|part| identity[part].as_str().unwrap());
    let variables = [
        ("CLUSTER_RESTAPI_LIBP2PLISTENMULTIADDRESS", &*address),
        ("CLUSTER_RESTAPI_ID", id),
        ("CLUSTER_RESTAPI_PRIVATEKEY", key),
        ("CLUSTER_RESTAPI_BASICAUTHCREDENTIALS", USER),
    ];
    let one = TestPeer::with_mock(&variables).await.unwrap();
    for cid in (0..3).map(|number| made_up_cid(number).unwrap().to_string()) {
        one.ctl(&["--basic-auth", USER, "--force-http", "pin", "add", "--no-status", &cid]).unwrap();
    }
    let go = |arguments: &[&str]| {
        let mut ctl = Command::new(GoPrograms::given().unwrap().ctl);
        Ran::of(ctl.args(["--host", &format!("{address}/p2p/{id}"), "--basic-auth", USER]).args(arguments))
            .ok()
    };
    assert!(go(&["id"]).starts_with(one.peer.id()));
    assert_eq!(go(&["pin", "ls"]).lines().count(), 3);
}
