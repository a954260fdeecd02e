//! What tests of Raft do with a cluster whose IPFS daemons are mocks.
#![allow(clippy::unwrap_used, reason = "a failure here fails the calling test")]

use super::{Cluster, pinset};
use crate::{
    cids::{ipfs_path, made_up_cid},
    mock_kubo::MockKubo,
    peer::{JOINED, LIMIT, Mock, client_of},
};
use cluster_client::{
    Cid, Client, ClientError, Host,
    api_types::{PinOptions, RaftHealth},
};
use std::{collections::BTreeMap, time::Instant};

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

impl Cluster<MockKubo> {
    /// Starts a cluster with Raft: the first peer forms it, and the others join.
    pub async fn with_raft(count: usize) -> Self {
        Self::with_raft_on(count, "fjall").await
    }

    /// Does the same with another engine of the store.
    pub async fn with_raft_on(count: usize, engine: &'static str) -> Self {
        let mut made = Self::new(&VARIABLES).unwrap().consensus("raft");
        made.template.init.extend(["--datastore", engine]);
        let made = made.with_members(vec![Mock; count]).unwrap();
        made.until_ready(count).await;
        // A newcomer shows as a voter one step before the change is complete. Until then, the old voters need their own majority.
        let has_joined =
            async |number: usize| number == 0 || made.members[number].peer.log_text().contains(JOINED);
        made.until("all have joined", has_joined).await;
        made
    }

    /// Returns a new client of a member, which has no stale connections.
    pub fn client(&self, number: usize) -> Client {
        client_of(&self.members[number].peer).unwrap()
    }

    /// Returns a client whose reads are strongly consistent.
    pub async fn strong(&self, number: usize) -> Client {
        let host = Host::parse(self.members[number].peer.rest()).unwrap();
        Client::builder(vec![host]).strong_consistency().build().await.unwrap()
    }

    /// Asks a member for the state of its Raft.
    pub async fn health(&self, number: usize) -> RaftHealth {
        self.client(number).raft_health().await.unwrap()
    }

    /// Waits until every running peer serves reads, has a leader, and sees the given number of voters.
    pub async fn until_ready(&self, voters: usize) {
        self.until("all are ready and vote", async |number| {
            let Ok(health) = self.client(number).raft_health().await else { return false };
            let votes = health.members.iter().filter(|member| member.role == "voter").count();
            health.ready && votes == voters && health.leader.is_some()
        })
        .await;
    }

    /// Asks peer `other` who the leader is, and returns the leader's index.
    pub async fn leader(&self, other: usize) -> usize {
        let leader = self.health(other).await.leader.unwrap().to_string();
        self.members.iter().position(|member| member.peer.id() == leader).unwrap()
    }

    /// Pins the made-up CID with the number `cid` through a member.
    pub async fn pin_number(&self, number: usize, cid: u64) -> Result<Cid, ClientError> {
        let cid = made_up_cid(cid).unwrap();
        let options = PinOptions { name: cid.to_string(), ..PinOptions::default() };
        self.client(number).pin(&ipfs_path(&cid).unwrap(), &options).await?;
        Ok(cid)
    }

    /// Retries a pin until it is acknowledged. Requests can fail after a kill: there is no leader for a while, and a
    /// request forwarded to the killed leader has an unknown outcome.
    pub async fn pin_at_last(&self, number: usize, cid: u64) {
        let deadline = Instant::now() + LIMIT;
        while let Err(error) = self.pin_number(number, cid).await {
            assert!(Instant::now() < deadline, "{error}\n{}", self.logs());
        }
    }

    /// Returns a member's pinset.
    pub async fn pinset(&self, number: usize) -> BTreeMap<String, String> {
        pinset(&self.client(number)).await.unwrap()
    }

    /// Waits until all running peers list this many pins.
    pub async fn until_pins(&self, pins: usize) {
        self.until("all have the same pins", async |number| {
            pinset(&self.client(number)).await.is_ok_and(|pinset| pinset.len() == pins)
        })
        .await;
    }
}
