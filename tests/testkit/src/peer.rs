//! One peer of a [`Cluster`](crate::cluster::Cluster), with its IPFS node and an API client.

mod content_node;
mod daemon;
mod network;
mod program;
mod template;

pub use content_node::{ContentNode, Holder};
pub use daemon::{Daemon, Ipfs, Mock};
pub use network::{Namespace, Network};
pub use program::Program;
pub use template::PeerTemplate;

use crate::{
    cids::ipfs_path,
    http::{Connection, Response},
    kubo::Kubo,
    programs::Programs,
    service::Service,
    waiting::delay_after,
};
use anyhow::{Context, Result, bail, ensure};
use cluster_client::{
    Cid, Client, Host, Scope, TrackerStatus,
    api_types::{Pin, PinInfoShort, PinOptions},
};
use futures_util::FutureExt as _;
use std::{
    borrow::Borrow,
    collections::BTreeSet,
    fmt,
    path::{Path, PathBuf},
    process::{Command, Output},
    sync::Arc,
    time::{Duration, Instant},
};

/// Timeout for conditions that must eventually hold. Only a failing test waits this long.
pub const LIMIT: Duration = Duration::from_secs(60);

/// Timers with which peers, and their Kubos, find each other soon.
pub const CONNECT_SOON: [(&str, &str); 2] =
    [("CLUSTER_IPFSHTTP_CONNECTSWARMSDELAY", "100ms"), ("CLUSTER_PEERWATCHINTERVAL", "500ms")];

/// Logged by a peer that has joined through another.
pub const JOINED: &str = "joined the cluster";

/// Polling interval while waiting for a condition.
const POLL: Duration = Duration::from_millis(10);

/// A peer, its IPFS node (a [`ContentNode`], a [`Kubo`] or a mock), a client, and their temporary folder.
pub struct TestPeer<D = ContentNode> {
    /// The peer.
    pub peer: Service,
    /// The IPFS node.
    pub ipfs: D,
    /// A client of the peer.
    pub client: Client,
    /// How long the methods that wait do so.
    pub limit: Duration,
    pub(crate) template: PeerTemplate,
    /// Holds the folder of the peer.
    pub folder: Arc<tempfile::TempDir>,
}

impl<D> fmt::Debug for TestPeer<D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TestPeer").field("peer", &self.peer).finish_non_exhaustive()
    }
}

impl<D: Borrow<Kubo>> TestPeer<D> {
    /// Adds `size` random bytes to the IPFS daemon, without pinning them.
    ///
    /// # Errors
    /// When the daemon fails.
    pub fn add_random(&self, size: u64) -> Result<Cid> {
        Ok(self.ipfs.borrow().add_random(size)?.parse()?)
    }

    /// Lists the pins of one kind (`recursive`, `direct`) in the IPFS daemon.
    ///
    /// # Errors
    /// When the daemon fails.
    pub fn pinned(&self, kind: &str) -> Result<BTreeSet<String>> {
        Ok(self.ipfs.borrow().pins(kind)?.into_iter().collect())
    }
}

impl<D> TestPeer<D> {
    /// Starts a peer that has only been made.
    ///
    /// # Errors
    /// When the peer does not start.
    pub fn started(mut self) -> Result<Self> {
        self.peer.start()?;
        Ok(self)
    }

    /// Starts the stopped peer and replaces the API client, whose pooled connections are stale.
    ///
    /// # Errors
    /// When the peer does not start.
    pub fn start_again(&mut self) -> Result<()> {
        self.peer.start()?;
        self.client = client_of(&self.peer)?;
        Ok(())
    }

    /// Returns the name that the test gave the peer, or else its ID.
    pub fn name(&self) -> &str {
        let given = self.peer.variables().iter().find(|(name, _)| name == "CLUSTER_PEERNAME");
        given.map_or(self.peer.id(), |(_, name)| name)
    }

    /// Returns the program that made the peer.
    pub fn program(&self) -> Program {
        self.template.program
    }

    /// Returns a path in the temporary folder.
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Pins a CID and waits until the peer has stored the change.
    ///
    /// # Errors
    /// When the peer refuses.
    pub async fn pin(&self, cid: &Cid, options: &PinOptions) -> Result<Pin> {
        Ok(self.client.pin(&ipfs_path(cid)?, options).await?)
    }

    /// Unpins a CID and waits until the peer has stored the change.
    ///
    /// # Errors
    /// When the peer refuses.
    pub async fn unpin(&self, cid: &Cid) -> Result<()> {
        self.client.unpin(&ipfs_path(cid)?).await?;
        Ok(())
    }

    /// Returns the status of a CID on this peer.
    ///
    /// # Errors
    /// When the peer does not answer.
    pub async fn status(&self, cid: &Cid) -> Result<PinInfoShort> {
        let info = self.client.status(cid, Scope::Local).await?;
        let mut statuses = info.peer_map.into_iter().flatten().map(|(_, status)| status);
        statuses.next().with_context(|| format!("no status of {cid}"))
    }

