//! Peers whose settings contradict each other: their logs must say what is wrong.

use cluster_e2e::disagreement::{LIMIT, Loner, NOT_TRUSTED, START, disagreements_with};
use cluster_testkit::{cluster::random_secret, programs::Programs, waiting::holds_within};

const NOT_TAKEN: &str = "ignoring changes of the pinset from an untrusted peer";
const OTHER_SECRET: &str = "most likely the other side has a different cluster secret";

#[tokio::test]
async fn disagreement_on_trust_topic_and_secret_is_logged() {
    let program = Programs::build().unwrap().service;
    disagreements_with(&program).await;
}

#[tokio::test]
async fn both_sides_log_one_sided_trust_and_different_secrets() {
    let program = Programs::build().unwrap().service;
    let secret = random_secret().unwrap();
    let nobody = [("CLUSTER_CRDT_TRUSTEDPEERS", "")];
    let distrusts = Loner::start(&program, &secret, &nobody, None).await;
    let trusts = Loner::start(&program, &secret, &[], Some(&distrusts)).await;
    let cid = "bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy";
    trusts.0.ctl(&["pin", "add", "--no-status", cid]).unwrap();
    trusts.until_logged(NOT_TRUSTED, &distrusts).await;
    distrusts.until_logged(NOT_TAKEN, &trusts).await;
    assert!(distrusts.logged(START)[0].contains("trusted=[]"));

    let stranger = Loner::start(&program, &random_secret().unwrap(), &[], Some(&trusts)).await;
    let both_log =
        async || !trusts.logged(OTHER_SECRET).is_empty() && !stranger.logged("cluster.secret").is_empty();
    let is_logged = holds_within(LIMIT, both_log).await;
    assert!(is_logged, "{}\n{}", trusts.0.peer.log_text(), stranger.0.peer.log_text());
}
