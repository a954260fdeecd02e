//! Real Kubo daemons. The program is found or built once; each daemon runs in a new folder, on free loopback ports, and
//! without public peers.

use crate::kept_logs::create_log;
use anyhow::{Context, Result, bail, ensure};
use std::{
    ffi::OsStr,
    fs::{self, File},
    io::{Read as _, Write as _},
    net::Ipv4Addr,
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
    time::{Duration, Instant},
};

/// How long to wait for a starting daemon's RPC API to respond.
const START_LIMIT: Duration = Duration::from_secs(60);

/// How long to wait for a graceful shutdown before killing the daemon.
const STOP_LIMIT: Duration = Duration::from_secs(30);

/// Folder of the Go module that pins the Kubo version to build.
const MODULE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../fixtures/kubo");

/// The Go package from which the `ipfs` program is built.
const PACKAGE: &str = "github.com/ipfs/kubo/cmd/ipfs";

/// The `ipfs` program.
#[derive(Debug, Clone)]
pub struct KuboBinary(PathBuf);

impl KuboBinary {
    /// Locates the `ipfs` binary: `given` if set, otherwise `$IPFS_BIN`. If neither is set, builds the Kubo version
    /// specified in `tests/fixtures/kubo` with Go, and caches it in the target folder.
    ///
    /// # Errors
    /// If no binary is found and Go is not installed. The error explains how to get Kubo.
    pub fn find_or_build(given: Option<&Path>) -> Result<Self> {
        let named = std::env::var_os("IPFS_BIN").map(PathBuf::from);
        if let Some(path) = given.map(Path::to_owned).or(named) {
            ensure!(path.is_file(), "there is no program at {}", path.display());
            return Ok(Self(path));
        }
        Self::build()
    }

    fn build() -> Result<Self> {
        let folder = target_folder()?.join("kubo");
        fs::create_dir_all(&folder)?;
        // Several test programs may run at the same time: one builds, the others wait.
        let lock = File::create(folder.join("lock"))?;
        lock.lock()?;
        let program = folder.join("ipfs");
        let sum = fs::read(Path::new(MODULE).join("go.sum"))
            .context("cannot read go.sum, which names Kubo's version")?;
        let stamp = folder.join("built-from");
        if program.is_file() && fs::read(&stamp).is_ok_and(|old| old == sum) {
            return Ok(Self(program));
        }
        ensure!(
            Command::new("go").arg("version").stdout(Stdio::null()).status().is_ok_and(|s| s.success()),
            "there is no IPFS daemon: install Kubo (https://docs.ipfs.tech/install/) and name it in IPFS_BIN, \
             or install Go so that the pinned version can be built"
        );
        eprintln!(
            "building Kubo; this takes some minutes, but only once. Go prints each package as it builds it …"
        );
        let status = Command::new("go")
            .args(["build", "-v", "-trimpath", "-o"])
            .arg(&program)
            .arg(PACKAGE)
            // The compiler is faster if it collects garbage less often.
            .env("GOGC", "400")
            .current_dir(MODULE)
            .status()
            .context("cannot run go")?;
        ensure!(status.success(), "building Kubo failed");
        fs::write(&stamp, sum)?;
        Ok(Self(program))
    }

    /// Returns where the program is.
    pub fn path(&self) -> &Path {
        &self.0
    }
}

/// Uses Kubo to generate an RSA identity, like those of old cluster peers. Our own programs only generate Ed25519 keys.
///
/// # Errors
/// If the `ipfs` program fails.
pub fn rsa_identity(binary: &KuboBinary) -> Result<serde_json::Value> {
    let folder = tempfile::tempdir()?;
    let output = Command::new(&binary.0)
        .args(["init", "--profile=test", "--algorithm=rsa", "--bits=2048"])
        .env("IPFS_PATH", folder.path())
        .env("IPFS_TELEMETRY", "off")
        .output()?;
    ensure!(output.status.success(), "ipfs init: {}", String::from_utf8_lossy(&output.stderr));
    let config: serde_json::Value = serde_json::from_str(&fs::read_to_string(folder.path().join("config"))?)?;
    let identity = &config["Identity"];
    Ok(serde_json::json!({ "id": identity["PeerID"], "private_key": identity["PrivKey"] }))
}