    /// Waits until `cid` has the status `wanted` on this peer.
    ///
    /// # Errors
    /// On timeout. The error includes the peer's log.
    pub async fn until_tracked(&self, cid: &Cid, wanted: TrackerStatus) -> Result<PinInfoShort> {
        let deadline = Instant::now() + self.limit;
        loop {
            let status = self.status(cid).await?;
            if status.status == wanted {
                return Ok(status);
            }
            if Instant::now() > deadline {
                bail!("timed out waiting for {cid} to be {wanted}: {status:?}\n{}", self.peer.log_text());
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Waits until all `cids` have the status `wanted` on this peer.
    ///
    /// # Errors
    /// On timeout.
    pub async fn until_all(&self, cids: &[Cid], wanted: TrackerStatus) -> Result<()> {
        for cid in cids {
            self.until_tracked(cid, wanted).await?;
        }
        Ok(())
    }

    /// Runs `cluster-ctl`, and returns what it prints.
    ///
    /// # Errors
    /// When it fails; the error includes its output.
    pub fn ctl(&self, arguments: &[&str]) -> Result<String> {
        Ok(self.ctl_with(&Programs::build()?.ctl, arguments)?.trim().to_owned())
    }

    /// As [`TestPeer::ctl`] with another client, such as Go's. The output is not trimmed.
    ///
    /// # Errors
    /// When it fails; the error includes its output.
    pub fn ctl_with(&self, ctl: &Path, arguments: &[&str]) -> Result<String> {
        let output = Command::new(ctl)
            .env("XDG_CACHE_HOME", self.path("cache"))
            .args(["--host", self.peer.rest()])
            .args(arguments)
            .output()?;
        let [printed, errors] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        ensure!(output.status.success(), "{} {arguments:?}: {printed}{errors}", ctl.display());
        Ok(printed.into_owned())
    }

    /// Sends a request to the REST API.
    ///
    /// # Errors
    /// When the peer does not answer.
    pub fn rest(&self, method: &str, path: &str) -> Result<Response> {
        Connection::open_to(self.peer.socket()?)?.request(method, path)
    }

    /// Returns the body of the REST API's answer to a GET request.
    ///
    /// # Errors
    /// Unless it is a success, and complete.
    pub fn rest_text(&self, path: &str) -> Result<String> {
        let response = self.rest("GET", path)?;
        ensure!(response.stream_error.is_none(), "GET {path}: {:?}", response.stream_error);
        // An empty list has the status 204.
        ensure!(matches!(response.status, 200 | 204), "GET {path}: status {}", response.status);
        Ok(String::from_utf8(response.body)?)
    }

    /// Waits until the status of `cid` on this peer contains `text`, such as `"pinned"` with the quotes.
    ///
    /// # Errors
    /// On timeout.
    pub fn until_status(&self, cid: &str, text: &str) -> Result<()> {
        let status = || Ok(String::from_utf8(self.rest("GET", &format!("/pins/{cid}?local=true"))?.body)?);
        self.until(text, || status().map(|status| status.contains(text)))
            .with_context(|| format!("{:?}", status()))
    }

    /// Waits until this peer has pinned `cid`.
    ///
    /// # Errors
    /// On timeout.
    pub fn until_pinned(&self, cid: &str) -> Result<()> {
        self.until_status(cid, "\"status\":\"pinned\"")
    }

    /// Waits until `holds` returns true.
    ///
    /// # Errors
    /// On timeout, with the peer's log.
    pub fn until(&self, what: &str, mut holds: impl FnMut() -> Result<bool>) -> Result<()> {
        let began = Instant::now();
        while !holds()? {
            if began.elapsed() > self.limit {
                bail!("timed out waiting for: {what}\n{}", self.peer.log_text());
            }
            std::thread::sleep(delay_after(began.elapsed()));
        }
        Ok(())
    }

    /// Waits until the peer has logged `text`.
    ///
    /// # Errors
    /// On timeout.
    pub fn until_logged(&self, text: &str) -> Result<()> {
        self.until(text, || Ok(self.peer.log_text().contains(text)))
    }

    /// Waits until this peer could allocate pins to `count` peers.
    ///
    /// # Errors
    /// On timeout.
    pub fn until_offers(&self, count: usize) -> Result<()> {
        let offers = |name| anyhow::Ok(self.ctl(&["health", "metrics", name])?.lines().count());
        self.until("the offers of space", || {
            Ok(offers("freespace")? == count && offers("tag:group")? >= count)
        })
    }

    /// Runs `cluster-ctl` against the peer, whatever its exit status.
    ///
    /// # Errors
    /// When it cannot be run.
    pub fn ctl_output(&self, arguments: &[&str]) -> Result<Output> {
        let mut command = Command::new(Programs::build()?.ctl);
        Ok(command
            .env("XDG_CACHE_HOME", self.path("cache"))
            .args(["--host", self.peer.rest()])
            .args(arguments)
            .output()?)
    }
}

/// Returns the port of the multiaddress in the peer's environment variable `variable`.
///
/// # Errors
/// When the variable is not set or has no port.
pub fn port_in(peer: &Service, variable: &str) -> Result<u16> {
    let value = peer.variables().iter().find(|(name, _)| name == variable).map(|(_, value)| value);
    let port = value
        .and_then(|address| address.rsplit('/').next())
        .with_context(|| format!("{variable} is not set"))?;
    Ok(port.parse()?)
}

/// Makes a client of a running peer.
///
/// # Errors
/// When its address cannot be used.
pub fn client_of(peer: &Service) -> Result<Client> {
    // Building waits only for DNS, so tests without a runtime can have a client too.
    let built = Client::builder(vec![Host::parse(peer.rest())?]).build().now_or_never();
    Ok(built.context("the REST API has no IP address")??)
}
