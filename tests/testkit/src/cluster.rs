//! The fixture for tests of several peers. They share a secret, and each has its own IPFS node: Kubo, a mock, or an embedded one.

use crate::{
    cids::ipfs_path,
    kubo::{Kubo, KuboBinary},
    mock_kubo::MockKubo,
    peer::{CONNECT_SOON, ContentNode, Holder, Ipfs, LIMIT, PeerTemplate, TestPeer},
    programs::Programs,
    service::Service,
    two_sides::TwoSides,
    waiting::delay_after,
};
use anyhow::{Result, anyhow, bail};
use cluster_client::{
    Cid, Client, Lines, Scope, TrackerStatus,
    api_types::{GlobalPinInfo, Pin, PinOptions},
};
use std::{
    collections::BTreeMap,
    fs::File,
    io::Read,
    path::{Path, PathBuf},
    sync::Arc,
    thread,
    time::Instant,
};

/// The peers and their temporary folder.
#[derive(Debug)]
pub struct Cluster<D = Kubo> {
    /// The peers. `members[0]` is the bootstrap peer for the others.
    pub members: Vec<TestPeer<D>>,
    /// The settings of the members. A change applies to later ones with a mock.
    pub template: PeerTemplate,
    folder: Arc<tempfile::TempDir>,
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

impl Cluster {
    /// Starts real Kubos and their peers. `environment` sets variables for every peer.
    ///
    /// # Errors
    /// When a process fails to start, or the peers do not see each other in time.
    pub async fn start(count: usize, environment: &[(&str, &str)]) -> Result<Self> {
        let (mut cluster, binary) =
            (Self::new(&[&CONNECT_SOON, environment].concat())?, KuboBinary::find_or_build(None)?);
        let daemons = thread::scope(|scope| {
            let starting = Vec::from_iter((0..count).map(|_| scope.spawn(|| Kubo::start(&binary))));
            Vec::from_iter(
                starting.into_iter().map(|kubo| kubo.join().map_err(|_| anyhow!("a thread has panicked"))?),
            )
        });
        for kubo in daemons {
            cluster.members.push(cluster.make(&cluster.next_folder(), kubo?, &[])?.started()?);
        }
        cluster.until_all_see(count).await?;
        Ok(cluster)
    }

    /// Adds `size` random bytes to the IPFS daemon of member `number`, without pinning them.
    ///
    /// # Errors
    /// When the daemon fails.
    pub fn add(&self, number: usize, size: u64) -> Result<Cid> {
        self.members[number].add_random(size)
    }
}

impl Cluster<ContentNode> {
    /// Starts a member for each of `holders` beside `first`, with its program, consensus and secret.
    ///
    /// # Errors
    /// As [`Cluster::add_peer`].
    pub fn around(first: TestPeer, holders: &[Holder], environment: &[(&str, &str)]) -> Result<Self> {
        let mut cluster =
            Self { template: first.template.clone(), folder: first.folder.clone(), members: vec![first] };
        holders.iter().try_for_each(|holder| cluster.add_peer(*holder, environment))?;
        Ok(cluster)
    }

    /// Starts another member, and waits until all members can allocate pins to each other.
    ///
    /// # Errors
    /// When a process fails to start, or on timeout.
    pub fn add_peer(&mut self, holder: Holder, environment: &[(&str, &str)]) -> Result<()> {
        self.members.push(self.members[0].add_peer(holder, environment)?);
        self.members.iter().try_for_each(|member| member.until_offers(self.members.len()))
    }
}

impl Cluster<MockKubo> {
    /// Makes a peer in `folder`, without starting it or counting it as a member.
    ///
    /// # Errors
    /// When `init` fails.
    pub async fn make_in(&self, folder: &Path) -> Result<TestPeer<MockKubo>> {
        let mock = MockKubo::start().await?;
        self.make(folder, mock, &[])
    }

