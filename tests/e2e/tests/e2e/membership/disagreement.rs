//! Peers whose settings contradict each other: their logs must say what is wrong.

use cluster_e2e::disagreement::{
    NOT_TRUSTED, START, assert_blames, disagreements_with, logged, start_with, until_logged,
};
use cluster_testkit::{
    cluster::random_secret,
    peer::{Mock, Program},
};

const NOT_TAKEN: &str = "ignoring changes of the pinset from an untrusted peer";
const OTHER_SECRET: &str = "most likely the other side has a different cluster secret";

#[tokio::test]
async fn disagreement_on_trust_topic_and_secret_is_logged() {
    disagreements_with(Program::Ours).await;
}

#[tokio::test]
async fn both_sides_log_one_sided_trust_and_different_secrets() {
    let cluster = start_with(Program::Ours, ("CLUSTER_CRDT_TRUSTEDPEERS", ""));
    let distrusts = &cluster.members[0];
    let trusts = &cluster.members[1];
    let cid = "bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy";
    trusts.ctl(&["pin", "add", "--no-status", cid]).unwrap();
    assert_blames(&cluster, 1, NOT_TRUSTED).await;
    assert_blames(&cluster, 0, NOT_TAKEN).await;
    assert!(logged(distrusts, START)[0].contains("trusted=[]"));

    let mut stranger = cluster.make(Mock, &[("CLUSTER_SECRET", &random_secret().unwrap())]).unwrap();
    stranger.peer.join(&[trusts.peer.swarm_address()]);
    stranger.peer.start().unwrap();
    until_logged(trusts, OTHER_SECRET).await;
    until_logged(&stranger, "cluster.secret").await;
}
