//! The Raft cluster under test. Each peer runs in its own network namespace ("machine"), if the system allows it.

use super::{links::Links, options::StormOptions, rest_apis::RestApis};
use crate::cluster::random_secret;
use anyhow::{Context as _, Result};
use cluster_testkit::{
    mock_kubo::MockKubo,
    service::{Programs, Service},
    two_sides::TwoSides,
};
use std::{
    net::Ipv4Addr,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

/// The peers, each with a mock IPFS daemon. Field order matters: the network namespaces must outlive the peers.
pub(super) struct Cluster {
    pub(super) peers: Vec<Service>,
    /// During a partition, which of its two sides each peer is on.
    is_right: Option<Vec<bool>>,
    links: Links,
    _mocks: Vec<MockKubo>,
    runtime: tokio::runtime::Runtime,
    folder: tempfile::TempDir,
    machines: Option<TwoSides>,
}

impl Cluster {
    /// Starts the peers. The first one forms a cluster, which the others join.
    pub(super) fn start(options: &StormOptions) -> Result<Self> {
        let program = Programs::service_to_test()?;
        let machines = match options.partitions {
            0 => None,
            _ => Some(TwoSides::build(u8::try_from(options.peers)?, 0)?),
        };
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let mut made = Self {
            peers: Vec::new(),
            is_right: None,
            links: Links::default(),
            _mocks: Vec::new(),
            runtime,
            folder: tempfile::tempdir()?,
            machines,
        };
        let secret = random_secret()?;
        for number in 0..options.peers {
            made.add(&program, &secret, options.election_timeout, number)?;
        }
        Ok(made)
    }

    fn add(&mut self, program: &Path, secret: &str, timeout: Duration, number: usize) -> Result<()> {
        let timeout = format!("{}ms", timeout.as_millis());
        let mut variables = vec![
            ("CLUSTER_SECRET", secret.to_owned()),
            ("CLUSTER_RAFT_HEARTBEATTIMEOUT", timeout.clone()),
            ("CLUSTER_RAFT_ELECTIONTIMEOUT", timeout),
            ("CLUSTER_RAFT_WAITFORLEADERTIMEOUT", "3s".to_owned()),
            ("CLUSTER_RAFT_NETWORKTIMEOUT", "2s".to_owned()),
            // Frequent metrics, so that a restarted peer can soon allocate pins.
            ("CLUSTER_MONITORPINGINTERVAL", "1s".to_owned()),
            ("CLUSTER_DISK_METRICTTL", "5s".to_owned()),
            // Disable repinning, so that every change of a pin appears in the clients' history.
            ("CLUSTER_DISABLEREPINNING", "true".to_owned()),
        ];
        let mut address = Ipv4Addr::LOCALHOST;
        let machine = u8::try_from(number)?;
        if let Some(machines) = &self.machines {
            address = machines.host_address();
            variables.extend([
                (
                    "CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS",
                    format!("/ip4/{}/tcp/9094", machines.control_address(machine)),
                ),
                ("CLUSTER_LISTENMULTIADDRESS", format!("/ip4/{}/tcp/9096", machines.address(machine))),
            ]);
        }
        let mock = self.runtime.block_on(MockKubo::bind((address, 0).into()))?;
        let variables: Vec<(&str, &str)> =
            variables.iter().map(|(name, value)| (*name, value.as_str())).collect();
        let base = self.folder.path().join(format!("peer-{number}"));
        let mut peer = Service::init_with(program, &["--consensus", "raft"], &base, &mock.api(), &variables)?;
        peer.keep_log(&self.folder.path().join(format!("peer-{number}.log")));
        if let Some(machines) = &self.machines {
            peer.launch_by(&machines.launcher(machine));
            peer.set_arguments(&["--allow-open-api"]);
        }
        if let Some(first) = self.peers.first() {
            peer.join(&[first.swarm_address()]);
        }
        peer.start()?;
        self.peers.push(peer);
        self._mocks.push(mock);
        Ok(())
    }

    /// Returns the addresses of the peers' REST APIs.
    pub(super) fn rest_apis(&self) -> Result<RestApis> {
        Ok(RestApis::new(self.peers.iter().map(Service::socket).collect::<Result<_>>()?))
    }

    /// Returns the index of the peer with this ID.
    pub(super) fn number_of(&self, id: &str) -> Option<usize> {
        self.peers.iter().position(|peer| peer.id() == id)
    }

    pub(super) fn runs(&self, peer: usize) -> bool {
        self.peers[peer].pid().is_some()
    }

    /// Lists the running peers that no partition separates from `peer`, including `peer` itself.
    pub(super) fn reachable_from(&self, peer: usize) -> Vec<usize> {
        let side = |peer: usize| self.is_right.as_ref().map(|is_right| is_right[peer]);
        (0..self.peers.len()).filter(|other| self.runs(*other) && side(*other) == side(peer)).collect()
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
        let machines = self.machines.as_ref().context("there are no machines")?;
        machines.divide(&is_right)?;
        self.links.cut(&is_right, Instant::now());
        self.is_right = Some(is_right);
        Ok(())
    }

    pub(super) fn reconnect(&mut self) -> Result<()> {
        if self.is_right.take().is_some() {
            self.machines.as_ref().context("there are no machines")?.reconnect()?;
            self.links.reconnect(Instant::now());
        }
        Ok(())
    }

    /// Returns an error if a peer has exited without the test killing it.
    pub(super) fn check_running(&mut self) -> Result<()> {
        for (number, peer) in self.peers.iter_mut().enumerate() {
            peer.check_running().with_context(|| format!("peer {number}"))?;
        }
        Ok(())
    }

    /// Runs a `cluster-service` subcommand on a stopped peer's folder, expecting success, and returns its output.
    pub(super) fn command(&self, peer: usize, arguments: &[&str]) -> Result<String> {
        self.peers[peer].run(arguments).with_context(|| format!("peer {peer}"))
    }

    /// Disables cleanup of the temporary folder with the peers' data and logs, and returns its path.
    pub(super) fn keep(&mut self) -> PathBuf {
        self.folder.disable_cleanup(true);
        self.folder.path().to_owned()
    }
}
