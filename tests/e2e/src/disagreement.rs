//! Starts peers whose settings contradict each other, and reads their logs.
#![allow(clippy::unwrap_used, reason = "a failure here fails the calling test")]

use cluster_testkit::{
    cluster::random_secret,
    mock_kubo::MockKubo,
    peer::{PeerTemplate, TestPeer},
    programs::Programs,
    waiting::holds_within,
};
use std::{path::Path, time::Duration};

const OTHER_TOPIC: &str = "cannot sync the pinset with a connected peer";

/// How long to wait for a log line.
pub const LIMIT: Duration = Duration::from_secs(90);

/// Logged when trust is one-sided.
pub const NOT_TRUSTED: &str = "a trusted member does not trust this peer";

/// Logged with the settings at each start.
pub const START: &str = "starting with these settings, which should be the same on all peers";

/// A peer with its own mock IPFS daemon.
pub struct Loner(pub TestPeer<MockKubo>);

impl Loner {
    /// Starts a peer of `program`. `more` sets variables for it.
    pub async fn start(program: &Path, secret: &str, more: &[(&str, &str)], joins: Option<&Self>) -> Self {
        let ipfs = MockKubo::start().await.unwrap();
        let variables = [
            ("CLUSTER_SECRET", secret),
            ("CLUSTER_PEERWATCHINTERVAL", "500ms"),
            ("CLUSTER_MONITORPINGINTERVAL", "1s"),
            ("CLUSTER_CRDT_REBROADCASTINTERVAL", "1s"),
        ];
        let mut one =
            PeerTemplate::of_program(program.to_owned(), "crdt", &variables).make(ipfs, more).unwrap();
        one.peer.join(joins.map(|other| other.0.peer.swarm_address()).as_slice());
        Self(one.started().unwrap())
    }

    /// Returns the lines of the log that contain these words.
    pub fn logged(&self, words: &str) -> Vec<String> {
        self.0.peer.log_text().lines().filter(|line| line.contains(words)).map(str::to_owned).collect()
    }

    /// Waits for a log line that contains `words`. Asserts that there is only one, and that it names the peer `of`.
    pub async fn until_logged(&self, words: &str, of: &Self) {
        let is_logged = holds_within(LIMIT, async || !self.logged(words).is_empty()).await;
        assert!(is_logged, "{words:?} is not logged\n{}", self.0.peer.log_text());
        let logged = self.logged(words);
        println!("{logged:?}");
        assert!(logged.len() == 1 && logged[0].contains(of.0.peer.id()), "{logged:?}");
    }
}

/// Joins our peers to peers that run `program` with conflicting settings, and checks what our peers log.
pub async fn disagreements_with(program: &Path) {
    let ours = Programs::build().unwrap().service;
    let secret = random_secret().unwrap();

    // The peer that trusts nobody must be the bootstrap peer: if it joined the other peer, it would implicitly trust
    // it.
    let nobody = [("CLUSTER_CRDT_TRUSTEDPEERS", "")];
    let alone = Loner::start(program, &secret, &nobody, None).await;
    let trusting = Loner::start(&ours, &secret, &[], Some(&alone)).await;
    trusting.until_logged(NOT_TRUSTED, &alone).await;

    let named = [("CLUSTER_CRDT_CLUSTERNAME", "another")];
    let other = Loner::start(program, &secret, &named, None).await;
    let joining = Loner::start(&ours, &secret, &[], Some(&other)).await;
    joining.until_logged(OTHER_TOPIC, &other).await;
    assert_eq!(joining.logged(START).len(), 1);
    assert!(joining.logged(START)[0].contains("cluster_name=\"ipfs-cluster\" trusted=everyone"));
    assert!(trusting.logged(OTHER_TOPIC).is_empty() && joining.logged(NOT_TRUSTED).is_empty());

    let stranger = Loner::start(program, &random_secret().unwrap(), &[], None).await;
    let knocking = Loner::start(&ours, &secret, &[], Some(&stranger)).await;
    let is_logged = holds_within(LIMIT, async || !knocking.logged("cluster.secret").is_empty()).await;
    assert!(is_logged, "the log does not mention cluster.secret\n{}", knocking.0.peer.log_text());
}
