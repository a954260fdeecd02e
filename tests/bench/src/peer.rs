//! A benchmarked peer, ours or Go's: a temporary folder set up by `init`, and the daemon that runs on it.
//!
//! The `Service` of the tests would distort the figures. It parses each line of the log, of which there is one for each
//! request, and looks for a started peer only every 2 ms. It also blocks the thread that generates the load and handles signals.

use super::{
    connection::{Connection, get},
    process::{Process, within},
    settings::Settings,
    suite::{Side, Suite},
};
use anyhow::{Context, Result, bail};
use cluster_testkit::{
    cids::{self, CidText},
    ports::{free_ports, loopback},
};
use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use tempfile::TempDir;
use tokio::process::Command;

/// Minimum uptime before a daemon is stopped. A Go 1.1.6 daemon may hang if it is stopped sooner.
const YOUNG: Duration = Duration::from_secs(2);

/// Timeout for `state import` and `state export`.
pub(crate) const TRANSFER_LIMIT: Duration = Duration::from_secs(1800);
const INIT_LIMIT: Duration = Duration::from_secs(60);
const STOP_LIMIT: Duration = Duration::from_secs(300);
/// Timeout for a starting daemon to serve its first correct API response.
const START_LIMIT: Duration = Duration::from_secs(600);
/// Pause between two attempts to reach a daemon that does not listen yet.
const RETRY_DELAY: Duration = Duration::from_micros(300);