/// Returns Cargo's target folder, which contains the running program.
fn target_folder() -> Result<PathBuf> {
    let exe = std::env::current_exe()?;
    let mut folder = exe.parent();
    while let Some(path) = folder {
        if path.file_name() == Some(OsStr::new("debug")) || path.file_name() == Some(OsStr::new("release")) {
            return Ok(path.parent().unwrap_or(path).to_owned());
        }
        folder = path.parent();
    }
    bail!("{} is not in a target folder", exe.display())
}

/// A Kubo daemon with its own temporary repository.
#[derive(Debug)]
pub struct Kubo {
    program: PathBuf,
    folder: tempfile::TempDir,
    /// A wrapper command, with arguments, to prefix to the daemon's command line. Empty to run the daemon directly.
    launcher: Vec<String>,
    child: Option<Child>,
    api: String,
}

impl Kubo {
    /// Makes a new repository and starts a daemon on it.
    ///
    /// # Errors
    /// If the daemon does not start in time.
    pub fn start(binary: &KuboBinary) -> Result<Self> {
        let mut kubo = Self::init(binary, &[])?;
        kubo.run()?;
        // Reuse this API port on restarts, because the cluster peer's configuration refers to it.
        let file = kubo.repo_path().join("config");
        let mut config: serde_json::Value = serde_json::from_slice(&fs::read(&file)?)?;
        config["Addresses"]["API"] = kubo.api.as_str().into();
        // Replace the file in one step, because the daemon may read it at any time.
        let new = file.with_extension("new");
        fs::write(&new, config.to_string())?;
        fs::rename(new, file)?;
        Ok(kubo)
    }

    /// Like [`Kubo::start`], but uses a wrapper command such as `ip netns exec`, which must `exec` the daemon. The RPC
    /// API and the swarm listen on the given addresses, on their default ports.
    ///
    /// # Errors
    /// If the daemon does not start in time.
    pub fn start_by(
        binary: &KuboBinary,
        launcher: &[String],
        api: Ipv4Addr,
        swarm: Ipv4Addr,
    ) -> Result<Self> {
        let mut kubo = Self::init(binary, launcher)?;
        kubo.ipfs(&["config", "Addresses.API", &format!("/ip4/{api}/tcp/5001")])?;
        kubo.ipfs(&["config", "Addresses.Gateway", &format!("/ip4/{api}/tcp/0")])?;
        let swarm = format!("[\"/ip4/{swarm}/tcp/4001\"]");
        kubo.ipfs(&["config", "--json", "Addresses.Swarm", &swarm])?;
        kubo.run()?;
        Ok(kubo)
    }

    /// Makes a new repository without public peers.
    /// Starts a daemon whose configuration `edit` has changed.
    ///
    /// # Errors
    /// If it does not start.
    pub fn start_with(binary: &KuboBinary, edit: impl FnOnce(&mut serde_json::Value)) -> Result<Self> {
        let mut kubo = Self::init(binary, &[])?;
        let file = kubo.repo_path().join("config");
        let mut config = serde_json::from_slice(&fs::read(&file)?)?;
        edit(&mut config);
        fs::write(file, config.to_string())?;
        kubo.run()?;
        Ok(kubo)
    }

    fn init(binary: &KuboBinary, launcher: &[String]) -> Result<Self> {
        let kubo = Self {
            program: binary.0.clone(),
            folder: tempfile::tempdir()?,
            launcher: launcher.to_vec(),
            child: None,
            api: String::new(),
        };
        // This profile has no bootstrap peers and no mDNS, and listens on free loopback ports.
        kubo.ipfs(&["init", "--profile=test"])?;
        Ok(kubo)
    }

    fn command(&self) -> Command {
        self.with_repo(Command::new(&self.program))
    }

    fn with_repo(&self, mut command: Command) -> Command {
        command.env("IPFS_PATH", self.repo_path()).env("IPFS_TELEMETRY", "off").stdin(Stdio::null());
        command
    }

    fn daemon(&self) -> Command {
        let mut command = match self.launcher.split_first() {
            Some((launcher, arguments)) => {
                let mut command = Command::new(launcher);
                command.args(arguments).arg(&self.program);
                command
            }
            None => Command::new(&self.program),
        };
        command.args(["daemon", "--migrate=true"]);
        self.with_repo(command)
    }

