//! A test harness that runs the `cluster-follow` binary with its own IPFS daemon.

use crate::{
    kept_logs::create_log,
    kubo::Kubo,
    mock_kubo::MockKubo,
    peer::{LIMIT, TestPeer},
    ports::{free_ports, loopback},
    process::KillOnDrop,
    programs::Programs,
    service::Service,
    waiting::delay_after,
};
use anyhow::{Context, Result, bail, ensure};
use rustix::{
    pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt},
    termios::{Winsize, tcsetwinsize},
};
use std::{
    fs::{self, File, OpenOptions},
    io,
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
    time::{Duration, Instant},
};

/// The cluster name passed to `cluster-follow`.
pub const NAME: &str = "friends";

/// Width of the terminal that [`Follower::start_on_terminal`] opens.
pub const COLUMNS: u16 = 100;

/// Polling interval while waiting for a condition.
const POLL: Duration = Duration::from_millis(50);

/// A `cluster-follow` setup: the executable, its folder and its IPFS daemon (a [`Kubo`] or a [`MockKubo`]).
#[derive(Debug)]
pub struct Follower<D> {
    /// The path of the `cluster-follow` binary.
    pub program: PathBuf,
    /// The IPFS daemon.
    pub ipfs: D,
    variables: Vec<(String, String)>,
    folder: tempfile::TempDir,
}

impl Follower<MockKubo> {
    /// Starts a mock IPFS daemon and sets up a follower to use it. Does not start `cluster-follow`.
    ///
    /// # Errors
    /// When the mock does not start or the program cannot be built.
    pub async fn beside_mock() -> Result<Self> {
        let mock = MockKubo::start().await?;
        let api = mock.api();
        Self::beside(mock, &api)
    }
}

impl Follower<Kubo> {
    /// Sets up a follower to use a running Kubo. Does not start `cluster-follow`.
    ///
    /// # Errors
    /// When the program cannot be built.
    pub fn beside_kubo(kubo: Kubo) -> Result<Self> {
        let api = kubo.api().to_owned();
        Self::beside(kubo, &api)
    }
}

impl Follower<()> {
    /// Prepares a follower that has no IPFS daemon beside it.
    ///
    /// # Errors
    /// When the programs cannot be built.
    pub fn alone() -> Result<Self> {
        Self::beside((), "/ip4/127.0.0.1/tcp/1")
    }
}

impl<D> Follower<D> {
    fn beside(ipfs: D, api: &str) -> Result<Self> {
        let [swarm] = free_ports()?.map(loopback);
        let folder = tempfile::tempdir()?;
        let mut follower = Self { program: Programs::build()?.follow, ipfs, variables: Vec::new(), folder };
        follower.set_variable("CLUSTER_IPFSHTTP_NODEMULTIADDRESS", api);
        follower.set_variable("CLUSTER_LISTENMULTIADDRESS", &swarm);
        follower.set_variable("CLUSTER_MDNSINTERVAL", "0s");
        follower.set_variable("CLUSTER_ENABLEPORTMAPPING", "false");
        Ok(follower)
    }

    /// Sets an environment variable for later commands.
    pub fn set_variable(&mut self, name: &str, value: &str) {
        self.variables.retain(|(other, _)| other != name);
        self.variables.push((name.to_owned(), value.to_owned()));
    }

    /// Returns the temporary folder, which is deleted when `self` is dropped.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Returns the follower's own folder.
    pub fn base(&self) -> PathBuf {
        self.folder().join("all").join(NAME)
    }

    /// Returns the path of the Unix socket on which the follower serves its API.
    pub fn socket(&self) -> PathBuf {
        self.base().join("api-socket")
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command
            .envs(self.variables.iter().map(|(name, value)| (name, value)))
            .arg("--config")
            .arg(self.folder().join("all"))
            .args(arguments)
            .stdin(Stdio::null());
        command
    }

    /// Runs `cluster-follow` with `arguments` and waits for it to exit.
    ///
    /// # Errors
    /// When it cannot be run.
    pub async fn run(&self, arguments: &[&str]) -> Result<Output> {
        let mut command = self.command(arguments);
        Ok(tokio::task::spawn_blocking(move || command.output()).await??)
    }

    /// Runs `cluster-follow` with `arguments`, expecting success, and returns its output.
    ///
    /// # Errors
    /// When it fails.
    pub async fn said(&self, arguments: &[&str]) -> Result<String> {
        let output = self.run(arguments).await?;
        ensure!(output.status.success(), "{arguments:?}: {output:?}");
        Ok(text(&output.stdout))
    }

    /// Runs a command that must fail, and returns its error output.
    ///
    /// # Errors
    /// When its exit status is not 1.
    pub async fn refused(&self, arguments: &[&str]) -> Result<String> {
        let output = self.run(arguments).await?;
        ensure!(output.status.code() == Some(1), "{arguments:?}: {output:?}");
        Ok(text(&output.stderr))
    }

    /// Spawns `cluster-follow` in the background, with its output redirected to a log file.
    ///
    /// # Errors
    /// When it cannot be started.
    pub fn start(&self, arguments: &[&str]) -> Result<Running> {
        let log = self.folder().join("log");
        let file = create_log(&log, "follower")?;
        let child = self.command(arguments).stdout(file.try_clone()?).stderr(file).spawn()?;
        Ok(Running { child: KillOnDrop(child), log })
    }

