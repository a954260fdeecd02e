//! The one way to start real peers. The consensus, the program and the network are parameters of the cluster, and the
//! IPFS daemon is one of each peer.

mod added_files;
mod comparing;
mod converging;
mod one_peer;
mod raft;

pub use added_files::{WATCHFUL, health, upload};
pub use comparing::{export, raw_pinset};

use crate::{
    kubo::Kubo,
    peer::{CONNECT_SOON, ContentNode, Daemon, Holder, LIMIT, Network, PeerTemplate, Program, TestPeer},
    two_sides::TwoSides,
};
use anyhow::{Result, anyhow, bail};
use cluster_client::{
    Cid, Client, Scope,
    api_types::{GlobalPinInfo, Pin, PinOptions},
};
use futures_util::TryStreamExt as _;
use std::{collections::BTreeMap, fs::File, io::Read, path::Path, sync::Arc, thread, time::Duration};

/// Peers that share a secret. `D` is their IPFS node.
#[derive(Debug)]
pub struct Cluster<D = ContentNode> {
    /// The peers. `members[0]` is the bootstrap peer for the others.
    pub members: Vec<TestPeer<D>>,
    /// The settings of the members. A change applies to later ones.
    pub template: PeerTemplate,
    /// The content that the cluster must keep, by CID.
    pub files: BTreeMap<String, Vec<u8>>,
}

/// Generates a random cluster secret, which isolates the cluster from those of other tests.
///
/// # Errors
/// When the system has no randomness.
pub fn random_secret() -> Result<String> {
    let mut bytes = [0; 32];
    File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(data_encoding::HEXLOWER.encode(&bytes))
}

impl<D> Cluster<D> {
    /// Prepares a cluster without members: our program with the Merkle-CRDT, on loopback. `environment` sets variables
    /// for every peer.
    ///
    /// # Errors
    /// As [`random_secret`].
    pub fn new(environment: &[(&str, &str)]) -> Result<Self> {
        let template = PeerTemplate {
            program: Program::Ours,
            consensus: "crdt",
            network: Network::Loopback,
            init: Vec::new(),
            secret: Some(random_secret()?),
            limit: LIMIT,
            environment: environment.iter().map(|&(name, value)| (name.into(), value.into())).collect(),
            made: Arc::default(),
        };
        Ok(Self { members: Vec::new(), template, files: BTreeMap::new() })
    }

    /// Selects `crdt` or `raft`.
    #[must_use]
    pub fn consensus(mut self, consensus: &'static str) -> Self {
        self.template.consensus = consensus;
        self
    }

    /// Selects the program.
    #[must_use]
    pub fn program(mut self, program: Program) -> Self {
        self.template.program = program;
        self
    }

    /// Selects the network.
    #[must_use]
    pub fn network(mut self, network: impl Into<Network>) -> Self {
        self.template.network = network.into();
        self
    }

    /// Starts a member beside each of `daemons`, without waiting until they see each other.
    ///
    /// # Errors
    /// When a process fails to start.
    pub fn with_members(mut self, daemons: impl IntoIterator<Item: Daemon<Running = D>>) -> Result<Self> {
        daemons.into_iter().try_for_each(|daemon| self.grow(daemon, &[])?.peer.start())?;
        Ok(self)
    }

    /// Adds a member named `peer-<number>`, without starting it. `more` sets variables for it alone.
    ///
    /// # Errors
    /// As [`Cluster::make`].
    pub fn grow(
        &mut self,
        daemon: impl Daemon<Running = D>,
        more: &[(&str, &str)],
    ) -> Result<&mut TestPeer<D>> {
        let number = self.members.len();
        let member =
            self.make(daemon, &[&[("CLUSTER_PEERNAME", &*format!("peer-{number}"))], more].concat())?;
        self.members.push(member);
        Ok(&mut self.members[number])
    }

    /// Makes a peer that will join the first member, without starting it or counting it as a member.
    ///
    /// # Errors
    /// When its daemon does not start, or `init` fails.
    pub fn make<N: Daemon>(&self, daemon: N, more: &[(&str, &str)]) -> Result<TestPeer<N::Running>> {
        self.make_in(None, daemon, more)
    }

    /// As [`Cluster::make`]. `base` puts the peer's folder elsewhere, such as on a faulty disk.
    ///
    /// # Errors
    /// As [`Cluster::make`].
    pub fn make_in<N: Daemon>(
        &self,
        base: Option<&Path>,
        daemon: N,
        more: &[(&str, &str)],
    ) -> Result<TestPeer<N::Running>> {
        let mut made = self.template.make(base, daemon, more)?;
        made.peer.join(self.members.first().map(|first| first.peer.swarm_address()).as_slice());
        Ok(made)
    }