    /// Returns the folder of the repository.
    pub fn repo_path(&self) -> PathBuf {
        self.folder.path().join("repo")
    }

    /// Starts the daemon on its existing repository.
    ///
    /// # Errors
    /// If it does not start in time.
    pub fn run(&mut self) -> Result<()> {
        let file = self.folder.path().join("repo/api");
        // A killed daemon leaves its old addresses behind.
        let _ = (fs::remove_file(&file), fs::remove_file(self.repo_path().join("gateway")));
        let log = create_log(&self.folder.path().join("log"), "kubo")?;
        let child = self.daemon().stdout(log.try_clone()?).stderr(log).spawn();
        self.child = Some(child.with_context(|| format!("cannot run {}", self.program.display()))?);
        let deadline = Instant::now() + START_LIMIT;
        loop {
            if let Ok(api) = fs::read_to_string(&file)
                && answers(api.trim())
            {
                self.api = api.trim().to_owned();
                return Ok(());
            }
            let ended = self.child.as_mut().map(Child::try_wait).transpose()?.flatten();
            if ended.is_some() || Instant::now() > deadline {
                let log = fs::read_to_string(self.folder.path().join("log")).unwrap_or_default();
                bail!("Kubo does not start:\n{log}");
            }
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    /// Returns the multiaddress of the daemon's RPC API.
    pub fn api(&self) -> &str {
        &self.api
    }

    /// Returns the URL of the gateway. Its port changes with every start.
    ///
    /// # Errors
    /// If the daemon has no gateway.
    pub fn gateway(&self) -> Result<String> {
        let deadline = Instant::now() + START_LIMIT;
        // The gateway starts after the RPC API. Old daemons tell its address only in their output.
        loop {
            let log = fs::read_to_string(self.folder.path().join("log"))?;
            if log.contains("Daemon is ready") {
                let line = log.lines().find(|line| line.starts_with("Gateway") && line.contains("/ip4/"));
                let address =
                    line.and_then(|line| line.split_once("/ip4/")).context("Kubo has no gateway")?.1;
                return Ok(format!("http://{}", address.replace("/tcp/", ":")));
            }
            ensure!(Instant::now() < deadline, "Kubo does not get ready:\n{log}");
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    /// Returns the ID of the daemon's process, if it runs.
    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    /// Runs the `ipfs` program on this repository and returns what it printed.
    ///
    /// # Errors
    /// If the program fails.
    pub fn ipfs(&self, arguments: &[&str]) -> Result<String> {
        let output: Output = self.command().args(arguments).output()?;
        let error = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "ipfs {}: {error}", arguments.join(" "));
        Ok(String::from_utf8(output.stdout)?.trim().to_owned())
    }

    /// Adds a file without pinning it and returns its CID.
    ///
    /// # Errors
    /// If the daemon fails.
    pub fn add(&self, file: &Path) -> Result<String> {
        let file = file.to_str().context("the path is not UTF-8")?;
        self.ipfs(&["add", "--quieter", "--pin=false", file])
    }

    /// Adds a file of this size with random content, without pinning it, and returns its CID.
    ///
    /// # Errors
    /// If the daemon fails.
    pub fn add_random(&self, size: u64) -> Result<String> {
        let file = self.folder.path().join("content");
        write_random(&file, size)?;
        self.add(&file)
    }

    /// Exports the DAG rooted at `cid` to a CAR file.
    ///
    /// # Errors
    /// If the daemon fails.
    pub fn export_car(&self, cid: &str, file: &Path) -> Result<()> {
        let mut command = self.command();
        command.args(["dag", "export", "--progress=false", cid]).stdout(File::create(file)?);
        let output = command.output()?;
        ensure!(
            output.status.success(),
            "ipfs dag export {cid}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(())
    }

    /// Reads content from this daemon's repository only, without requesting it from others.
    ///
    /// # Errors
    /// If a part of the content is missing.
    pub fn read_offline(&self, cid: &str) -> Result<Vec<u8>> {
        let output = self.command().args(["--offline", "cat", cid]).output()?;
        let error = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "ipfs cat {cid}: {error}");
        Ok(output.stdout)
    }

    /// Lists the CIDs whose pin type is `kind` (`recursive` or `direct`).
    ///
    /// # Errors
    /// If the daemon fails.
    pub fn pins(&self, kind: &str) -> Result<Vec<String>> {
        let text = self.ipfs(&["pin", "ls", "--quiet", &format!("--type={kind}")])?;
        Ok(text.lines().map(str::to_owned).collect())
    }

    /// Connects this daemon to another, so that it finds the other's content.
    ///
    /// # Errors
    /// If the `ipfs` command fails for either daemon.
    pub fn connect(&self, other: &Self) -> Result<()> {
        let addresses = other.ipfs(&["id", "--format=<addrs>"])?;
        let address = addresses.lines().next().context("the other daemon listens nowhere")?;
        self.ipfs(&["swarm", "connect", address]).map(|_| ())
    }

    /// Asks the daemon to stop, and kills it if that takes too long.
    ///
    /// # Errors
    /// If signalling or waiting for the process fails.
    pub fn stop(&mut self) -> Result<()> {
        self.signal(rustix::process::Signal::TERM)?;
        let deadline = Instant::now() + STOP_LIMIT;
        while let Some(child) = &mut self.child {
            if child.try_wait()?.is_some() {
                self.child = None;
            } else if Instant::now() > deadline {
                self.kill()?;
            } else {
                std::thread::sleep(Duration::from_millis(10));
            }
        }
        Ok(())
    }

    /// Kills the daemon if it runs, and starts it again on the same repository and port.
    ///
    /// # Errors
    /// If it does not start in time.
    pub fn restart(&mut self) -> Result<()> {
        self.kill()?;
        self.run()
    }

    /// Kills the daemon.
    ///
    /// # Errors
    /// If killing or waiting for the process fails.
    pub fn kill(&mut self) -> Result<()> {
        if let Some(mut child) = self.child.take() {
            child.kill()?;
            child.wait()?;
        }
        Ok(())
    }

    /// Suspends the daemon's process, as if it hung. When this returns, all its threads are suspended.
    ///
    /// # Errors
    /// If the signal cannot be sent, or a thread is not suspended in time.
    pub fn pause(&self) -> Result<()> {
        self.signal(rustix::process::Signal::STOP)?;
        let threads = format!("/proc/{}/task", self.child.as_ref().map_or(0, Child::id));
        let deadline = Instant::now() + STOP_LIMIT;
        loop {
            let mut rest = true;
            for thread in std::fs::read_dir(&threads)? {
                // A thread that has just exited has no `stat` file. Treat it as suspended.
                let stat = std::fs::read_to_string(thread?.path().join("stat")).unwrap_or_default();
                rest &=
                    stat.is_empty() || stat.rsplit(')').next().is_some_and(|state| state.starts_with(" T"));
            }
            if rest {
                return Ok(());
            }
            ensure!(Instant::now() < deadline, "a thread of the daemon was not suspended in time");
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    /// Resumes a suspended daemon.
    ///
    /// # Errors
    /// If the signal cannot be sent.
    pub fn resume(&self) -> Result<()> {
        self.signal(rustix::process::Signal::CONT)
    }

    fn signal(&self, signal: rustix::process::Signal) -> Result<()> {
        let child = self.child.as_ref().context("the daemon does not run")?;
        Ok(rustix::process::kill_process(rustix::process::Pid::from_child(child), signal)?)
    }
}

impl Drop for Kubo {
    fn drop(&mut self) {
        // Ignore the error: `drop` has no way to handle a failed kill.
        let _ = self.kill();
    }
}

/// Writes a file of this size with random content.
///
/// # Errors
/// If it cannot be written.
pub fn write_random(file: &Path, size: u64) -> Result<()> {
    // `io::copy` would be several times slower in a debug build.
    let mut random = File::open("/dev/urandom")?;
    let mut file = File::create(file)?;
    let mut buffer = vec![0; 64 << 10];
    for start in (0..size).step_by(buffer.len()) {
        let length = (size - start).min(buffer.len() as u64) as usize;
        random.read_exact(&mut buffer[..length])?;
        file.write_all(&buffer[..length])?;
    }
    Ok(())
}

fn answers(api: &str) -> bool {
    let mut parts = api.split('/').skip(2);
    match (parts.next(), parts.next(), parts.next()) {
        (Some(host), Some("tcp"), Some(port)) => {
            std::net::TcpStream::connect(format!("{host}:{port}")).is_ok()
        }
        _ => false,
    }
}
