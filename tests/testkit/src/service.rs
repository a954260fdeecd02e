//! A real peer: `cluster-service` as a process, in a new folder and on free loopback ports.

use crate::{
    kept_logs::kept_log,
    ports::{free_ports, loopback},
};
use anyhow::{Context, Result, bail, ensure};
use parking_lot::Mutex;
use std::{
    ffi::OsStr,
    fs::{self, File},
    io::{BufRead, BufReader, Write as _},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::Arc,
    thread::JoinHandle,
    time::{Duration, Instant},
};

/// How long to wait for a starting peer's API to respond.
const START_LIMIT: Duration = Duration::from_secs(30);

/// Timeout for a graceful shutdown.
const STOP_LIMIT: Duration = Duration::from_secs(30);

/// Minimum uptime of a Go IPFS Cluster daemon before it is stopped. It may hang if it is stopped sooner.
const YOUNG: Duration = Duration::from_secs(2);

const REST_VARIABLE: &str = "CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS";
const SWARM_VARIABLE: &str = "CLUSTER_LISTENMULTIADDRESS";

/// Number of peer log lines kept for error messages. The REST API's access log is excluded.
const LOG_LINES: usize = 200;

/// A peer under test: its base folder and, while it is running, its daemon process.
#[derive(Debug)]
pub struct Service {
    program: PathBuf,
    base: PathBuf,
    environment: Vec<(String, String)>,
    rest: String,
    /// The peer's libp2p multiaddress, including its peer ID.
    swarm: String,
    /// The addresses to pass to `--bootstrap`.
    joined: Vec<String>,
    /// A wrapper command, with arguments, to prefix to the peer's command line. Empty to run the peer directly.
    launcher: Vec<String>,
    /// Additional arguments for `daemon`.
    arguments: Vec<String>,
    child: Option<Child>,
    started: Instant,
    /// The thread that collects the daemon's log output until the process exits.
    reader: Option<JoinHandle<()>>,
    log: Arc<Mutex<Vec<String>>>,
    /// An optional file that receives a copy of the daemon's log.
    log_file: Option<PathBuf>,
}

impl Service {
    /// Makes the folder of a new peer with the command `init`. The peer uses the IPFS daemon at `ipfs` (a
    /// multiaddress), and listens on free loopback ports. `environment` contains additional variables for `init` and
    /// every start. Multicast discovery and port mapping are off, because other tests run on this machine and other
    /// people use its network.
    ///
    /// `program` may also be Go's `ipfs-cluster-service`, which has the same files, variables and commands.
    ///
    /// Tests get their peers from [`Cluster`](crate::cluster::Cluster), unless `init` or the folder is what they test.
    ///
    /// # Errors
    /// If `init` fails.
    pub fn init(program: &Path, base: &Path, ipfs: &str, environment: &[(&str, &str)]) -> Result<Self> {
        Self::init_with(program, &["--consensus", "crdt"], base, ipfs, environment)
    }