    /// Adds a member, without starting it. With `machines`, it runs on the one that has its number.
    ///
    /// # Errors
    /// When `init` fails.
    pub async fn grow(&mut self, machines: Option<&TwoSides>) -> Result<&mut Service> {
        let (number, folder) = (self.members.len(), self.next_folder());
        let member = match machines {
            None => self.make_in(&folder).await?,
            Some(machines) => {
                let (machine, mock) =
                    (u8::try_from(number)?, MockKubo::bind((machines.host_address(), 0).into()).await?);
                let rest = format!("/ip4/{}/tcp/9094", machines.control_address(machine));
                let swarm = format!("/ip4/{}/tcp/9096", machines.address(machine));
                let listen = [
                    ("CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS", &*rest),
                    ("CLUSTER_LISTENMULTIADDRESS", &*swarm),
                ];
                let mut member = self.make(&folder, mock, &listen)?;
                member.peer.launch_by(&machines.launcher(machine));
                member.peer.set_arguments(&["--allow-open-api"]);
                member
            }
        };
        self.members.push(member);
        Ok(&mut self.members[number].peer)
    }
}

impl<D> Cluster<D> {
    /// Prepares a cluster with the Merkle-CRDT and without members. `environment` sets variables for every peer.
    ///
    /// # Errors
    /// When the programs cannot be built.
    pub fn new(environment: &[(&str, &str)]) -> Result<Self> {
        let mut template = PeerTemplate::of_program(Programs::service_to_test()?, "crdt", environment);
        template.secret = Some(random_secret()?);
        Ok(Self { members: Vec::new(), template, folder: Arc::new(tempfile::tempdir()?) })
    }

    fn next_folder(&self) -> PathBuf {
        self.path(&format!("peer-{}", self.members.len()))
    }

    /// The peer is named after its folder, and joins the first member.
    fn make(&self, folder: &Path, ipfs: D, more: &[(&str, &str)]) -> Result<TestPeer<D>>
    where
        D: Ipfs,
    {
        let name = folder.file_name().unwrap_or_default().to_string_lossy();
        let variables = [&[("CLUSTER_PEERNAME", &*name)], more].concat();
        let mut member = self.template.make_in(folder, self.folder.clone(), ipfs, &variables)?;
        member.peer.join(self.members.first().map(|first| first.peer.swarm_address()).as_slice());
        Ok(member)
    }

    /// Returns the members whose daemon runs.
    pub fn running(&self) -> impl Iterator<Item = &TestPeer<D>> {
        self.members.iter().filter(|member| member.peer.pid().is_some())
    }

    /// Returns the logs of all members.
    pub fn logs(&self) -> String {
        Vec::from_iter(self.members.iter().map(|member| member.peer.log_text())).join("\n---\n")
    }

    /// Keeps the temporary folder after the test, and returns its path.
    pub fn keep(&self) -> PathBuf {
        std::mem::forget(self.folder.clone());
        self.folder.path().to_owned()
    }

    /// Restarts a stopped member and replaces its API client, whose pooled connections are stale.
    ///
    /// # Errors
    /// When it does not start.
    pub fn start_again(&mut self, number: usize) -> Result<()> {
        self.members[number].start_again()
    }

    /// Waits until every running member sees `count` members.
    ///
    /// # Errors
    /// On timeout.
    pub async fn until_all_see(&self, count: usize) -> Result<()> {
        self.converge("members are seen", async |member| {
            let seen = member.client.id().await?.cluster_peers.unwrap_or_default().len();
            Ok((seen == count, format!("sees {seen} members")))
        })
        .await
    }

    /// Waits until every running member can allocate pins to all members. The metrics that this needs may arrive after
    /// the members see each other.
    ///
    /// # Errors
    /// On timeout.
    pub async fn until_all_can_allocate(&self) -> Result<()> {
        self.converge("metrics of all members", async |member| {
            let mut seen = Vec::new();
            for name in ["ping", "freespace", "tag:group"] {
                seen.push((name, member.client.metrics(name).await?.len()));
            }
            Ok((seen.iter().all(|(_, count)| *count == self.members.len()), format!("{seen:?}")))
        })
        .await
    }

