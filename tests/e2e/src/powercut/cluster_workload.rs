//! A workload in which three Raft peers lose power at the same time.
//!
//! The peers' folders share a root folder, so one system-call recording covers all three. A disk rebuilt from the
//! recording holds the three stores as of the same instant.

use super::{
    load::{Clock, put_load},
    talk,
};
use crate::disk_replay::{Operation, Recording, Running, State, Workload};
use anyhow::{Context as _, Result, bail, ensure};
use cluster_testkit::{
    cluster::random_secret,
    http::{Connection, Response},
    ports::{free_ports, loopback},
    programs::Programs,
};
use parking_lot::Mutex;
use rustix::process::{Pid, Signal, kill_process_group, test_kill_process_group};
use std::{
    fs,
    os::unix::process::CommandExt as _,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

const PEERS: usize = 3;

/// Timeout for all peers to start serving reads, even under system-call tracing or after a simulated power cut.
const START_LIMIT: Duration = Duration::from_secs(180);

/// How long killed peers may take to end.
const END_LIMIT: Duration = Duration::from_secs(20);

/// A shell script that starts all peers and waits for them to exit. Its arguments are the executable, then the peers'
/// folders.
const LAUNCHER: &str = r#"
program=$1; shift
trap 'kill $children' TERM
for folder; do
    . "$folder.sh"
    "$program" --config "$folder" daemon &
    children="$children $!"
done
wait
wait $children
"#;

/// Three peers, each of which gets pins and unpins over several connections.
#[derive(Debug)]
pub struct ClusterWorkload {
    program: PathBuf,
    /// The number of requests to send to the peers in each traced run.
    requests: usize,
    ports: Mutex<[u16; PEERS]>,
}

impl ClusterWorkload {
    /// Creates a workload. `requests` is the number of requests to send in each traced run.
    ///
    /// # Errors
    /// When the program cannot be built.
    pub fn new(requests: usize) -> Result<Self> {
        Ok(Self { program: Programs::service_to_test()?, requests, ports: Mutex::default() })
    }

    fn folder(root: &Path, number: usize) -> PathBuf {
        root.join(format!("peer-{number}"))
    }

    fn ports(&self) -> [u16; PEERS] {
        *self.ports.lock()
    }

    /// Builds the command that starts the three peers under `root`, on free ports.
    fn launch(&self, root: &Path) -> Result<Command> {
        let ids = (0..PEERS).map(|number| id_of(&Self::folder(root, number))).collect::<Result<Vec<_>>>()?;
        let swarm: [u16; PEERS] = free_ports()?;
        let rest: [u16; PEERS] = free_ports()?;
        let address = |number: usize| format!("{}/p2p/{}", loopback(swarm[number]), ids[number]);
        let mut command = Command::new("sh");
        command.args(["-c", LAUNCHER, "peers"]).arg(&self.program).stdin(Stdio::null());
        for number in 0..PEERS {
            let others = (0..PEERS).filter(|other| *other != number).map(address).collect::<Vec<_>>();
            let variables = [
                ("CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS", loopback(rest[number])),
                ("CLUSTER_PINSVCAPI_HTTPLISTENMULTIADDRESS", loopback(0)),
                ("CLUSTER_IPFSPROXY_LISTENMULTIADDRESS", loopback(0)),
                ("CLUSTER_LISTENMULTIADDRESS", loopback(swarm[number])),
                ("CLUSTER_PEERADDRESSES", others.join(",")),
                ("CLUSTER_RAFT_INITPEERSET", ids.join(",")),
                // A closed port: the test is about the pinset, not about Kubo.
                ("CLUSTER_IPFSHTTP_NODEMULTIADDRESS", "/ip4/127.0.0.1/tcp/1".to_owned()),
                ("CLUSTER_MDNSINTERVAL", "0s".to_owned()),
                ("CLUSTER_ENABLEPORTMAPPING", "false".to_owned()),
                // Use low thresholds, so that snapshots and Raft log compaction happen during the traced run.
                ("CLUSTER_RAFT_SNAPSHOTTHRESHOLD", "200".to_owned()),
                ("CLUSTER_RAFT_TRAILINGLOGS", "100".to_owned()),
                ("IPFS_CLUSTER_LOG_LEVEL", "warn".to_owned()),
            ];
            let folder = Self::folder(root, number);
            let lines: String =
                variables.iter().map(|(name, value)| format!("export {name}='{value}'\n")).collect();
            fs::write(variables_file(&folder), lines)?;
            command.arg(&folder);
        }
        *self.ports.lock() = rest;
        Ok(command)
    }

    /// Reads the pinsets of the peers under `root`, which must be equal. Then runs `state check` on each store.
    fn read_all(&self, root: &Path) -> Result<State> {
        let mut peers = Peers::start(self.launch(root)?)?;
        let states = (|| {
            peers.until_readable(self.ports())?;
            self.ports().into_iter().map(pins).collect::<Result<Vec<State>>>()
        })();
        peers.kill()?;
        let mut states = states?;
        for number in 0..PEERS {
            let mut command = Command::new(&self.program);
            command.arg("--config").arg(Self::folder(root, number)).args(["state", "check"]);
            let output = command.stdin(Stdio::null()).output()?;
            let said = [output.stdout, output.stderr].concat();
            ensure!(output.status.success(), "state check of {number}: {}", String::from_utf8_lossy(&said));
        }
        let first = states.swap_remove(0);
        for (number, other) in states.iter().enumerate() {
            ensure!(*other == first, "the first peer and one other ({number}) have different pinsets");
        }
        Ok(first)
    }
}

/// Returns the file that sets the environment variables for a peer's next start.
fn variables_file(folder: &Path) -> PathBuf {
    folder.with_extension("sh")
}

fn id_of(folder: &Path) -> Result<String> {
    let text = fs::read(folder.join("identity.json")).context("reading a peer's identity")?;
    let identity: serde_json::Value = serde_json::from_slice(&text)?;
    Ok(identity["id"].as_str().context("an identity without an ID")?.to_owned())
}

impl Workload for ClusterWorkload {
    fn name(&self) -> String {
        "three peers with Raft".to_owned()
    }

    /// In every other round, runs and kills the peers first, so that the recording includes crash recovery.
    fn prepare(&self, root: &Path, round: usize, seed: u64) -> Result<State> {
        let secret = random_secret()?;
        for number in 0..PEERS {
            let mut command = Command::new(&self.program);
            command.arg("--config").arg(Self::folder(root, number)).args(["init", "--consensus", "raft"]);
            let output = command.env("CLUSTER_SECRET", &secret).stdin(Stdio::null()).output()?;
            ensure!(output.status.success(), "init failed: {}", String::from_utf8_lossy(&output.stderr));
        }
        if round.is_multiple_of(2) {
            return Ok(State::new());
        }
        let mut peers = Peers::start(self.launch(root)?)?;
        peers.until_readable(self.ports())?;
        put_load(&self.ports(), self.requests / 2, seed ^ 0x5eed, None, &Clock::default())?;
        peers.kill()?;
        self.read_all(root)
    }

    fn command(&self, root: &Path) -> Result<Command> {
        self.launch(root)
    }

    fn drive(&self, program: &mut Running, seed: u64) -> Result<()> {
        until_readable(self.ports(), || {
            ensure!(!program.has_ended()?, "the peers ended");
            Ok(())
        })?;
        let clock = Clock::default();
        put_load(&self.ports(), self.requests, seed, None, &clock)?;
        ensure!(clock.acknowledged() > self.requests / 2, "less than half of the requests succeeded");
        Ok(())
    }

    fn operations(&self, recording: &Recording) -> Result<Vec<Operation>> {
        talk::operations(recording)
    }

    fn read_back(&self, root: &Path) -> Result<State> {
        self.read_all(root)
    }
}

/// The shell that runs the three peers. Dropping this kills them all.
struct Peers(Child);

impl Peers {
    fn start(mut command: Command) -> Result<Self> {
        // Use a new process group, so that one signal kills all peers and nothing else.
        command.process_group(0).stdout(Stdio::null()).stderr(Stdio::null());
        Ok(Self(command.spawn().context("cannot start the peers")?))
    }

    fn until_readable(&mut self, ports: [u16; PEERS]) -> Result<()> {
        until_readable(ports, || match self.0.try_wait()? {
            Some(status) => bail!("the peers ended with {status}"),
            None => Ok(()),
        })
    }

    fn kill(&mut self) -> Result<()> {
        let group = i32::try_from(self.0.id()).ok().and_then(Pid::from_raw).context("no process group")?;
        // An error means that the peers have already exited.
        let _ = kill_process_group(group, Signal::KILL);
        self.0.wait()?;
        // `wait` only covers the shell. The peers are its children, so poll until the process group is gone.
        let deadline = Instant::now() + END_LIMIT;
        while test_kill_process_group(group).is_ok() {
            ensure!(Instant::now() < deadline, "killed peers did not end in time");
            std::thread::sleep(Duration::from_millis(2));
        }
        Ok(())
    }
}

impl Drop for Peers {
    fn drop(&mut self) {
        // Nothing can be done about an error here.
        let _ = self.kill();
    }
}

/// Waits until every peer serves reads of its pinset. Gives up if the `alive` callback reports that the peers have
/// exited.
fn until_readable(ports: [u16; PEERS], mut alive: impl FnMut() -> Result<()>) -> Result<()> {
    let deadline = Instant::now() + START_LIMIT;
    for port in ports {
        loop {
            alive()?;
            let answer = Connection::open(port)
                .and_then(|mut connection| connection.request("GET", "/allocations?consistency=strong"));
            match answer {
                Ok(Response { status: 200 | 204, .. }) => break,
                Ok(Response { status: 503, .. }) | Err(_) => {}
                Ok(Response { status, .. }) => bail!("GET /allocations: status {status}"),
            }
            ensure!(Instant::now() < deadline, "a peer did not answer reads in time");
            std::thread::sleep(Duration::from_millis(10));
        }
    }
    Ok(())
}

/// Returns a peer's pinset as a map from CID to pin name, using a strongly consistent read.
fn pins(port: u16) -> Result<State> {
    super::peer::pins_of(&Connection::open(port)?.request("GET", "/allocations?consistency=strong")?)
}