    /// As [`Service::init`], with additional arguments for `init`.
    ///
    /// # Errors
    /// As [`Service::init`].
    pub fn init_with(
        program: &Path,
        arguments: &[&str],
        base: &Path,
        ipfs: &str,
        environment: &[(&str, &str)],
    ) -> Result<Self> {
        let [rest, swarm, pinning, proxy] = free_ports()?.map(loopback);
        let mut variables: Vec<(String, String)> =
            environment.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        let defaults = [
            ("CLUSTER_IPFSHTTP_NODEMULTIADDRESS", ipfs),
            ("CLUSTER_IPFSPROXY_NODEMULTIADDRESS", ipfs),
            ("CLUSTER_MDNSINTERVAL", "0s"),
            ("CLUSTER_ENABLEPORTMAPPING", "false"),
            (REST_VARIABLE, &rest),
            (SWARM_VARIABLE, &swarm),
            ("CLUSTER_PINSVCAPI_HTTPLISTENMULTIADDRESS", &pinning),
            ("CLUSTER_IPFSPROXY_LISTENMULTIADDRESS", &proxy),
        ];
        for (name, value) in defaults {
            if variables.iter().all(|(given, _)| given != name) {
                variables.push((name.to_owned(), value.to_owned()));
            }
        }
        let output = Command::new(program)
            .arg("--config")
            .arg(base)
            .arg("init")
            .args(arguments)
            .envs(variables.iter().map(|(k, v)| (k, v)))
            .stdin(Stdio::null())
            .output()
            .with_context(|| format!("cannot run {}", program.display()))?;
        ensure!(output.status.success(), "init failed: {}", String::from_utf8_lossy(&output.stderr));
        let value = |name| {
            let found = variables.iter().find(|(given, _)| given == name).map(|(_, value)| value.clone());
            found.context("a listener has no address")
        };
        let rest = value(REST_VARIABLE)?;
        let identity: serde_json::Value =
            serde_json::from_str(&fs::read_to_string(base.join("identity.json"))?)?;
        let id = identity["id"].as_str().context("the identity has no ID")?;
        let swarm = format!("{}/p2p/{id}", value(SWARM_VARIABLE)?);
        Ok(Self {
            program: program.to_owned(),
            base: base.to_owned(),
            environment: variables,
            rest,
            swarm,
            joined: Vec::new(),
            launcher: Vec::new(),
            arguments: Vec::new(),
            child: None,
            started: Instant::now(),
            reader: None,
            log: Arc::default(),
            log_file: kept_log(&format!("peer-{id}"))?,
        })
    }

    /// Starts the peer and waits until its API answers.
    ///
    /// # Errors
    /// If the peer exits or does not respond in time. The error contains its last log lines.
    pub fn start(&mut self) -> Result<()> {
        self.launch()?;
        self.until_it_answers()
    }

    /// Waits until the API of the started peer answers.
    ///
    /// # Errors
    /// As [`Service::start`].
    pub fn until_it_answers(&mut self) -> Result<()> {
        let deadline = Instant::now() + START_LIMIT;
        let address = self.socket()?;
        loop {
            self.check_running()?;
            if std::net::TcpStream::connect(&address).is_ok() {
                return Ok(());
            }
            ensure!(Instant::now() < deadline, "the peer does not answer at {address}:\n{}", self.log_text());
            std::thread::sleep(Duration::from_millis(2));
        }
    }

    /// Checks that the daemon has not exited unexpectedly.
    ///
    /// # Errors
    /// If the process has ended. The error contains its last log lines.
    pub fn check_running(&mut self) -> Result<()> {
        let ended = self.child.as_mut().and_then(|child| child.try_wait().transpose()).transpose()?;
        if let Some(status) = ended {
            self.child = None;
            self.read_log_to_its_end();
            bail!("the peer ended with {status}:\n{}", self.log_text());
        }
        Ok(())
    }

    /// Spawns the daemon without waiting for its API to come up.
    ///
    /// # Errors
    /// If it runs already, or the program cannot be run.
    pub fn launch(&mut self) -> Result<()> {
        ensure!(self.child.is_none(), "the peer runs already");
        let mut command = match self.launcher.split_first() {
            Some((launcher, arguments)) => {
                let mut command = Command::new(launcher);
                command.args(arguments).arg(&self.program);
                command
            }
            None => Command::new(&self.program),
        };
        let mut child = command
            .arg("--config")
            .arg(&self.base)
            .arg("daemon")
            .args(&self.arguments)
            .args(self.joined.iter().flat_map(|address| ["--bootstrap", address]))
            .envs(self.environment.iter().map(|(k, v)| (k, v)))
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .with_context(|| format!("cannot run {}", self.program.display()))?;
        if let Some(stderr) = child.stderr.take() {
            let log = self.log.clone();
            let open = |path: &PathBuf| File::options().create(true).append(true).open(path);
            let mut copy =
                self.log_file.as_ref().map(open).transpose().context("cannot open the file for the log")?;
            self.reader = Some(std::thread::spawn(move || {
                for line in BufReader::new(stderr).lines().map_while(std::result::Result::ok) {
                    // Skip the access log, which would crowd out all other lines when a test polls the REST API.
                    if line.contains(" restapilog: ") {
                        continue;
                    }
                    if let Some(copy) = &mut copy {
                        // If this fails, the log is still in memory.
                        let _ = writeln!(copy, "{line}");
                    }
                    let mut log = log.lock();
                    if log.len() == LOG_LINES {
                        log.remove(0);
                    }
                    log.push(line);
                }
            }));
        }
        self.child = Some(child);
        self.started = Instant::now();
        Ok(())
    }

