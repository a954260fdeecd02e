//! Runs a peer on a folder, either to populate its store or to read its pins back after a kill or a power cut.
//! `Cluster` cannot: these folders are rebuilt from a recording, and the daemon runs under the recorder.

use super::{content, drains};
use crate::disk_replay::State;
use anyhow::{Context as _, Result, bail, ensure};
use cluster_testkit::{
    http::{Connection, Response},
    ports::{free_ports, loopback},
    process::KillOnDrop,
    programs::Programs,
};
use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::{Duration, Instant},
};

/// How long a peer may take from its start to its first answer.
const START_LIMIT: Duration = Duration::from_secs(60);

const GATEWAY_VARIABLE: &str = "CLUSTER_GATEWAY_LISTENMULTIADDRESS";

/// How the peer is configured.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Variant {
    /// With the defaults of `init`.
    Default,
    /// With Merkle-CRDT batching enabled.
    Batching,
    /// With an embedded IPFS node. The clients then add content, and collect garbage.
    Embedded,
    /// The same with three disks, which are drained in turn while the peer is recorded.
    Draining,
}

/// The engine of the peer's store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Engine {
    /// fjall, the default.
    Fjall,
    /// sled.
    Sled,
}

impl Engine {
    /// Returns the engine's name as passed to `init`.
    fn name(self) -> &'static str {
        match self {
            Self::Fjall => "fjall",
            Self::Sled => "sled",
        }
    }
}

/// `cluster-service` and its configuration.
#[derive(Debug, Clone)]
pub struct PeerProgram {
    program: PathBuf,
    variant: Variant,
    engine: Engine,
}

impl PeerProgram {
    /// Locates the executable with [`Programs::service_to_test`].
    ///
    /// # Errors
    /// When the build fails.
    pub fn find(variant: Variant, engine: Engine) -> Result<Self> {
        Ok(Self { program: Programs::service_to_test()?, variant, engine })
    }

    /// Returns whether the clients add content.
    pub(super) fn has_content(&self) -> bool {
        matches!(self.variant, Variant::Embedded | Variant::Draining)
    }

    pub(super) fn has_disks(&self) -> bool {
        self.variant == Variant::Draining
    }

    /// Returns a name for reports.
    pub fn name(&self) -> String {
        let variant = match self.variant {
            Variant::Default => "",
            Variant::Batching => " with batching",
            Variant::Embedded => " with an embedded node",
            Variant::Draining => " with an embedded node on three disks",
        };
        format!("cluster-service on {}{variant}", self.engine.name())
    }

    /// Makes a new peer's folder.
    pub(super) fn init(&self, root: &Path) -> Result<()> {
        let [port] = free_ports()?;
        let ipfs = if self.has_content() { "embedded" } else { "kubo" };
        let output = self
            .command(root, port)?
            .args(["init", "--datastore", self.engine.name(), "--ipfs", ipfs])
            .output()?;
        ensure!(output.status.success(), "init failed: {}", String::from_utf8_lossy(&output.stderr));
        if self.has_disks() {
            drains::DISKS.iter().try_for_each(|disk| fs::create_dir_all(root.join(disk)))?;
        }
        Ok(())
    }

    /// Builds a `cluster-service` command, without a subcommand, for the peer in `root` with its API on `port`.
    fn command(&self, root: &Path, port: u16) -> Result<Command> {
        let mut command = Command::new(&self.program);
        command.arg("--config").arg(root).stdin(Stdio::null());
        let [swarm] = free_ports()?;
        command.env("CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS", loopback(port));
        command.env("CLUSTER_PINSVCAPI_HTTPLISTENMULTIADDRESS", loopback(0));
        command.env(GATEWAY_VARIABLE, loopback(0));
        command.env("CLUSTER_LISTENMULTIADDRESS", loopback(swarm));
        // A closed port: the test is about the pinset, not about Kubo.
        command.env("CLUSTER_IPFSHTTP_NODEMULTIADDRESS", "/ip4/127.0.0.1/tcp/1");
        command.env("CLUSTER_ENABLEPORTMAPPING", "false");
        command.env("IPFS_CLUSTER_LOG_LEVEL", "warn");
        if self.has_disks() {
            command.env("CLUSTER_EMBEDDED_DISKS", format!("blocks,{}", drains::DISKS.join(",")));
        }
        if self.variant == Variant::Batching {
            command.env("CLUSTER_CRDT_BATCHING_MAXBATCHSIZE", "100");
            command.env("CLUSTER_CRDT_BATCHING_MAXBATCHAGE", "150ms");
        }
        Ok(command)
    }

