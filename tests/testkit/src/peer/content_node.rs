//! A peer for tests of content: with an embedded node or a real Kubo, and with a gateway.

use super::{CONNECT_SOON, Ipfs, PeerTemplate, TestPeer};
use crate::{
    cluster::random_secret,
    http::{Connection, Response},
    kubo::{Kubo, KuboBinary},
    ports::{free_ports, loopback},
    programs::Programs,
};
use anyhow::{Context as _, Result, ensure};
use std::path::Path;

/// What holds a peer's content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Holder {
    /// An embedded node.
    Node,
    /// A real Kubo.
    Kubo,
}

/// An IPFS node that has real content, and serves it through a gateway.
#[derive(Debug)]
pub struct ContentNode {
    /// The peer's Kubo. Without one, the node is embedded.
    pub kubo: Option<Kubo>,
    /// The port of the peer's gateway, or of its Kubo's.
    pub gateway: u16,
}

impl Ipfs for ContentNode {
    fn rpc_address(&self) -> Option<String> {
        self.kubo.as_ref()?.rpc_address()
    }

    fn init_arguments(&self) -> &[&str] {
        if self.kubo.is_some() { &["--ipfs", "kubo"] } else { &["--ipfs", "embedded"] }
    }
}

impl TestPeer {
    /// Starts the first peer of a new cluster. `environment` sets variables for it.
    ///
    /// # Errors
    /// When a process fails to start.
    pub fn start(holder: Holder, environment: &[(&str, &str)]) -> Result<Self> {
        Self::start_with_consensus("crdt", holder, environment)
    }

    /// Does the same as [`TestPeer::start`] with a given consensus: `crdt` or `raft`.
    ///
    /// # Errors
    /// When a process fails to start.
    pub fn start_with_consensus(
        consensus: &'static str,
        holder: Holder,
        environment: &[(&str, &str)],
    ) -> Result<Self> {
        Self::start_program(&Programs::build()?.service, consensus, holder, environment)
    }

    /// Does the same with another `cluster-service`, which the peers that are added through this one run too.
    ///
    /// # Errors
    /// When a process fails to start.
    pub fn start_program(
        program: &Path,
        consensus: &'static str,
        holder: Holder,
        environment: &[(&str, &str)],
    ) -> Result<Self> {
        let mut template = PeerTemplate::of_program(program.to_owned(), consensus, &CONNECT_SOON);
        template.secret = Some(random_secret()?);
        Self::make(&template, holder, environment)?.started()
    }

    /// Starts another peer of this one's cluster, and waits until this one sees it.
    ///
    /// # Errors
    /// When a process fails to start, or the peer does not join.
    pub fn add_peer(&self, holder: Holder, environment: &[(&str, &str)]) -> Result<Self> {
        let mut other = Self::make(&self.template, holder, environment)?;
        other.peer.join(&[self.peer.swarm_address()]);
        other.peer.start()?;
        self.until("the new peer is seen", || {
            Ok(String::from_utf8(self.rest("GET", "/monitor/metrics/freespace")?.body)?
                .contains(other.peer.id()))
        })?;
        // With Raft, it has no vote until then.
        other.until("it has joined", || Ok(other.peer.log_text().contains("joined the cluster")))?;
        Ok(other)
    }

    fn make(template: &PeerTemplate, holder: Holder, environment: &[(&str, &str)]) -> Result<Self> {
        let kubo =
            (holder == Holder::Kubo).then(|| Kubo::start(&KuboBinary::find_or_build(None)?)).transpose()?;
        let [own] = free_ports()?;
        let gateway = match &kubo {
            Some(kubo) => {
                kubo.gateway()?.rsplit(':').next().context("Kubo's gateway has no port")?.parse()?
            }
            None => own,
        };
        let listen = [("CLUSTER_GATEWAY_LISTENMULTIADDRESS", &*loopback(own))];
        template.make(ContentNode { kubo, gateway }, &[&listen, environment].concat())
    }

    /// Adds a file or folder to this peer only, so that the others must fetch it. Returns its CID.
    ///
    /// # Errors
    /// When adding fails.
    pub fn add(&self, path: &Path, options: &[&str]) -> Result<String> {
        self.ctl(&[&["add", "--local", "-r", "-Q"], options, &[&path.to_string_lossy()]].concat())
    }

    /// Sends a GET request to the gateway.
    ///
    /// # Errors
    /// When there is no complete response.
    pub fn get(&self, path: &str, headers: &[(&str, &str)]) -> Result<Response> {
        let headers: Vec<_> = headers.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
        Connection::open(self.ipfs.gateway)?.request_with_headers("GET", path, &headers, &[])
    }

    /// Reads all blocks of `cid` as a CAR file, without asking other peers for them.
    ///
    /// # Errors
    /// When a block is missing.
    pub fn own_blocks(&self, cid: &str) -> Result<Vec<u8>> {
        let response =
            self.get(&format!("/ipfs/{cid}?format=car"), &[("Cache-Control", "only-if-cached")])?;
        ensure!(response.status == 200, "{cid}: {}", String::from_utf8_lossy(&response.body));
        Ok(response.body)
    }
}