    /// Returns the cluster secret.
    pub fn secret(&self) -> &str {
        self.template.secret.as_deref().unwrap_or_default()
    }

    /// Returns the machines of [`Network::Namespaces`].
    ///
    /// # Errors
    /// With another network.
    pub fn machines(&self) -> Result<&TwoSides> {
        let Network::Namespaces(machines) = &self.template.network else { bail!("there are no machines") };
        Ok(machines)
    }

    /// Returns the peer ID of a member.
    pub fn id(&self, number: usize) -> &str {
        self.members[number].peer.id()
    }

    /// Returns the numbers of the members that run `program`.
    pub fn of(&self, program: Program) -> Vec<usize> {
        (0..self.members.len()).filter(|number| self.members[*number].program() == program).collect()
    }

    /// Returns the members whose daemon runs.
    pub fn running(&self) -> impl Iterator<Item = &TestPeer<D>> {
        self.members.iter().filter(|member| member.peer.pid().is_some())
    }

    /// Returns the logs of all members.
    pub fn logs(&self) -> String {
        self.members
            .iter()
            .map(|member| format!("--- {}\n{}\n", member.name(), member.peer.log_text()))
            .collect()
    }

    /// Keeps the members' folders after the test, and returns their paths.
    pub fn keep(&self) -> Vec<&Path> {
        self.members.iter().for_each(|member| std::mem::forget(member.folder.clone()));
        self.members.iter().map(|member| member.folder.path()).collect()
    }

    /// Pins `cid` through the API of member `number` and returns the stored pin.
    ///
    /// # Errors
    /// When the peer refuses.
    pub async fn pin(&self, number: usize, cid: &Cid, options: &PinOptions) -> Result<Pin> {
        self.members[number].pin(cid, options).await
    }
}

impl Cluster {
    /// Starts a member for each of `holders`, as [`Cluster::with_peers`] does.
    ///
    /// # Errors
    /// As [`Cluster::add_peer`].
    pub fn start(consensus: &'static str, holders: &[Holder], environment: &[(&str, &str)]) -> Result<Self> {
        let mut cluster = Self::new(&[])?.consensus(consensus).with_peers(holders, environment)?;
        // Tests wait through this one for repairs, which take long on a busy machine.
        cluster.members[0].limit = Duration::from_mins(5);
        Ok(cluster)
    }

    /// Calls [`Cluster::add_peer`] for each of `holders`. `environment` does not apply to later members.
    ///
    /// # Errors
    /// As [`Cluster::add_peer`].
    pub fn with_peers(mut self, holders: &[Holder], environment: &[(&str, &str)]) -> Result<Self> {
        holders.iter().try_for_each(|holder| self.add_peer(*holder, environment))?;
        Ok(self)
    }

    /// Starts another member, and waits until all members can allocate pins to each other.
    ///
    /// # Errors
    /// When a process fails to start, or on timeout.
    pub fn add_peer(&mut self, holder: Holder, environment: &[(&str, &str)]) -> Result<()> {
        let new = self.make(holder, environment)?;
        let Some(first) = self.members.first() else {
            self.members.push(new.started()?);
            return Ok(());
        };
        self.members.push(first.admit(new)?);
        self.members.iter().try_for_each(|member| member.until_offers(self.members.len()))
    }
}

impl Cluster<Kubo> {
    /// Starts real Kubos, all at once, and their peers. `environment` sets variables for every peer.
    ///
    /// # Errors
    /// When a process fails to start, or the peers do not see each other in time.
    pub async fn with_kubos(count: usize, environment: &[(&str, &str)]) -> Result<Self> {
        let kubos: Result<Vec<Kubo>> = thread::scope(|scope| {
            let starting = Vec::from_iter((0..count).map(|_| scope.spawn(|| Holder::Kubo.start_kubo(None))));
            starting
                .into_iter()
                .map(|kubo| kubo.join().map_err(|_| anyhow!("a thread has panicked"))?)
                .collect()
        });
        let cluster = Self::new(&[&CONNECT_SOON, environment].concat())?.with_members(kubos?)?;
        cluster.until_all_see(count).await?;
        Ok(cluster)
    }
}

/// Returns a peer's pinset as a map from CID to pin name.
///
/// # Errors
/// When the peer does not answer.
pub async fn pinset(client: &Client) -> Result<BTreeMap<String, String>> {
    let pins: Vec<Pin> = client.allocations("").await?.try_collect().await?;
    Ok(pins.into_iter().map(|pin| (pin.cid.to_string(), pin.options.name)).collect())
}

/// Asks one peer for the cluster-wide statuses that match `filter`.
///
/// # Errors
/// When the peer does not answer.
pub async fn statuses(client: &Client, filter: &str) -> Result<Vec<GlobalPinInfo>> {
    Ok(client.status_all(filter, Scope::Cluster).await?.try_collect().await?)
}