    /// Builds the command line that starts the peer's daemon.
    pub(super) fn daemon(&self, root: &Path, port: u16, proxy: u16) -> Result<Command> {
        let mut command = self.command(root, port)?;
        command.arg("daemon").env("CLUSTER_IPFSPROXY_LISTENMULTIADDRESS", loopback(proxy));
        Ok(command)
    }

    /// Starts a peer with the data folder `root` and waits until its API responds.
    pub(super) fn start(&self, root: &Path) -> Result<Peer> {
        let [port, gateway, proxy] = free_ports()?;
        let log = tempfile::NamedTempFile::new()?;
        let mut command = self.daemon(root, port, proxy)?;
        command
            .env(GATEWAY_VARIABLE, loopback(gateway))
            .stdout(Stdio::null())
            .stderr(File::create(log.path())?);
        let child = command.spawn().context("cannot start cluster-service")?;
        let mut peer =
            Peer { child: KillOnDrop(child), port, gateway, proxy: self.has_content().then_some(proxy), log };
        let deadline = Instant::now() + START_LIMIT;
        while let Err(error) = peer.id() {
            if let Some(status) = peer.child.0.try_wait()? {
                bail!("the peer ended with {status}: {}", peer.errors());
            }
            ensure!(
                Instant::now() < deadline,
                "the peer did not answer in time: {error:#}: {}",
                peer.errors()
            );
            std::thread::sleep(Duration::from_millis(2));
        }
        Ok(peer)
    }

    /// Runs `state check` on the folder of a stopped peer: it compares indexes and counters with the pins.
    pub(super) fn check(&self, root: &Path) -> Result<()> {
        let [port] = free_ports()?;
        let output = self.command(root, port)?.args(["state", "check"]).output()?;
        let said = [output.stdout, output.stderr].concat();
        ensure!(output.status.success(), "state check: {}", String::from_utf8_lossy(&said));
        Ok(())
    }

    /// Starts a peer to read all pins, and runs `state check`. If `check_first` is set, `state check` runs first, and
    /// so has to open the crashed store before the peer has recovered it.
    pub(super) fn read_back(&self, root: &Path, check_first: bool) -> Result<State> {
        if check_first {
            self.check(root)?;
        }
        let mut peer = self.start(root)?;
        let state = peer.pins();
        if self.has_disks() {
            drains::until_drained(peer.port).with_context(|| peer.errors())?;
        }
        if self.has_content()
            && let Ok(state) = &state
        {
            content::check(peer.port, peer.gateway, state.keys()).with_context(|| peer.errors())?;
        }
        peer.kill()?;
        if !check_first {
            self.check(root)?;
        }
        state
    }
}

/// A running peer. It is killed when this value is dropped.
#[derive(Debug)]
pub(super) struct Peer {
    child: KillOnDrop,
    port: u16,
    gateway: u16,
    /// The port of the proxy, if an embedded node is behind it.
    pub(super) proxy: Option<u16>,
    log: tempfile::NamedTempFile,
}

impl Peer {
    pub(super) fn port(&self) -> u16 {
        self.port
    }

    fn id(&self) -> Result<()> {
        let status = Connection::open(self.port)?.request("GET", "/version")?.status;
        ensure!(status == 200, "status {status}");
        Ok(())
    }

    /// Reads the CIDs and names of all pins.
    pub(super) fn pins(&self) -> Result<State> {
        pins_of(&Connection::open(self.port)?.request("GET", "/allocations")?)
    }

    /// Kills the peer with SIGKILL.
    pub(super) fn kill(&mut self) -> Result<()> {
        self.child.0.kill()?;
        self.child.0.wait()?;
        Ok(())
    }

    /// Returns the last lines of the peer's log.
    pub(super) fn errors(&self) -> String {
        let text = fs::read_to_string(self.log.path()).unwrap_or_default();
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(10)..].join("\n")
    }
}

/// Parses a `GET /allocations` response into a map from CID to pin name.
pub(super) fn pins_of(response: &Response) -> Result<State> {
    ensure!(matches!(response.status, 200 | 204), "GET /allocations: status {}", response.status);
    if let Some(error) = &response.stream_error {
        bail!("GET /allocations ended with an error: {error}");
    }
    let mut state = State::new();
    for pin in serde_json::Deserializer::from_slice(&response.body).into_iter::<serde_json::Value>() {
        let pin = pin?;
        let text = |field: &str| pin[field].as_str().map(str::to_owned);
        let (Some(cid), Some(name)) = (text("cid"), text("name")) else { bail!("not a pin: {pin}") };
        ensure!(state.insert(cid, name).is_none(), "listed twice: {pin}");
    }
    Ok(state)
}
