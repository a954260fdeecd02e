//! The fixture for most end-to-end tests: one peer, its IPFS daemon and an API client.

use crate::{
    http::{Connection, Response},
    kubo::{Kubo, KuboBinary, write_random},
    mock_kubo::MockKubo,
    service::{Programs, Service},
};
use anyhow::{Context, Result, bail};
use cluster_client::{
    Cid, Client, Host, IpfsPath, Scope, TrackerStatus,
    api_types::{PinInfoShort, PinOptions},
};
use std::{
    collections::BTreeSet,
    fmt, fs,
    path::{Path, PathBuf},
    process::Output,
    sync::Arc,
    time::{Duration, Instant},
};

/// Timeout for conditions that must eventually hold. Only a failing test waits this long.
pub const LIMIT: Duration = Duration::from_secs(60);

/// Polling interval while waiting for a condition.
const POLL: Duration = Duration::from_millis(10);

/// A peer, its IPFS daemon (a [`Kubo`] or a [`MockKubo`]), a client, and their temporary folder.
pub struct OnePeer<D> {
    /// The peer.
    pub peer: Service,
    /// The IPFS daemon.
    pub ipfs: D,
    /// A client of the peer.
    pub client: Client,
    /// Holds the folder of the peer.
    pub folder: Arc<tempfile::TempDir>,
}

impl<D> fmt::Debug for OnePeer<D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OnePeer").field("peer", &self.peer).finish_non_exhaustive()
    }
}

impl OnePeer<Kubo> {
    /// Starts a real Kubo and a peer. `environment` sets variables for the peer.
    ///
    /// # Errors
    /// When the Kubo or the peer fails to start.
    pub async fn with_kubo(environment: &[(&str, &str)]) -> Result<Self> {
        let kubo = Kubo::start(&KuboBinary::find_or_build(None)?)?;
        let api = kubo.api().to_owned();
        Self::beside(kubo, &api, environment).await
    }

    /// Adds `size` random bytes to the IPFS daemon, without pinning them.
    ///
    /// # Errors
    /// When the daemon fails.
    pub fn add(&self, size: u64) -> Result<Cid> {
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

impl OnePeer<MockKubo> {
    /// Starts a mock IPFS daemon and a peer. `environment` sets variables for the peer.
    ///
    /// # Errors
    /// When the mock or the peer fails to start.
    pub async fn with_mock(environment: &[(&str, &str)]) -> Result<Self> {
        let mock = MockKubo::start().await?;
        let api = mock.api();
        Self::beside(mock, &api, environment).await
    }
}

impl<D> OnePeer<D> {
    async fn beside(ipfs: D, api: &str, environment: &[(&str, &str)]) -> Result<Self> {
        let programs = Programs::build()?;
        let folder = Arc::new(tempfile::tempdir()?);
        let mut peer = Service::init(&programs.service, &folder.path().join("peer"), api, environment)?;
        peer.start()?;
        let client = client_of(&peer).await?;
        Ok(Self { peer, ipfs, client, folder })
    }

    /// Starts the stopped peer and replaces the API client, whose pooled connections are stale.
    ///
    /// # Errors
    /// When the peer does not start.
    pub async fn start_again(&mut self) -> Result<()> {
        self.peer.start()?;
        self.client = client_of(&self.peer).await?;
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
    pub async fn until(&self, cid: &Cid, wanted: TrackerStatus) -> Result<PinInfoShort> {
        let deadline = Instant::now() + LIMIT;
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
            self.until(cid, wanted).await?;
        }
        Ok(())
    }

    /// Sends a request to the REST API, without the typed client.
    ///
    /// # Errors
    /// When the peer does not answer.
    pub fn request(&self, method: &str, path: &str) -> Result<Response> {
        let socket = self.peer.socket()?;
        let port = socket.rsplit(':').next().unwrap_or_default().parse()?;
        Connection::open(port)?.request(method, path)
    }

    /// Runs `cluster-ctl` against the peer.
    ///
    /// # Errors
    /// When it cannot be run.
    pub fn ctl(&self, arguments: &[&str]) -> Result<Output> {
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
pub async fn client_of(peer: &Service) -> Result<Client> {
    Ok(Client::builder(vec![Host::parse(peer.rest())?]).build().await?)
}

/// Returns the path `/ipfs/<CID>`.
///
/// # Errors
/// Never: every CID forms a valid path.
pub fn ipfs_path(cid: &Cid) -> Result<IpfsPath> {
    Ok(IpfsPath::parse(&format!("/ipfs/{cid}"))?)
}

/// Makes the CID of a block that no IPFS daemon has.
///
/// # Errors
/// Never: every number yields a valid CID.
pub fn made_up_cid(number: u64) -> Result<Cid> {
    let mut digest = [0; 32];
    digest[..8].copy_from_slice(&number.to_be_bytes());
    Ok(Cid::try_from([&[1, 0x55, 0x12, 32][..], &digest].concat())?)
}

/// Returns an identity CID that inlines `text` (up to 100 bytes), so that any IPFS daemon can pin it without fetching.
///
/// # Errors
/// When `text` is too long for a CID.
pub fn identity_cid(text: &str) -> Result<Cid> {
    let len = u8::try_from(text.len())?;
    Ok(Cid::try_from([&[1, 0x55, 0, len][..], text.as_bytes()].concat())?)
}

/// Fills a new folder with a file of several blocks, a file with an unusual name, and an empty folder and file.
///
/// # Errors
/// When these cannot be written.
pub fn fill_folder(folder: &Path) -> Result<()> {
    fs::create_dir_all(folder.join("a b/empty"))?;
    write_random(&folder.join("large"), 700_000)?;
    fs::write(folder.join("a b/100% + é.txt"), "text")?;
    Ok(fs::write(folder.join("nothing"), "")?)
}

/// Lists the files below a folder, sorted.
///
/// # Errors
/// When the folder cannot be read.
pub fn files_below(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(files_below(&path)?);
        } else {
            found.push(path);
        }
    }
    found.sort();
    Ok(found)
}