    /// Returns the base folder.
    pub fn base(&self) -> &Path {
        &self.base
    }

    /// Returns the REST API's multiaddress.
    pub fn rest(&self) -> &str {
        &self.rest
    }

    /// Returns the peer's libp2p multiaddress, which ends in `/p2p/<peer ID>`.
    pub fn swarm_address(&self) -> &str {
        &self.swarm
    }

    /// Returns the peer ID.
    pub fn id(&self) -> &str {
        self.swarm.rsplit('/').next().unwrap_or_default()
    }

    /// Returns the peer's environment variables, for callers that launch the peer themselves.
    pub fn variables(&self) -> &[(String, String)] {
        &self.environment
    }

    /// Replaces the peer's identity, the content of its `identity.json`.
    ///
    /// # Errors
    /// If `identity` has no peer ID, or the file cannot be written.
    pub fn set_identity(&mut self, identity: &serde_json::Value) -> Result<()> {
        let id = identity["id"].as_str().context("the identity has no ID")?;
        let address = self.swarm.rsplit_once('/').context("the address has no ID")?.0;
        self.swarm = format!("{address}/{id}");
        Ok(fs::write(self.base.join("identity.json"), serde_json::to_vec(identity)?)?)
    }

    /// Makes the peer join others when it starts (`--bootstrap`).
    pub fn join(&mut self, addresses: &[&str]) {
        self.joined = addresses.iter().map(|address| (*address).to_owned()).collect();
    }

    /// Sets a wrapper command for future starts, such as `ip netns exec`. The wrapper must `exec` the peer.
    pub fn launch_by(&mut self, launcher: &[String]) {
        self.launcher = launcher.to_vec();
    }

    /// Shifts the peer's clock from its next start on, for example by `+8d`. Needs `faketime`, and replaces any wrapper command.
    pub fn shift_clock(&mut self, offset: &str) {
        self.launch_by(&shifted_clock(offset));
    }

    /// Makes the peer run another program from its next start on, as after an upgrade.
    pub fn set_program(&mut self, program: &Path) {
        self.program = program.to_owned();
    }

    /// Sets extra arguments to pass to the `daemon` subcommand on subsequent starts.
    pub fn set_arguments(&mut self, arguments: &[&str]) {
        self.arguments = arguments.iter().map(|argument| (*argument).to_owned()).collect();
    }

    /// From the next start on, also appends the peer's log to `file`, excluding the REST API's access log.
    pub fn keep_log(&mut self, file: &Path) {
        self.log_file = Some(file.to_owned());
    }

    /// Sets an environment variable for future starts.
    pub fn set_variable(&mut self, name: &str, value: &str) {
        self.environment.retain(|(key, _)| key != name);
        self.environment.push((name.to_owned(), value.to_owned()));
    }

    /// Returns the REST API's host and port.
    ///
    /// # Errors
    /// If the address is not an IPv4 address with a TCP port.
    pub fn socket(&self) -> Result<String> {
        let mut parts = self.rest.split('/').skip(2);
        match (parts.next(), parts.next(), parts.next()) {
            (Some(host), Some("tcp"), Some(port)) => Ok(format!("{host}:{port}")),
            _ => bail!("{} is not an address of IPv4 and TCP", self.rest),
        }
    }

    /// Returns the process ID while the peer runs.
    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    /// Returns the peer's last log lines, excluding the REST API's access log.
    pub fn log_text(&self) -> String {
        self.log.lock().join("\n")
    }

    /// Returns the log once it has `text`, or after a long wait. A line can arrive after the answer that it belongs to.
    pub fn log_with(&self, text: &str) -> String {
        let deadline = Instant::now() + START_LIMIT;
        while !self.log_text().contains(text) && Instant::now() < deadline {
            std::thread::sleep(Duration::from_millis(20));
        }
        self.log_text()
    }

