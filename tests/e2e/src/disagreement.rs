//! Starts peers whose settings contradict each other, and reads their logs.
#![allow(clippy::unwrap_used, reason = "a failure here fails the calling test")]

use cluster_testkit::{
    cluster::{Cluster, random_secret},
    mock_kubo::MockKubo,
    peer::{Mock, Program, TestPeer},
    waiting::holds_within,
};
use std::time::Duration;

const OTHER_TOPIC: &str = "cannot sync the pinset with a connected peer";

/// Logged when trust is one-sided.
pub const NOT_TRUSTED: &str = "a trusted member does not trust this peer";

/// Logged with the settings at each start.
pub const START: &str = "starting with these settings, which should be the same on all peers";

/// Starts a peer of `program` with a setting of its own, and one of ours that joins it.
pub fn start_with(program: Program, setting: (&str, &str)) -> Cluster<MockKubo> {
    let variables = [
        ("CLUSTER_PEERWATCHINTERVAL", "500ms"),
        ("CLUSTER_MONITORPINGINTERVAL", "1s"),
        ("CLUSTER_CRDT_REBROADCASTINTERVAL", "1s"),
    ];
    let mut cluster = Cluster::new(&variables).unwrap().program(program);
    cluster.grow(Mock, &[setting]).unwrap().peer.start().unwrap();
    cluster.program(Program::Ours).with_members([Mock]).unwrap()
}

/// Returns the lines of the log that contain these words.
pub fn logged(peer: &TestPeer<MockKubo>, words: &str) -> Vec<String> {
    peer.peer.log_text().lines().filter(|line| line.contains(words)).map(str::to_owned).collect()
}

/// Waits for a log line that contains `words`, and lets the mocks answer meanwhile.
pub async fn until_logged(peer: &TestPeer<MockKubo>, words: &str) {
    let is_logged = holds_within(Duration::from_secs(90), async || !logged(peer, words).is_empty()).await;
    assert!(is_logged, "{words:?} is not logged\n{}", peer.peer.log_text());
}

/// Asserts that member `number` logs `words` once, and names the other member there.
pub async fn assert_blames(cluster: &Cluster<MockKubo>, number: usize, words: &str) {
    until_logged(&cluster.members[number], words).await;
    let logged = logged(&cluster.members[number], words);
    assert!(logged.len() == 1 && logged[0].contains(cluster.id(1 - number)), "{logged:?}");
}

/// Joins our peers to peers that run `program` with conflicting settings, and checks what our peers log.
pub async fn disagreements_with(program: Program) {
    // The peer that trusts nobody must be the bootstrap peer: if it joined the other peer, it would implicitly trust
    // it.
    let one_sided = start_with(program, ("CLUSTER_CRDT_TRUSTEDPEERS", ""));
    assert_blames(&one_sided, 1, NOT_TRUSTED).await;

    let two_topics = start_with(program, ("CLUSTER_CRDT_CLUSTERNAME", "another"));
    assert_blames(&two_topics, 1, OTHER_TOPIC).await;
    let trusting = &one_sided.members[1];
    let joining = &two_topics.members[1];
    assert_eq!(logged(joining, START).len(), 1);
    assert!(logged(joining, START)[0].contains("cluster_name=\"ipfs-cluster\" trusted=everyone"));
    assert!(logged(trusting, OTHER_TOPIC).is_empty() && logged(joining, NOT_TRUSTED).is_empty());

    let two_secrets = start_with(program, ("CLUSTER_SECRET", &random_secret().unwrap()));
    until_logged(&two_secrets.members[1], "cluster.secret").await;
}