    /// Starts a command on a new pseudo-terminal, as if it were run interactively.
    ///
    /// # Errors
    /// When there is no terminal, or the command cannot be started.
    pub fn start_on_terminal(&self, arguments: &[&str]) -> Result<Running> {
        let watcher = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY)?;
        grantpt(&watcher)?;
        unlockpt(&watcher)?;
        let name = ptsname(&watcher, Vec::new())?.into_string()?;
        let terminal = OpenOptions::new().read(true).write(true).open(name)?;
        tcsetwinsize(&terminal, Winsize { ws_row: 24, ws_col: COLUMNS, ws_xpixel: 0, ws_ypixel: 0 })?;
        let log = self.folder().join("log");
        let mut shown = create_log(&log, "follower")?;
        let mut command = self.command(arguments);
        command.env("TERM", "xterm").stdout(terminal.try_clone()?).stderr(terminal);
        let child = command.spawn()?;
        // `io::copy` fails, and so ends the thread, when the last process closes the terminal.
        std::thread::spawn(move || io::copy(&mut File::from(watcher), &mut shown));
        Ok(Running { child: KillOnDrop(child), log })
    }

    /// Waits until the output of the `list` command satisfies `holds`. The follower must be running.
    ///
    /// # Errors
    /// When the follower exits, or on timeout.
    pub async fn until_listed(
        &self,
        running: &mut Running,
        what: &str,
        holds: impl Fn(&str) -> bool,
    ) -> Result<()> {
        let deadline = Instant::now() + LIMIT;
        loop {
            let output = self.run(&[NAME, "list"]).await?;
            if output.status.success() && holds(&text(&output.stdout)) {
                return Ok(());
            }
            running.check_runs()?;
            if Instant::now() > deadline {
                bail!("timed out waiting for: {what}: {output:?}\n{}", running.log()?);
            }
            tokio::time::sleep(delay_after(Instant::now() + LIMIT - deadline).max(POLL)).await;
        }
    }
}

/// A running follower. It is killed when this value is dropped.
#[derive(Debug)]
pub struct Running {
    /// The process.
    pub child: KillOnDrop,
    log: PathBuf,
}

impl Running {
    /// Returns the follower's output so far.
    ///
    /// # Errors
    /// When the log file cannot be read.
    pub fn log(&self) -> Result<String> {
        Ok(text(&fs::read(&self.log)?))
    }

    /// Waits until the follower has printed `wanted`.
    ///
    /// # Errors
    /// When the follower exits, or on timeout.
    pub async fn until_logged(&mut self, wanted: &str) -> Result<()> {
        let deadline = Instant::now() + LIMIT;
        while !self.log()?.contains(wanted) {
            self.check_runs()?;
            ensure!(Instant::now() < deadline, "timed out waiting for: {wanted}\n{}", self.log()?);
            tokio::time::sleep(POLL).await;
        }
        Ok(())
    }

    /// Waits for the follower to exit, and returns its exit code.
    ///
    /// # Errors
    /// When it does not end in time.
    pub async fn until_ended(&mut self) -> Result<Option<i32>> {
        let deadline = Instant::now() + LIMIT;
        loop {
            if let Some(status) = self.child.0.try_wait()? {
                return Ok(status.code());
            }
            ensure!(Instant::now() < deadline, "it does not end:\n{}", self.log()?);
            tokio::time::sleep(POLL).await;
        }
    }

    fn check_runs(&mut self) -> Result<()> {
        let ended = self.child.0.try_wait()?;
        ensure!(ended.is_none(), "it ended:\n{}", self.log()?);
        Ok(())
    }
}

/// Converts process output to a string, replacing invalid UTF-8.
pub fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Returns the configuration that an operator would publish for followers: the configuration of `trusted`, with that
/// peer's ID and address added.
///
/// # Errors
/// When the peer's configuration cannot be read, or lacks the keys for the ID and the address.
pub fn published<D>(trusted: &TestPeer<D>) -> Result<String> {
    published_by(&trusted.peer)
}

/// Does the same as [`published`] for any peer.
///
/// # Errors
/// As [`published`].
pub fn published_by(trusted: &Service) -> Result<String> {
    let file = fs::read_to_string(trusted.base().join("service.toml"))?;
    let key = |name: &str, value: &str| format!("\n{name} = [\"{value}\"] #");
    let trusted_peers = key("trusted_peers", trusted.id());
    ensure!(file.contains("\ntrusted_peers = "), "no trusted_peers in {file}");
    let text = file.replacen("\ntrusted_peers = ", &trusted_peers, 1);
    let known = key("peer_addresses", trusted.swarm_address());
    if text.contains("\npeer_addresses = ") {
        return Ok(text.replacen("\npeer_addresses = ", &known, 1));
    }
    ensure!(text.contains("[cluster]\n"), "no cluster in {text}");
    Ok(text.replacen("[cluster]\n", &format!("[cluster]{}\n", known.trim_end_matches(" #")), 1))
}

/// Like [`published`], but in the `service.json` format of Go IPFS Cluster, with a section for a Go datastore.
///
/// # Errors
/// When the peer cannot convert it.
pub fn published_by_go<D>(trusted: &TestPeer<D>) -> Result<String> {
    let file = trusted.path("published.toml");
    fs::write(&file, published(trusted)?)?;
    let file = file.to_str().context("the path is not UTF-8")?;
    trusted.peer.run(&["config", "convert", "--datastore", "pebble", file])
}
