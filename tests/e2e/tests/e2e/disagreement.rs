//! Peers whose settings contradict each other: their logs must say what is wrong.

use cluster_testkit::{
    cluster::random_secret,
    mock_kubo::MockKubo,
    service::{GoPrograms, Programs, Service},
    waiting::holds_within,
};
use std::{
    path::{Path, PathBuf},
    time::Duration,
};

const LIMIT: Duration = Duration::from_secs(90);

/// Substrings that identify the expected log messages.
const NOT_TRUSTED: &str = "a trusted member does not trust this peer";
const NOT_TAKEN: &str = "ignoring changes of the pinset from an untrusted peer";
const OTHER_TOPIC: &str = "cannot sync the pinset with a connected peer";
const OTHER_SECRET: &str = "most likely the other side has a different cluster secret";
const START: &str = "starting with these settings, which should be the same on all peers";

/// A peer with its own mock IPFS daemon.
struct Loner {
    peer: Service,
    _ipfs: MockKubo,
}

impl Loner {
    async fn start(
        program: &Path,
        base: PathBuf,
        secret: &str,
        more: &[(&str, &str)],
        joins: Option<&Self>,
    ) -> Self {
        let ipfs = MockKubo::start().await.unwrap();
        let mut variables = vec![
            ("CLUSTER_SECRET", secret),
            ("CLUSTER_PEERWATCHINTERVAL", "500ms"),
            ("CLUSTER_MONITORPINGINTERVAL", "1s"),
            ("CLUSTER_CRDT_REBROADCASTINTERVAL", "1s"),
        ];
        variables.extend(more);
        let mut peer = Service::init(program, &base, &ipfs.api(), &variables).unwrap();
        peer.join(&joins.map(|other| other.peer.swarm_address()).into_iter().collect::<Vec<_>>());
        peer.start().unwrap();
        Self { peer, _ipfs: ipfs }
    }

    /// Returns the lines of the log that contain these words.
    fn logged(&self, words: &str) -> Vec<String> {
        self.peer.log_text().lines().filter(|line| line.contains(words)).map(str::to_owned).collect()
    }

    /// Waits for a log line that contains `words`. Asserts that there is only one, and that it names the peer `of`.
    async fn until_logged(&self, words: &str, of: &Self) {
        let is_logged = holds_within(LIMIT, async || !self.logged(words).is_empty()).await;
        assert!(is_logged, "{words:?} is not logged\n{}", self.peer.log_text());
        let logged = self.logged(words);
        println!("{logged:?}");
        assert!(logged.len() == 1 && logged[0].contains(of.peer.id()), "{logged:?}");
    }
}

/// Joins our peers to peers that run `program` with conflicting settings, and checks what our peers log.
async fn disagreements_with(program: &Path) {
    let ours = Programs::build().unwrap().service;
    let folder = tempfile::tempdir().unwrap();
    let base = |name: &str| folder.path().join(name);
    let secret = random_secret().unwrap();

    // The peer that trusts nobody must be the bootstrap peer: if it joined the other peer, it would implicitly trust
    // it.
    let nobody = [("CLUSTER_CRDT_TRUSTEDPEERS", "")];
    let alone = Loner::start(program, base("alone"), &secret, &nobody, None).await;
    let trusting = Loner::start(&ours, base("trusting"), &secret, &[], Some(&alone)).await;
    trusting.until_logged(NOT_TRUSTED, &alone).await;

    let named = [("CLUSTER_CRDT_CLUSTERNAME", "another")];
    let other = Loner::start(program, base("other"), &secret, &named, None).await;
    let joining = Loner::start(&ours, base("joining"), &secret, &[], Some(&other)).await;
    joining.until_logged(OTHER_TOPIC, &other).await;
    assert_eq!(joining.logged(START).len(), 1);
    assert!(joining.logged(START)[0].contains("cluster_name=\"ipfs-cluster\" trusted=everyone"));
    assert!(trusting.logged(OTHER_TOPIC).is_empty() && joining.logged(NOT_TRUSTED).is_empty());

    let stranger = Loner::start(program, base("stranger"), &random_secret().unwrap(), &[], None).await;
    let knocking = Loner::start(&ours, base("knocking"), &secret, &[], Some(&stranger)).await;
    let is_logged = holds_within(LIMIT, async || !knocking.logged("cluster.secret").is_empty()).await;
    assert!(is_logged, "the log does not mention cluster.secret\n{}", knocking.peer.log_text());
}

#[tokio::test]
async fn disagreement_on_trust_topic_and_secret_is_logged() {
    let program = Programs::build().unwrap().service;
    disagreements_with(&program).await;
}

#[tokio::test]
#[ignore = "needs go-cluster"]
async fn disagreement_with_a_go_peer_is_logged() {
    let go = GoPrograms::given().unwrap();
    disagreements_with(&go.service).await;
}

#[tokio::test]
async fn both_sides_log_one_sided_trust_and_different_secrets() {
    let program = Programs::build().unwrap().service;
    let folder = tempfile::tempdir().unwrap();
    let base = |name: &str| folder.path().join(name);
    let secret = random_secret().unwrap();
    let nobody = [("CLUSTER_CRDT_TRUSTEDPEERS", "")];
    let distrusts = Loner::start(&program, base("distrusts"), &secret, &nobody, None).await;
    let trusts = Loner::start(&program, base("trusts"), &secret, &[], Some(&distrusts)).await;
    let cid = "bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy";
    let ctl = std::process::Command::new(Programs::build().unwrap().ctl)
        .args(["--host", trusts.peer.rest(), "pin", "add", "--no-status", cid])
        .output()
        .unwrap();
    assert!(ctl.status.success(), "{ctl:?}");
    trusts.until_logged(NOT_TRUSTED, &distrusts).await;
    distrusts.until_logged(NOT_TAKEN, &trusts).await;
    assert!(distrusts.logged(START)[0].contains("trusted=[]"));

    let stranger =
        Loner::start(&program, base("stranger"), &random_secret().unwrap(), &[], Some(&trusts)).await;
    let both_log =
        async || !trusts.logged(OTHER_SECRET).is_empty() && !stranger.logged("cluster.secret").is_empty();
    let is_logged = holds_within(LIMIT, both_log).await;
    assert!(is_logged, "{}\n{}", trusts.peer.log_text(), stranger.peer.log_text());
}