/// A peer's folder and settings.
#[derive(Debug)]
pub(crate) struct Peer {
    suite: Suite,
    folder: TempDir,
    environment: Vec<(&'static str, String)>,
    api: SocketAddr,
    swarm: u16,
    /// The multiaddresses that this peer bootstraps from.
    joined: Vec<String>,
}

impl Peer {
    /// Creates a peer by running the `init` command of `suite`, configured with free loopback ports. Also returns how
    /// long `init` took. The variables in `environment` override the peer's settings.
    pub(crate) async fn create(
        suite: &Suite,
        daemon: SocketAddr,
        settings: &Settings,
        environment: &[(&'static str, String)],
    ) -> Result<(Self, Duration)> {
        let given = environment;
        let mut builder = tempfile::Builder::new();
        builder.prefix("cluster-bench-");
        let folder = match &settings.dir {
            Some(dir) => builder.tempdir_in(dir),
            None => builder.tempdir(),
        };
        let folder = folder.context("making a temporary folder")?;
        let [api, proxy, swarm, pinning] = free_ports()?;
        let mut environment = vec![
            ("IPFS_CLUSTER_PATH", folder.path().join("peer").display().to_string()),
            ("HOME", folder.path().display().to_string()),
            ("CLUSTER_LISTENMULTIADDRESS", loopback(swarm)),
            ("CLUSTER_MDNSINTERVAL", "0s".to_owned()),
            ("CLUSTER_ENABLEPORTMAPPING", "false".to_owned()),
            ("CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS", loopback(api)),
            ("CLUSTER_PINSVCAPI_HTTPLISTENMULTIADDRESS", loopback(pinning)),
            ("CLUSTER_IPFSPROXY_LISTENMULTIADDRESS", loopback(proxy)),
            ("CLUSTER_IPFSPROXY_NODEMULTIADDRESS", loopback(daemon.port())),
            ("CLUSTER_IPFSHTTP_NODEMULTIADDRESS", loopback(daemon.port())),
        ];
        if let Some(batching) = &settings.batching {
            let (size, age) = batching.split_once(',').context("--batching wants SIZE,AGE")?;
            environment.push(("CLUSTER_CRDT_BATCHING_MAXBATCHSIZE", size.to_owned()));
            environment.push(("CLUSTER_CRDT_BATCHING_MAXBATCHAGE", age.to_owned()));
        }
        environment.extend_from_slice(given);
        let api = SocketAddr::from(([127, 0, 0, 1], api));
        let peer = Self { suite: suite.clone(), folder, environment, api, swarm, joined: Vec::new() };
        let began = Instant::now();
        peer.run(&["init", "--consensus", settings.consensus.name()], INIT_LIMIT).await?;
        Ok((peer, began.elapsed()))
    }

    /// Returns which implementation the peer runs.
    pub(crate) fn side(&self) -> Side {
        self.suite.side
    }

    /// Returns the address of the peer's REST API.
    pub(crate) fn api(&self) -> SocketAddr {
        self.api
    }

    /// Returns the multiaddress at which other peers can dial this peer.
    pub(crate) fn swarm_address(&self) -> Result<String> {
        let file = self.data().join("identity.json");
        let identity: serde_json::Value =
            serde_json::from_slice(&std::fs::read(file).context("reading the peer's identity")?)?;
        let id = identity["id"].as_str().context("an identity without an ID")?;
        Ok(format!("/ip4/127.0.0.1/tcp/{}/p2p/{id}", self.swarm))
    }

    /// Sets the multiaddresses that are passed to `--bootstrap` on every start.
    pub(crate) fn join(&mut self, addresses: Vec<String>) {
        self.joined = addresses;
    }

    /// Sets an environment variable, effective from the peer's next start.
    pub(crate) fn set(&mut self, name: &'static str, value: String) {
        self.environment.push((name, value));
    }

    /// Returns the peer's data folder.
    pub(crate) fn data(&self) -> PathBuf {
        self.folder.path().join("peer")
    }

    /// Returns the path of a scratch file next to the peer's data folder.
    pub(crate) fn scratch(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Runs a subcommand of the service binary. Returns an error if it fails or takes longer than `limit`.
    pub(crate) async fn run(&self, arguments: &[&str], limit: Duration) -> Result<()> {
        let mut command = self.command(&self.suite.service);
        command.args(arguments);
        let name = format!("{} service {}", self.suite.side.title(), arguments.join(" "));
        Process::start(command, &name)?.wait_success(limit).await
    }

    /// Runs `state import` or `state export` with `file`, and returns how long it took.
    pub(crate) async fn transfer(&self, command: &str, file: &Path) -> Result<Duration> {
        let name = file.to_str().context("the folder's name is not valid UTF-8")?;
        let began = Instant::now();
        self.run(&["state", command, "-f", name], TRANSFER_LIMIT).await?;
        Ok(began.elapsed())
    }

    /// Runs the command-line client against this peer. Returns an error on a nonzero exit status.
    pub(crate) async fn ctl(&self, arguments: &[&str]) -> Result<()> {
        let mut command = self.command(&self.suite.ctl);
        command.arg("--host").arg(format!("/ip4/127.0.0.1/tcp/{}", self.api.port())).args(arguments);
        let name = format!("{} ctl {}", self.suite.side.title(), arguments.join(" "));
        Process::start(command, &name)?.wait_success(INIT_LIMIT).await
    }

    /// Starts the daemon.
    pub(crate) fn start(&self) -> Result<Daemon> {
        let mut command = self.command(&self.suite.service);
        command.arg("daemon").args(self.joined.iter().flat_map(|address| ["--bootstrap", address]));
        let began = Instant::now();
        let process = Process::start(command, &format!("{} daemon", self.suite.side.title()))?;
        Ok(Daemon { process, api: self.api, began })
    }

    /// Starts the daemon and waits until its pinset can be read.
    pub(crate) async fn start_and_wait(&self) -> Result<Daemon> {
        let mut daemon = self.start()?;
        daemon.first_answer(&cids::text(u64::MAX, 0), 404).await?;
        Ok(daemon)
    }

    /// Starts the daemon and waits until it shows the first pin generated from `seed`.
    pub(crate) async fn start_with_pins(&self, seed: u64) -> Result<Daemon> {
        let mut daemon = self.start()?;
        daemon.first_answer(&cids::text(seed, 0), 200).await?;
        Ok(daemon)
    }

    fn command(&self, program: &PathBuf) -> Command {
        let mut command = Command::new(program);
        for (name, _) in std::env::vars_os() {
            // Settings in the caller's environment must not reach the peer.
            if name.to_string_lossy().starts_with("CLUSTER_") {
                command.env_remove(name);
            }
        }
        command.envs(self.environment.iter().map(|(name, value)| (name, value)));
        command.current_dir(self.folder.path());
        command
    }
}

/// A running daemon.
#[derive(Debug)]
pub(crate) struct Daemon {
    process: Process,
    api: SocketAddr,
    began: Instant,
}

impl Daemon {
    /// Returns the daemon's process ID.
    pub(crate) fn id(&self) -> u32 {
        self.process.id()
    }

    /// Returns the time since the daemon was spawned.
    pub(crate) fn age(&self) -> Duration {
        self.began.elapsed()
    }

    /// Polls `GET /allocations/{cid}` until it returns `status`; a 200 response must also contain the CID. Returns the
    /// time since the daemon was started.
    pub(crate) async fn first_answer(&mut self, cid: &CidText, status: u16) -> Result<Duration> {
        let cid = cids::as_str(cid);
        let request = get(&format!("/allocations/{cid}"));
        let mut last = "no connection".to_owned();
        while self.began.elapsed() < START_LIMIT {
            self.process.check_alive()?;
            let left = START_LIMIT.saturating_sub(self.began.elapsed());
            let answer = tokio::time::timeout(left, try_once(self.api, &request)).await;
            match answer {
                Ok(Ok((found, body))) => {
                    let right = found == status
                        && (status != 200 || memchr::memmem::find(&body, cid.as_bytes()).is_some());
                    if right {
                        return Ok(self.began.elapsed());
                    }
                    last = format!("status {found}: {}", String::from_utf8_lossy(&body));
                }
                Ok(Err(error)) => last = error.to_string(),
                Err(_) => break,
            }
            // Use a blocking sleep: Tokio's timer is too coarse, and no other task needs to run.
            std::thread::sleep(RETRY_DELAY);
        }
        bail!(
            "no correct answer to GET /allocations/{cid} in {} s; the last one: {last}",
            START_LIMIT.as_secs()
        )
    }

    /// Returns an error if the daemon has exited.
    pub(crate) fn check_alive(&mut self) -> Result<()> {
        self.process.check_alive()
    }

    /// Stops the daemon gracefully, once it has run for at least [`YOUNG`].
    pub(crate) async fn stop(self) -> Result<()> {
        tokio::time::sleep(YOUNG.saturating_sub(self.began.elapsed())).await;
        self.process.stop(STOP_LIMIT).await
    }

    /// Kills the daemon with SIGKILL.
    pub(crate) async fn kill(self) -> Result<()> {
        self.process.kill().await
    }

    /// Sends a GET request over a new connection, and returns the response's status and body.
    pub(crate) async fn fetch(&self, path: &str, limit: Duration) -> Result<(u16, Vec<u8>)> {
        within(limit, &format!("the answer to GET {path}"), try_once(self.api, &get(path))).await?
    }
}

async fn try_once(api: SocketAddr, request: &[u8]) -> Result<(u16, Vec<u8>)> {
    Connection::open(api, 16 * 1024).await?.fetch(request).await
}