    /// Suspends the process, whose connections stay open, or resumes it.
    ///
    /// # Errors
    /// If it does not run.
    pub fn freeze(&self, is_frozen: bool) -> Result<()> {
        use rustix::process::{Pid, Signal, kill_process};
        let child = self.child.as_ref().context("the peer does not run")?;
        Ok(kill_process(Pid::from_child(child), if is_frozen { Signal::STOP } else { Signal::CONT })?)
    }

    /// Kills the peer (`kill -9`).
    ///
    /// # Errors
    /// If killing or waiting for the process fails.
    pub fn kill(&mut self) -> Result<()> {
        if let Some(mut child) = self.child.take() {
            child.kill()?;
            child.wait()?;
            self.read_log_to_its_end();
        }
        Ok(())
    }

    /// After the daemon has exited, waits for the reader thread to collect the rest of its log.
    fn read_log_to_its_end(&mut self) {
        if let Some(reader) = self.reader.take() {
            // Ignore a panic in the reader thread: at worst, some log lines are missing.
            let _ = reader.join();
        }
    }

    /// Sends SIGTERM to the peer and waits for it to exit.
    ///
    /// # Errors
    /// If the peer does not exit in time, or exits with a nonzero status.
    pub fn stop(&mut self) -> Result<()> {
        let Some(child) = self.child.take() else { return Ok(()) };
        if self.program.file_name() == Some(OsStr::new("ipfs-cluster-service")) {
            // A Go IPFS Cluster 1.1.6 daemon may hang forever if it is stopped right after startup.
            std::thread::sleep(YOUNG.saturating_sub(self.started.elapsed()));
        }
        let pid = rustix::process::Pid::from_child(&child);
        rustix::process::kill_process(pid, rustix::process::Signal::TERM)?;
        self.until_ended(child)
    }

    /// Waits for the peer to exit, without signalling it.
    ///
    /// # Errors
    /// If the peer does not exit in time, or exits with a nonzero status.
    pub fn until_it_ends(&mut self) -> Result<()> {
        let child = self.child.take().context("the peer does not run")?;
        self.until_ended(child)
    }

    fn until_ended(&mut self, mut child: Child) -> Result<()> {
        let deadline = Instant::now() + STOP_LIMIT;
        loop {
            if let Some(status) = child.try_wait()? {
                self.read_log_to_its_end();
                ensure!(status.success(), "the peer stopped with {status}:\n{}", self.log_text());
                return Ok(());
            }
            if Instant::now() > deadline {
                child.kill()?;
                child.wait()?;
                bail!("the peer did not stop in time:\n{}", self.log_text());
            }
            std::thread::sleep(Duration::from_millis(5));
        }
    }

    /// Runs the service binary with `arguments`, using this peer's base folder.
    ///
    /// # Errors
    /// If it cannot be run.
    pub fn command(&self, arguments: &[&str]) -> Result<std::process::Output> {
        let mut command = Command::new(&self.program);
        command.arg("--config").arg(&self.base).args(arguments).stdin(Stdio::null());
        Ok(command.envs(self.environment.iter().map(|(k, v)| (k, v))).output()?)
    }

    /// As [`Service::command`], but the program must succeed. Returns what it printed.
    ///
    /// # Errors
    /// If it fails. The error contains its output.
    pub fn run(&self, arguments: &[&str]) -> Result<String> {
        let output = self.command(arguments)?;
        let said = [&output.stdout[..], &output.stderr].concat();
        ensure!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&said));
        Ok(String::from_utf8(output.stdout)?)
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        // Ignore the error: `drop` has no way to handle a failed kill.
        let _ = self.kill();
    }
}

/// Returns a wrapper command that shifts a program's clock by `offset`, with the library of Debian's `faketime`.
///
/// The program `faketime` would swallow signals, and fails if a killed process with the same ID has left a semaphore behind.
pub fn shifted_clock(offset: &str) -> [String; 4] {
    let library = "LD_PRELOAD=/usr/$LIB/faketime/libfaketimeMT.so.1";
    ["env", library, "FAKETIME_DONT_FAKE_MONOTONIC=1", &format!("FAKETIME={offset}")].map(str::to_owned)
}