    /// Waits until `look` returns `true` for every running member. `look` also returns a description of the member's
    /// state, for the error message.
    ///
    /// # Errors
    /// On timeout. The error includes each member's description and log.
    pub async fn converge<F>(&self, what: &str, look: F) -> Result<()>
    where
        F: AsyncFn(&TestPeer<D>) -> Result<(bool, String)>,
    {
        let began = Instant::now();
        loop {
            let mut views = Vec::new();
            let mut holds = true;
            for member in self.running() {
                let (ok, view) = match look(member).await {
                    Ok(seen) => seen,
                    Err(error) => (false, format!("{error:#}")),
                };
                holds &= ok;
                views.push(format!("{}: {view}", member.peer.base().display()));
            }
            if holds {
                return Ok(());
            }
            if began.elapsed() > LIMIT {
                bail!("timed out waiting for: {what}\n{}\n{}", views.join("\n"), self.logs());
            }
            tokio::time::sleep(delay_after(began.elapsed())).await;
        }
    }

    /// Waits until every running member reports the statuses `wanted` for `cid`. `wanted[i]` is the status on member
    /// `i`.
    ///
    /// # Errors
    /// On timeout.
    pub async fn until_statuses(&self, cid: &Cid, wanted: &[TrackerStatus]) -> Result<()> {
        self.converge(&format!("statuses of {cid}"), async |member| {
            let seen = self.statuses(member, cid).await?;
            Ok((seen.iter().map(Option::as_ref).eq(wanted.iter().map(Some)), format!("{seen:?}")))
        })
        .await
    }

    /// Asks `member` for the cluster-wide status of `cid`. Returns one entry per member, in the order of `members`.
    ///
    /// # Errors
    /// When it does not answer.
    pub async fn statuses(&self, member: &TestPeer<D>, cid: &Cid) -> Result<Vec<Option<TrackerStatus>>> {
        let info = member.client.status(cid, Scope::Cluster).await?;
        let by_peer: BTreeMap<String, TrackerStatus> = info
            .peer_map
            .into_iter()
            .flatten()
            .map(|(peer, status)| (peer.to_string(), status.status))
            .collect();
        Ok(self.members.iter().map(|m| by_peer.get(m.peer.id()).copied()).collect())
    }

    /// Returns a path in the temporary folder.
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Pins `cid` through the API of member `number` and returns the stored pin.
    ///
    /// # Errors
    /// When the peer refuses.
    pub async fn pin(&self, number: usize, cid: &Cid, options: &PinOptions) -> Result<Pin> {
        Ok(self.members[number].client.pin(&ipfs_path(cid)?, options).await?)
    }

    /// Unpins a CID through one member.
    ///
    /// # Errors
    /// When the peer refuses.
    pub async fn unpin(&self, number: usize, cid: &Cid) -> Result<()> {
        self.members[number].client.unpin(&ipfs_path(cid)?).await?;
        Ok(())
    }

    /// Runs `cluster-ctl` against one member and returns what it prints.
    ///
    /// # Errors
    /// When it cannot be run or fails; the error includes its output.
    pub fn ctl(&self, number: usize, arguments: &[&str]) -> Result<String> {
        let output = self.members[number].ctl_output(arguments)?;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        if !output.status.success() {
            bail!("cluster-ctl {arguments:?}: {}{}", text(&output.stdout), text(&output.stderr));
        }
        Ok(text(&output.stdout))
    }
}

/// Returns a peer's pinset as a map from CID to pin name.
///
/// # Errors
/// When the peer does not answer.
pub async fn pinset(client: &Client) -> Result<BTreeMap<String, String>> {
    let mut pins = client.allocations("").await?;
    let mut all = BTreeMap::new();
    while let Some(pin) = pins.next().await {
        let pin: Pin = pin?;
        all.insert(pin.cid.to_string(), pin.options.name);
    }
    Ok(all)
}

/// Asks one peer for the cluster-wide statuses that match `filter`.
///
/// # Errors
/// When the peer does not answer.
pub async fn statuses(client: &Client, filter: &str) -> Result<Vec<GlobalPinInfo>> {
    let mut lines: Lines<GlobalPinInfo> = client.status_all(filter, Scope::Cluster).await?;
    let mut all = Vec::new();
    while let Some(info) = lines.next().await {
        all.push(info?);
    }
    Ok(all)
}
