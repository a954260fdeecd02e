//! A peer for tests of content: with an embedded node or a real Kubo, and with a gateway.

use crate::{
    cluster::random_secret,
    http::{Connection, Response},
    kubo::{Kubo, KuboBinary},
    one_peer::port_in,
    ports::{free_ports, loopback},
    service::{Programs, Service},
    waiting::delay_after,
};
use anyhow::{Context as _, Result, bail, ensure};
use std::{
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

/// What holds a peer's content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Holder {
    /// An embedded node.
    Node,
    /// A real Kubo.
    Kubo,
}

/// A running peer in a temporary folder.
#[derive(Debug)]
pub struct ContentPeer {
    /// The peer.
    pub peer: Service,
    /// Its Kubo, if it has one.
    pub kubo: Option<Kubo>,
    /// The port of the peer's gateway, or of its Kubo's.
    pub gateway: u16,
    /// How long [`ContentPeer::until`] waits.
    pub limit: Duration,
    program: PathBuf,
    secret: String,
    consensus: &'static str,
    folder: tempfile::TempDir,
}

impl ContentPeer {
    /// Starts the first peer of a new cluster. `environment` sets variables for it.
    ///
    /// # Errors
    /// When a process fails to start.
    pub fn start(holder: Holder, environment: &[(&str, &str)]) -> Result<Self> {
        Self::start_with_consensus("crdt", holder, environment)
    }

    /// Does the same as [`ContentPeer::start`] with a given consensus: `crdt` or `raft`.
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
        Self::start_in(program.to_owned(), random_secret()?, consensus, &[], holder, environment)
    }

    /// Starts another peer of this one's cluster, and waits until this one sees it.
    ///
    /// # Errors
    /// When a process fails to start, or the peer does not join.
    pub fn add_peer(&self, holder: Holder, environment: &[(&str, &str)]) -> Result<Self> {
        let other = Self::start_in(
            self.program.clone(),
            self.secret.clone(),
            self.consensus,
            &[self.peer.swarm_address()],
            holder,
            environment,
        )?;
        self.until("the new peer is seen", || {
            Ok(String::from_utf8(self.rest("GET", "/monitor/metrics/freespace")?.body)?
                .contains(other.peer.id()))
        })?;
        // With Raft, it has no vote until then.
        other.until("it has joined", || Ok(other.peer.log_text().contains("joined the cluster")))?;
        Ok(other)
    }

    fn start_in(
        program: PathBuf,
        secret: String,
        consensus: &'static str,
        joined: &[&str],
        holder: Holder,
        environment: &[(&str, &str)],
    ) -> Result<Self> {
        let kubo =
            (holder == Holder::Kubo).then(|| Kubo::start(&KuboBinary::find_or_build(None)?)).transpose()?;
        let (folder, [mut gateway]) = (tempfile::tempdir()?, free_ports()?);
        let listen = loopback(gateway);
        let mut variables = vec![
            ("CLUSTER_SECRET", secret.as_str()),
            ("CLUSTER_GATEWAY_LISTENMULTIADDRESS", &listen),
            ("CLUSTER_IPFSHTTP_CONNECTSWARMSDELAY", "100ms"),
            ("CLUSTER_PEERWATCHINTERVAL", "500ms"),
        ];
        variables.extend(environment);
        let (ipfs, api) =
            kubo.as_ref().map_or(("embedded", "/ip4/127.0.0.1/tcp/1"), |kubo| ("kubo", kubo.api()));
        let mut peer = Service::init_with(
            &program,
            &["--ipfs", ipfs, "--consensus", consensus],
            &folder.path().join("peer"),
            api,
            &variables,
        )?;
        peer.join(joined);
        peer.start()?;
        if let Some(kubo) = &kubo {
            gateway = kubo.gateway()?.rsplit(':').next().context("Kubo's gateway has no port")?.parse()?;
        }
        Ok(Self { peer, kubo, gateway, limit: crate::one_peer::LIMIT, program, secret, consensus, folder })
    }

    /// Returns a path in the temporary folder.
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Runs `cluster-ctl`, and returns what it prints.
    ///
    /// # Errors
    /// When it fails; the error includes its output.
    pub fn ctl(&self, arguments: &[&str]) -> Result<String> {
        let output = Command::new(Programs::build()?.ctl)
            .args(["--host", self.peer.rest()])
            .args(arguments)
            .output()?;
        let [printed, errors] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        ensure!(output.status.success(), "cluster-ctl {arguments:?}: {printed}{errors}");
        Ok(printed.trim().to_owned())
    }

    /// Adds a file or folder to this peer only, so that the others must fetch it. Returns its CID.
    ///
    /// # Errors
    /// When adding fails.
    pub fn add(&self, path: &Path, options: &[&str]) -> Result<String> {
        self.ctl(&[&["add", "--local", "-r", "-Q"], options, &[&path.to_string_lossy()]].concat())
    }

    /// Sends a request to the REST API.
    ///
    /// # Errors
    /// When the peer does not answer.
    pub fn rest(&self, method: &str, path: &str) -> Result<Response> {
        Connection::open(port_in(&self.peer, "CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS")?)?
            .request(method, path)
    }

    /// Sends a GET request to the gateway.
    ///
    /// # Errors
    /// When there is no complete response.
    pub fn get(&self, path: &str, headers: &[(&str, &str)]) -> Result<Response> {
        let headers: Vec<_> = headers.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
        Connection::open(self.gateway)?.request_with_headers("GET", path, &headers, &[])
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
}
