//! The plan of a mixed cluster: which peers there are, and how they are configured.

use anyhow::{Context as _, Result};
use cluster_testkit::{
    cluster::Cluster,
    kubo::{Kubo, rsa_identity},
    peer::{Holder, Network, Program, TestPeer},
    programs::{GoPrograms, Programs},
    two_sides::TwoSides,
};
use std::{path::PathBuf, sync::Arc, time::Duration};

/// Several peers may share a Kubo.
pub(crate) type Mixed = Cluster<Arc<Kubo>>;
pub(crate) type Member = TestPeer<Arc<Kubo>>;

/// Timeout for conditions that must eventually hold. It is long, because the gossip heartbeat is 10 s and a dozen
/// daemons may share two cores.
pub(crate) const LIMIT: Duration = Duration::from_secs(120);

/// Variables for every peer. They shorten the intervals of periodic work, so that tests need not wait for it.
const INTERVALS: [(&str, &str); 7] = [
    ("CLUSTER_CRDT_REBROADCASTINTERVAL", "5s"),
    ("CLUSTER_MONITORPINGINTERVAL", "3s"),
    ("CLUSTER_PUBSUBMON_CHECKINTERVAL", "2s"),
    ("CLUSTER_PEERWATCHINTERVAL", "1s"),
    ("CLUSTER_STATESYNCINTERVAL", "10s"),
    ("CLUSTER_PINRECOVERINTERVAL", "10s"),
    ("CLUSTER_IPFSHTTP_CONNECTSWARMSDELAY", "1s"),
];

const LISTEN: &str = "CLUSTER_LISTENMULTIADDRESS";

/// The peers of a mixed cluster and their settings. Go peers and ours start alternately, and each joins the previous
/// peer, so that joining is tested in both directions.
pub(crate) struct Plan {
    /// How many Go peers there are.
    pub(crate) go: usize,
    /// How many of ours.
    pub(crate) ours: usize,
    /// How many Kubos the peers share.
    pub(crate) kubos: usize,
    /// Empty for the defaults of `init`.
    pub(crate) intervals: &'static [(&'static str, &'static str)],
    /// More variables for every peer.
    pub(crate) variables: &'static [(&'static str, &'static str)],
    /// The peers with RSA identities.
    pub(crate) rsa: &'static [usize],
    /// The peers that listen only for WebSocket connections.
    pub(crate) websocket: &'static [usize],
    /// The peers that also listen on their address for the test.
    pub(crate) reachable_by_test: &'static [usize],
    /// Whether a peer is told the address of the previous one.
    pub(crate) joins: bool,
    /// The first three octets of the peers' IP addresses.
    pub(crate) network: [u8; 3],
}

impl Plan {
    /// Each peer gets its own Kubo, and a private address.
    pub(crate) fn new(go: usize, ours: usize) -> Self {
        Self {
            go,
            ours,
            kubos: go + ours,
            intervals: &INTERVALS,
            variables: &[],
            rsa: &[],
            websocket: &[],
            reachable_by_test: &[],
            joins: true,
            network: [10, 77, 0],
        }
    }

    /// Starts the peers, and waits until they see each other. One more machine stays free for the test.
    pub(crate) async fn start(&self) -> Result<Mixed> {
        let count = self.go + self.ours;
        let network = Network::from(TwoSides::build_in(self.network, u8::try_from(count + 1)?, 0)?);
        let mut cluster: Mixed =
            Cluster::new(&[self.intervals, self.variables].concat())?.network(network.clone());
        cluster.template.limit = LIMIT;
        for (number, program) in self.programs().enumerate() {
            let own = network.namespace(u8::try_from(number)?).context("there is no namespace")?;
            let kubo = match number.checked_sub(self.kubos) {
                None => Arc::new(Holder::Kubo.start_kubo(Some(&own))?),
                Some(earlier) => cluster.members[earlier].ipfs.clone(),
            };
            let name = format!("{program:?}-{number}").to_lowercase();
            let suffix = if self.websocket.contains(&number) { "/ws" } else { "" };
            let swarm = format!("/ip4/{}/tcp/9096{suffix}", own.address);
            let before = cluster.members.last().map(|before| before.peer.swarm_address().to_owned());
            cluster.template.program = program;
            let new = cluster.grow(kubo, &[("CLUSTER_PEERNAME", &name), (LISTEN, &swarm)])?;
            if program == Program::Go {
                // Log HTTP requests to a file: only the tail of the peer's log is kept, and they would fill it.
                new.peer.set_variable("CLUSTER_RESTAPI_HTTPLOGFILE", &new.path("requests").to_string_lossy());
            }
            if self.rsa.contains(&number) {
                new.peer.set_identity(&rsa_identity(&Holder::Kubo.binary()?)?)?;
            }
            if self.reachable_by_test.contains(&number) {
                new.peer.set_variable(LISTEN, &format!("{swarm},/ip4/{}/tcp/9096", own.control));
            }
            new.peer.join(before.as_deref().filter(|_| self.joins).as_slice());
            new.peer.start()?;
        }
        cluster.until_all_see(count).await?;
        Ok(cluster)
    }

    /// Go peers and ours alternate until one kind runs out.
    fn programs(&self) -> impl Iterator<Item = Program> {
        let round =
            |round| [(round < self.go).then_some(Program::Go), (round < self.ours).then_some(Program::Ours)];
        (0..self.go.max(self.ours)).flat_map(round).flatten()
    }
}

/// Returns the command-line clients: `ipfs-cluster-ctl`, then `cluster-ctl`.
pub(crate) fn ctls() -> [PathBuf; 2] {
    [GoPrograms::given().unwrap().ctl, Programs::build().unwrap().ctl]
}
