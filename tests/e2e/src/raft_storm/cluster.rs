//! The Raft cluster under test. Each peer runs in its own network namespace ("machine"), if the system allows it.

use super::{links::Links, options::StormOptions, rest_apis::RestApis};
use anyhow::{Context as _, Result};
use cluster_testkit::{
    mock_kubo::MockKubo,
    peer::{Mock, Network},
    two_sides::TwoSides,
};
use std::time::Instant;

/// The peers, each with a mock IPFS daemon, and the record of their partitions.
pub(super) struct Cluster {
    pub(super) all: cluster_testkit::cluster::Cluster<MockKubo>,
    /// During a partition, which of its two sides each peer is on.
    is_right: Option<Vec<bool>>,
    links: Links,
    /// Runs the mocks.
    _runtime: tokio::runtime::Runtime,
}

impl Cluster {
    /// Starts the peers. The first one forms a cluster, which the others join.
    pub(super) fn start(options: &StormOptions) -> Result<Self> {
        let network = match options.partitions {
            0 => Network::Loopback,
            _ => TwoSides::build(u8::try_from(options.peers)?, 0)?.into(),
        };
        let timeout = format!("{}ms", options.election_timeout.as_millis());
        let mut all = cluster_testkit::cluster::Cluster::new(&[
            ("CLUSTER_RAFT_HEARTBEATTIMEOUT", &timeout),
            ("CLUSTER_RAFT_ELECTIONTIMEOUT", &timeout),
            ("CLUSTER_RAFT_WAITFORLEADERTIMEOUT", "3s"),
            ("CLUSTER_RAFT_NETWORKTIMEOUT", "2s"),
            // Frequent metrics, so that a restarted peer can soon allocate pins.
            ("CLUSTER_MONITORPINGINTERVAL", "1s"),
            ("CLUSTER_DISK_METRICTTL", "5s"),
            // Disable repinning, so that every change of a pin appears in the clients' history.
            ("CLUSTER_DISABLEREPINNING", "true"),
        ])?
        .consensus("raft")
        .network(network);
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        for _ in 0..options.peers {
            let _entered = runtime.enter();
            let member = all.grow(Mock, &[])?;
            member.peer.keep_log(&member.path("peer.log"));
            member.peer.start()?;
        }
        Ok(Self { all, is_right: None, links: Links::default(), _runtime: runtime })
    }

    /// Returns the addresses of the peers' REST APIs.
    pub(super) fn rest_apis(&self) -> Result<RestApis> {
        Ok(RestApis::new(self.all.members.iter().map(|member| member.peer.socket()).collect::<Result<_>>()?))
    }

    /// Returns the index of the peer with this ID.
    pub(super) fn number_of(&self, id: &str) -> Option<usize> {
        self.all.members.iter().position(|member| member.peer.id() == id)
    }

    pub(super) fn runs(&self, peer: usize) -> bool {
        self.all.members[peer].peer.pid().is_some()
    }

    /// Lists the running peers that no partition separates from `peer`, including `peer` itself.
    pub(super) fn reachable_from(&self, peer: usize) -> Vec<usize> {
        let side = |peer: usize| self.is_right.as_ref().map(|is_right| is_right[peer]);
        (0..self.all.members.len()).filter(|other| self.runs(*other) && side(*other) == side(peer)).collect()
    }

    pub(super) fn is_partitioned(&self) -> bool {
        self.is_right.is_some()
    }

    /// Returns the time, possibly in the future, by which all connections among `peers` have recovered from earlier
    /// partitions. Returns `None` if no link between them was ever cut. `peers` must not be partitioned now.
    pub(super) fn connected_since(&self, peers: &[usize]) -> Option<Instant> {
        self.links.connected_since(peers)
    }

    /// Partitions the network in two. `is_right[n]` says which side peer `n` is on.
    pub(super) fn partition(&mut self, is_right: Vec<bool>) -> Result<()> {
        self.all.machines()?.divide(&is_right)?;
        self.links.cut(&is_right, Instant::now());
        self.is_right = Some(is_right);
        Ok(())
    }

    pub(super) fn reconnect(&mut self) -> Result<()> {
        if self.is_right.take().is_some() {
            self.all.machines()?.reconnect()?;
            self.links.reconnect(Instant::now());
        }
        Ok(())
    }

    /// Returns an error if a peer has exited without the test killing it.
    pub(super) fn check_running(&mut self) -> Result<()> {
        for (number, member) in self.all.members.iter_mut().enumerate() {
            member.peer.check_running().with_context(|| format!("peer {number}"))?;
        }
        Ok(())
    }

    /// Runs a `cluster-service` subcommand on a stopped peer's folder, expecting success, and returns its output.
    pub(super) fn command(&self, peer: usize, arguments: &[&str]) -> Result<String> {
        self.all.members[peer].peer.run(arguments).with_context(|| format!("peer {peer}"))
    }
}
