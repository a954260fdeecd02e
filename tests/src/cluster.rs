//! A cluster for tests: several peers that share a secret, each with its own IPFS daemon.

use crate::one_peer::{LIMIT, client_of, ipfs_path};
use anyhow::{Result, bail};
use cluster_client::{
    Cid, Client, Lines, Scope, TrackerStatus,
    api_types::{GlobalPinInfo, Pin, PinOptions},
};
use cluster_testkit::{
    kubo::{Kubo, KuboBinary},
    service::{Programs, Service},
    waiting::pause_after,
};
use std::{collections::BTreeMap, fmt, fs::File, io::Read, path::PathBuf, time::Instant};

/// One peer with its IPFS daemon.
pub struct Member {
    /// The peer.
    pub peer: Service,
    /// The IPFS daemon.
    pub ipfs: Kubo,
    /// A client of the peer.
    pub client: Client,
}

impl Member {
    /// Returns the peer's name.
    pub fn name(&self) -> &str {
        self.peer.base().file_name().and_then(|name| name.to_str()).unwrap_or_default()
    }
}

impl fmt::Debug for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Member").field("peer", &self.peer).finish_non_exhaustive()
    }
}

/// The peers and their temporary folder.
#[derive(Debug)]
pub struct Cluster {
    /// The peers. `members[0]` is the bootstrap peer for the others.
    pub members: Vec<Member>,
    folder: tempfile::TempDir,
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
    /// Starts IPFS daemons and peers. `environment` sets variables for every peer.
    ///
    /// # Errors
    /// When a process fails to start, or the peers do not see each other in time.
    pub async fn start(count: usize, environment: &[(&str, &str)]) -> Result<Self> {
        Self::start_with(&KuboBinary::find_or_build(None)?, count, environment).await
    }

    /// Does the same as [`Cluster::start`] with a given `ipfs` program.
    ///
    /// # Errors
    /// See [`Cluster::start`].
    pub async fn start_with(binary: &KuboBinary, count: usize, environment: &[(&str, &str)]) -> Result<Self> {
        Self::start_with_consensus(binary, "crdt", count, environment).await
    }

    /// Does the same as [`Cluster::start_with`] with a given consensus: `crdt` or `raft`.
    ///
    /// # Errors
    /// See [`Cluster::start`].
    pub async fn start_with_consensus(
        binary: &KuboBinary,
        consensus: &str,
        count: usize,
        environment: &[(&str, &str)],
    ) -> Result<Self> {
        let programs = Programs::build()?;
        let secret = random_secret()?;
        let folder = tempfile::tempdir()?;
        let mut members: Vec<Member> = Vec::new();
        for number in 0..count {
            let name = format!("peer-{number}");
            let mut variables = vec![
                ("CLUSTER_SECRET", secret.as_str()),
                ("CLUSTER_PEERNAME", &name),
                ("CLUSTER_IPFSHTTP_CONNECTSWARMSDELAY", "100ms"),
                ("CLUSTER_PEERWATCHINTERVAL", "500ms"),
            ];
            variables.extend(environment);
            let ipfs = Kubo::start(binary)?;
            let base = folder.path().join(&name);
            let mut peer = Service::init_with(
                &programs.service,
                &["--consensus", consensus],
                &base,
                ipfs.api(),
                &variables,
            )?;
            if let Some(first) = members.first() {
                peer.join(&[first.peer.swarm_address()]);
            }
            peer.start()?;
            let client = client_of(&peer).await?;
            members.push(Member { peer, ipfs, client });
        }
        let cluster = Self { members, folder };
        cluster.until_all_see(count).await?;
        Ok(cluster)
    }

    /// Restarts a stopped member and replaces its API client, whose pooled connections are stale.
    ///
    /// # Errors
    /// When it does not start.
    pub async fn start_again(&mut self, number: usize) -> Result<()> {
        let member = &mut self.members[number];
        member.peer.start()?;
        member.client = client_of(&member.peer).await?;
        Ok(())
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
        F: AsyncFn(&Member) -> Result<(bool, String)>,
    {
        let began = Instant::now();
        loop {
            let mut views = Vec::new();
            let mut holds = true;
            for member in self.members.iter().filter(|member| member.peer.pid().is_some()) {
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
                let logs = self.members.iter().map(|member| member.peer.log_text());
                bail!(
                    "timed out waiting for: {what}\n{}\n{}",
                    views.join("\n"),
                    logs.collect::<Vec<_>>().join("\n---\n")
                );
            }
            tokio::time::sleep(pause_after(began.elapsed())).await;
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
    pub async fn statuses(&self, member: &Member, cid: &Cid) -> Result<Vec<Option<TrackerStatus>>> {
        let info = member.client.status(cid, Scope::Cluster).await?;
        let by_peer: BTreeMap<String, TrackerStatus> = info
            .peer_map
            .into_iter()
            .flatten()
            .map(|(peer, status)| (peer.to_string(), status.status))
            .collect();
        Ok(self.members.iter().map(|m| by_peer.get(m.peer.id()).copied()).collect())
    }

    /// Adds `size` random bytes to the IPFS daemon of member `number`, without pinning them.
    ///
    /// # Errors
    /// When the daemon fails.
    pub fn add(&self, number: usize, size: u64) -> Result<Cid> {
        Ok(self.members[number].ipfs.add_random(size)?.parse()?)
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
        let mut command = std::process::Command::new(Programs::build()?.ctl);
        let output = command.args(["--host", self.members[number].peer.rest()]).args(arguments).output()?;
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
