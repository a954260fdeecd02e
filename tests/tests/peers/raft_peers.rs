//! Starts Raft clusters of real processes, each peer with a mock IPFS daemon.

use cluster_client::{
    Cid, Client, ClientError, Host,
    api_types::{PinOptions, RaftHealth},
};
use cluster_testkit::{
    mock_kubo::MockKubo,
    service::{Programs, Service},
    waiting::holds_within,
};
use cluster_tests::{
    cluster::{pinset, random_secret},
    one_peer::{client_of, ipfs_path, made_up_cid},
};
use std::{
    collections::BTreeMap,
    path::Path,
    time::{Duration, Instant},
};

pub(crate) const LIMIT: Duration = Duration::from_secs(60);

/// Short time-outs, so that tests need not wait long for a new leader.
const VARIABLES: [(&str, &str); 7] = [
    ("CLUSTER_RAFT_HEARTBEATTIMEOUT", "500ms"),
    ("CLUSTER_RAFT_ELECTIONTIMEOUT", "500ms"),
    ("CLUSTER_RAFT_WAITFORLEADERTIMEOUT", "5s"),
    ("CLUSTER_RAFT_NETWORKTIMEOUT", "3s"),
    ("CLUSTER_MONITORPINGINTERVAL", "2s"),
    ("CLUSTER_PUBSUBMON_CHECKINTERVAL", "1s"),
    ("CLUSTER_REPINGRACEPERIOD", "1s"),
];

/// Peers, each with a mock IPFS daemon.
pub(crate) struct Peers {
    pub(crate) peers: Vec<Service>,
    pub(crate) secret: String,
    /// Engine for the stores of new peers.
    engine: &'static str,
    mocks: Vec<MockKubo>,
    folder: tempfile::TempDir,
}

impl Peers {
    /// Starts a cluster: the first peer forms it, and the others join.
    pub(crate) async fn start(count: usize) -> Self {
        Self::start_on(count, "fjall").await
    }

    pub(crate) async fn start_on(count: usize, engine: &'static str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let (peers, mocks) = (Vec::new(), Vec::new());
        let mut made = Self { peers, secret: random_secret().unwrap(), engine, mocks, folder };
        for _ in 0..count {
            made.add("raft").await;
            made.start_last();
        }
        made.until_ready(count).await;
        // A newcomer shows as a voter one step before the change is complete. Until then, the old voters need their own majority.
        let has_joined =
            async |number: usize| number == 0 || made.peers[number].log_text().contains("joined the cluster");
        made.until("all have joined", has_joined).await;
        made
    }

    pub(crate) async fn add(&mut self, consensus: &str) -> &mut Service {
        let base = self.folder.path().join(format!("peer-{}", self.peers.len()));
        self.add_at(consensus, &base).await
    }

    pub(crate) async fn add_at(&mut self, consensus: &str, base: &Path) -> &mut Service {
        let mock = MockKubo::start().await.unwrap();
        let variables: Vec<(&str, &str)> =
            VARIABLES.into_iter().chain([("CLUSTER_SECRET", self.secret.as_str())]).collect();
        let program = &Programs::build().unwrap().service;
        let arguments = ["--consensus", consensus, "--datastore", self.engine];
        let mut peer = Service::init_with(program, &arguments, base, &mock.api(), &variables).unwrap();
        if let Some(first) = self.peers.first() {
            peer.join(&[first.swarm_address()]);
        }
        self.mocks.push(mock);
        self.peers.push(peer);
        self.peers.last_mut().unwrap()
    }

    pub(crate) fn start_last(&mut self) {
        self.peers.last_mut().unwrap().start().unwrap();
    }

    pub(crate) async fn client(&self, number: usize) -> Client {
        client_of(&self.peers[number]).await.unwrap()
    }

    pub(crate) async fn strong(&self, number: usize) -> Client {
        let host = Host::parse(self.peers[number].rest()).unwrap();
        Client::builder(vec![host]).strong_consistency().build().await.unwrap()
    }

    pub(crate) async fn health(&self, number: usize) -> RaftHealth {
        self.client(number).await.raft_health().await.unwrap()
    }

    pub(crate) fn logs(&self) -> String {
        let logs: Vec<String> = self.peers.iter().map(Service::log_text).collect();
        logs.join("\n---\n")
    }

    /// Waits until `look` returns true for every running peer.
    pub(crate) async fn until(&self, what: &str, look: impl AsyncFn(usize) -> bool) {
        let holds_for_all = async || {
            let mut holds = true;
            for number in 0..self.peers.len() {
                holds &= self.peers[number].pid().is_none() || look(number).await;
            }
            holds
        };
        let is_done = holds_within(LIMIT, holds_for_all).await;
        assert!(is_done, "timed out waiting for: {what}\n{}", self.logs());
    }

    /// Waits until every running peer serves reads, has a leader, and sees the given number of voters.
    pub(crate) async fn until_ready(&self, voters: usize) {
        self.until("all are ready and vote", async |number| {
            let Ok(health) = self.client(number).await.raft_health().await else { return false };
            let votes = health.members.iter().filter(|member| member.role == "voter").count();
            health.ready && votes == voters && health.leader.is_some()
        })
        .await;
    }

    /// Asks peer `other` who the leader is, and returns the leader's index.
    pub(crate) async fn leader(&self, other: usize) -> usize {
        let leader = self.health(other).await.leader.unwrap().to_string();
        self.peers.iter().position(|peer| peer.id() == leader).unwrap()
    }

    pub(crate) async fn pin(&self, number: usize, cid: u64) -> Result<Cid, ClientError> {
        let cid = made_up_cid(cid).unwrap();
        let options = PinOptions { name: cid.to_string(), ..PinOptions::default() };
        self.client(number).await.pin(&ipfs_path(&cid).unwrap(), &options).await?;
        Ok(cid)
    }

    /// Retries a pin until it is acknowledged. Requests can fail after a kill: there is no leader for a while, and a
    /// request forwarded to the killed leader has an unknown outcome.
    pub(crate) async fn pin_at_last(&self, number: usize, cid: u64) {
        let deadline = Instant::now() + LIMIT;
        while let Err(error) = self.pin(number, cid).await {
            assert!(Instant::now() < deadline, "{error}\n{}", self.logs());
        }
    }

    pub(crate) async fn pinset(&self, number: usize) -> BTreeMap<String, String> {
        pinset(&self.client(number).await).await.unwrap()
    }

    /// Waits until all running peers list this many pins.
    pub(crate) async fn until_equal(&self, pins: usize) {
        self.until("all have the same pins", async |number| {
            pinset(&self.client(number).await).await.is_ok_and(|pinset| pinset.len() == pins)
        })
        .await;
    }
}

/// Returns the status code of a call that must fail.
pub(crate) fn code<T>(result: Result<T, ClientError>) -> i32 {
    match result {
        Err(ClientError::Server(error)) => error.code,
        Err(other) => panic!("{other}"),
        Ok(_) => panic!("the call succeeded, but must fail"),
    }
}
