//! A peer for tests of content: with an embedded node or a real Kubo, and with a gateway.

use super::{CONNECT_SOON, Daemon, Ipfs, JOINED, Namespace, TestPeer};
use crate::{
    http::{Connection, Response},
    kubo::{Kubo, KuboBinary},
    ports::{free_ports, loopback},
};
use anyhow::{Context as _, Result, ensure};
use std::{net::Ipv4Addr, path::Path};

/// What holds a peer's content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Holder {
    /// An embedded node.
    Node,
    /// A real Kubo.
    Kubo,
    /// Kubo 0.40, which `IPFS_0_40_BIN` names.
    Kubo0_40,
    /// go-ipfs 0.12, which `IPFS_0_12_BIN` names.
    GoIpfs0_12,
}

impl Holder {
    /// Returns its `ipfs` program.
    ///
    /// # Errors
    /// When it is not installed, and for an embedded node.
    pub fn binary(self) -> Result<KuboBinary> {
        let named_in = |name| KuboBinary::find_or_build(Some(Path::new(&std::env::var(name).context(name)?)));
        match self {
            Self::Node => anyhow::bail!("an embedded node has no program"),
            Self::Kubo => KuboBinary::find_or_build(None),
            Self::Kubo0_40 => named_in("IPFS_0_40_BIN"),
            Self::GoIpfs0_12 => named_in("IPFS_0_12_BIN"),
        }
    }

    /// Starts the daemon, without a peer.
    ///
    /// # Errors
    /// As [`Holder::binary`], or when it does not start.
    pub fn start_kubo(self, namespace: Option<&Namespace>) -> Result<Kubo> {
        match namespace {
            None => Kubo::start(&self.binary()?),
            Some(own) => Kubo::start_by(&self.binary()?, &own.launcher, own.control, own.address),
        }
    }
}

impl Daemon for Holder {
    type Running = ContentNode;

    fn start(self, namespace: Option<&Namespace>) -> Result<ContentNode> {
        let kubo = (self != Self::Node).then(|| self.start_kubo(namespace)).transpose()?;
        let (host, own, listen) = match namespace {
            None => free_ports().map(|[port]| (Ipv4Addr::LOCALHOST, port, loopback(port)))?,
            Some(namespace) => (namespace.control, 8080, "/ip4/0.0.0.0/tcp/8080".to_owned()),
        };
        let gateway = match &kubo {
            Some(kubo) => {
                kubo.gateway()?.rsplit(':').next().context("Kubo's gateway has no port")?.parse()?
            }
            None => own,
        };
        Ok(ContentNode { kubo, gateway, host, listen })
    }
}

/// An IPFS node that has real content, and serves it through a gateway.
#[derive(Debug)]
pub struct ContentNode {
    /// The peer's Kubo. Without one, the node is embedded.
    pub kubo: Option<Kubo>,
    /// The port of the peer's gateway, or of its Kubo's.
    pub gateway: u16,
    host: Ipv4Addr,
    /// The multiaddress for the peer's own gateway.
    listen: String,
}

impl Ipfs for ContentNode {
    fn rpc_address(&self) -> Option<String> {
        self.kubo.as_ref()?.rpc_address()
    }

    fn init_arguments(&self) -> &[&str] {
        if self.kubo.is_some() { &["--ipfs", "kubo"] } else { &["--ipfs", "embedded"] }
    }

    fn variables(&self) -> Vec<(&str, &str)> {
        [&CONNECT_SOON[..], &[("CLUSTER_GATEWAY_LISTENMULTIADDRESS", &self.listen)]].concat()
    }
}

impl TestPeer {
    /// Starts another peer of this one's cluster, and waits until this one sees it.
    ///
    /// # Errors
    /// When a process fails to start, or the peer does not join.
    pub fn add_peer(&self, holder: Holder, environment: &[(&str, &str)]) -> Result<Self> {
        self.admit(self.template.make(None, holder, environment)?)
    }

    pub(crate) fn admit(&self, mut other: Self) -> Result<Self> {
        other.peer.join(&[self.peer.swarm_address()]);
        other.peer.start()?;
        self.until("the new peer is seen", || {
            Ok(String::from_utf8(self.rest("GET", "/monitor/metrics/freespace")?.body)?
                .contains(other.peer.id()))
        })?;
        // With Raft, it has no vote until then.
        other.until_logged(JOINED)?;
        Ok(other)
    }

    /// Adds a file or folder to this peer only, so that the others must fetch it. Returns its CID.
    ///
    /// # Errors
    /// When adding fails.
    pub fn add(&self, path: &Path, options: &[&str]) -> Result<String> {
        self.ctl(&[&["add", "--local", "-r", "-Q"], options, &[&path.to_string_lossy()]].concat())
    }

    /// Uploads a file to the peer `holder` alone, waits until it is pinned, and returns its CID.
    ///
    /// # Errors
    /// When adding fails.
    pub fn upload_to(&self, holder: &str, path: &Path) -> Result<String> {
        self.ctl(&[
            "add",
            "-Q",
            "--rmin",
            "1",
            "--rmax",
            "1",
            "--allocs",
            holder,
            "--wait",
            &path.to_string_lossy(),
        ])
    }

    /// Sends a GET request to the gateway.
    ///
    /// # Errors
    /// When there is no complete response.
    pub fn get(&self, path: &str, headers: &[(&str, &str)]) -> Result<Response> {
        let headers: Vec<_> = headers.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
        Connection::open_to((self.ipfs.host, self.ipfs.gateway))?.request_with_headers(
            "GET",
            path,
            &headers,
            &[],
        )
    }

    /// Reads the file `cid`, without asking other peers for it.
    ///
    /// # Errors
    /// When a block is missing.
    pub fn stored(&self, cid: &str) -> Result<Vec<u8>> {
        if let Some(kubo) = &self.ipfs.kubo {
            return kubo.read_offline(cid);
        }
        self.get_cached(cid)
    }

    /// Reads all blocks of `cid` as a CAR file, without asking other peers for them.
    ///
    /// # Errors
    /// When a block is missing.
    pub fn own_blocks(&self, cid: &str) -> Result<Vec<u8>> {
        self.get_cached(&format!("{cid}?format=car"))
    }

    fn get_cached(&self, path: &str) -> Result<Vec<u8>> {
        let response = self.get(&format!("/ipfs/{path}"), &[("Cache-Control", "only-if-cached")])?;
        ensure!(response.status == 200, "{path}: {}", String::from_utf8_lossy(&response.body));
        Ok(response.body)
    }
}
