//! What tests of Raft do with a cluster whose IPFS daemons are mocks.

use cluster_client::{
    Cid, Client, ClientError, Host,
    api_types::{PinOptions, RaftHealth},
};
use cluster_testkit::{
    cids::{ipfs_path, made_up_cid},
    cluster::{Cluster, pinset},
    mock_kubo::MockKubo,
    peer::{LIMIT, client_of},
    service::Service,
    waiting::holds_within,
};
use std::{
    collections::BTreeMap,
    ops::{Deref, DerefMut},
    time::Instant,
};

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

pub(crate) struct Raft(Cluster<MockKubo>);

impl Deref for Raft {
    type Target = Cluster<MockKubo>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for Raft {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

impl Raft {
    /// Starts a cluster: the first peer forms it, and the others join.
    pub(crate) async fn start(count: usize) -> Self {
        Self::start_on(count, "fjall").await
    }

    pub(crate) async fn start_on(count: usize, engine: &'static str) -> Self {
        let mut made = Self(Cluster::new(&VARIABLES).unwrap());
        made.template.init.extend(["--datastore", engine]);
        for _ in 0..count {
            made.add("raft").await;
            made.start_last();
        }
        made.until_ready(count).await;
        // A newcomer shows as a voter one step before the change is complete. Until then, the old voters need their own majority.
        let has_joined = async |number: usize| {
            number == 0 || made.members[number].peer.log_text().contains("joined the cluster")
        };
        made.until("all have joined", has_joined).await;
        made
    }

    pub(crate) async fn add(&mut self, consensus: &'static str) -> &mut Service {
        self.template.consensus = consensus;
        self.grow(None).await.unwrap()
    }

    pub(crate) fn start_last(&mut self) {
        self.members.last_mut().unwrap().peer.start().unwrap();
    }

    pub(crate) fn client(&self, number: usize) -> Client {
        client_of(&self.members[number].peer).unwrap()
    }

    pub(crate) async fn strong(&self, number: usize) -> Client {
        let host = Host::parse(self.members[number].peer.rest()).unwrap();
        Client::builder(vec![host]).strong_consistency().build().await.unwrap()
    }

    pub(crate) async fn health(&self, number: usize) -> RaftHealth {
        self.client(number).raft_health().await.unwrap()
    }

    /// Waits until `look` returns true for every running peer.
    pub(crate) async fn until(&self, what: &str, look: impl AsyncFn(usize) -> bool) {
        let holds_for_all = async || {
            let mut holds = true;
            for number in 0..self.members.len() {
                holds &= self.members[number].peer.pid().is_none() || look(number).await;
            }
            holds
        };
        let is_done = holds_within(LIMIT, holds_for_all).await;
        assert!(is_done, "timed out waiting for: {what}\n{}", self.logs());
    }

    /// Waits until every running peer serves reads, has a leader, and sees the given number of voters.
    pub(crate) async fn until_ready(&self, voters: usize) {
        self.until("all are ready and vote", async |number| {
            let Ok(health) = self.client(number).raft_health().await else { return false };
            let votes = health.members.iter().filter(|member| member.role == "voter").count();
            health.ready && votes == voters && health.leader.is_some()
        })
        .await;
    }

    /// Asks peer `other` who the leader is, and returns the leader's index.
    pub(crate) async fn leader(&self, other: usize) -> usize {
        let leader = self.health(other).await.leader.unwrap().to_string();
        self.members.iter().position(|member| member.peer.id() == leader).unwrap()
    }

    pub(crate) async fn pin(&self, number: usize, cid: u64) -> Result<Cid, ClientError> {
        let cid = made_up_cid(cid).unwrap();
        let options = PinOptions { name: cid.to_string(), ..PinOptions::default() };
        self.client(number).pin(&ipfs_path(&cid).unwrap(), &options).await?;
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
        pinset(&self.client(number)).await.unwrap()
    }

    /// Waits until all running peers list this many pins.
    pub(crate) async fn until_equal(&self, pins: usize) {
        self.until("all have the same pins", async |number| {
            pinset(&self.client(number)).await.is_ok_and(|pinset| pinset.len() == pins)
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
