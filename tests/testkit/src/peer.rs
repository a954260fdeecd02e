//! The fixture of the end-to-end tests: one peer, its IPFS node and an API client.

mod content_node;
mod template;

pub use content_node::{ContentNode, Holder};
pub use template::{Ipfs, PeerTemplate};

use crate::{
    cids::ipfs_path,
    http::{Connection, Response},
    kubo::{Kubo, KuboBinary},
    mock_kubo::MockKubo,
    programs::Programs,
    service::Service,
    waiting::delay_after,
};
use anyhow::{Context, Result, bail, ensure};
use cluster_client::{
    Cid, Client, Host, Scope, TrackerStatus,
    api_types::{PinInfoShort, PinOptions},
};
use futures_util::FutureExt as _;
use std::{
    collections::BTreeSet,
    fmt,
    path::PathBuf,
    process::Output,
    sync::Arc,
    time::{Duration, Instant},
};

/// Timeout for conditions that must eventually hold. Only a failing test waits this long.
pub const LIMIT: Duration = Duration::from_secs(60);

/// Timers with which peers, and their Kubos, find each other soon.
pub(crate) const CONNECT_SOON: [(&str, &str); 2] =
    [("CLUSTER_IPFSHTTP_CONNECTSWARMSDELAY", "100ms"), ("CLUSTER_PEERWATCHINTERVAL", "500ms")];

/// Polling interval while waiting for a condition.
const POLL: Duration = Duration::from_millis(10);

/// A peer, its IPFS node (a [`ContentNode`], a [`Kubo`] or a [`MockKubo`]), a client, and their temporary folder.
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

impl TestPeer<Kubo> {
    /// Starts a real Kubo and a peer. `environment` sets variables for the peer.
    ///
    /// # Errors
    /// When the Kubo or the peer fails to start.
    pub fn with_kubo(environment: &[(&str, &str)]) -> Result<Self> {
        let kubo = Kubo::start(&KuboBinary::find_or_build(None)?)?;
        PeerTemplate::new("crdt", environment)?.make(kubo, &[])?.started()
    }

    /// Adds `size` random bytes to the IPFS daemon, without pinning them.
    ///
    /// # Errors
    /// When the daemon fails.
    pub fn add_random(&self, size: u64) -> Result<Cid> {
        Ok(self.ipfs.add_random(size)?.parse()?)
    }

    /// Lists the pins of one kind (`recursive`, `direct`) in the IPFS daemon.
    ///
    /// # Errors
    /// When the daemon fails.
    pub fn pinned(&self, kind: &str) -> Result<BTreeSet<String>> {
        Ok(self.ipfs.pins(kind)?.into_iter().collect())
    }
}

impl TestPeer<MockKubo> {
    /// Starts a mock IPFS daemon and a peer. `environment` sets variables for the peer.
    ///
    /// # Errors
    /// When the mock or the peer fails to start.
    pub async fn with_mock(environment: &[(&str, &str)]) -> Result<Self> {
        let mock = MockKubo::start().await?;
        PeerTemplate::new("crdt", environment)?.make(mock, &[])?.started()
    }
}

impl<D> TestPeer<D> {
    /// Starts a peer that [`PeerTemplate::make`] has made.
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

    /// Returns the name of the peer's folder.
    pub fn name(&self) -> &str {
        self.peer.base().file_name().and_then(|name| name.to_str()).unwrap_or_default()
    }

    /// Returns a path in the temporary folder.
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Pins a CID and waits until the peer has stored the change.
    ///
    /// # Errors
    /// When the peer refuses.
    pub async fn pin(&self, cid: &Cid, options: &PinOptions) -> Result<()> {
        self.client.pin(&ipfs_path(cid)?, options).await?;
        Ok(())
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
        let output = self.ctl_output(arguments)?;
        let [printed, errors] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        ensure!(output.status.success(), "cluster-ctl {arguments:?}: {printed}{errors}");
        Ok(printed.trim().to_owned())
    }

    /// Sends a request to the REST API.
    ///
    /// # Errors
    /// When the peer does not answer.
    pub fn rest(&self, method: &str, path: &str) -> Result<Response> {
        Connection::open_to(self.peer.socket()?)?.request(method, path)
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
        let mut command = std::process::Command::new(Programs::build()?.ctl);
        Ok(command.args(["--host", self.peer.rest()]).args(arguments).output()?)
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
