//! Runs hosts on separate simulated machines, using network namespaces.
#![allow(clippy::unwrap_used)]

use cluster_core::ports::swarm::PeerEvent;
use cluster_testkit::{
    swarm_host::{Heard, Host, LIMIT, config},
    two_sides::TwoSides,
};
use std::{path::Path, process::Stdio};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::{Child, ChildStdout, Command},
    time::timeout,
};

/// The environment variable that tells a child test process which simulated machine (network namespace) it runs on.
pub const MACHINE: &str = "CLUSTER_NET_TEST_MACHINE";

/// Builds a command that runs `program` in the network namespace of a simulated machine.
pub fn command(machines: &TwoSides, machine: u8, program: &Path) -> Command {
    let launcher = machines.launcher(machine);
    let mut command = Command::new(&launcher[0]);
    command.args(&launcher[1..]).arg(program).env(MACHINE, machine.to_string()).kill_on_drop(true);
    command
}

/// Runs `test` from this test binary in `machine`'s network namespace, passing the machine number in [`MACHINE`].
pub fn run_test(machines: &TwoSides, machine: u8, test: &str) -> Child {
    command(machines, machine, &std::env::current_exe().unwrap())
        .args(["--exact", test, "--ignored", "--nocapture"])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap()
}

/// A line reader for a child process's stdout.
pub struct Lines {
    lines: tokio::io::Lines<BufReader<ChildStdout>>,
    others: String,
}

impl Lines {
    /// Takes the child's stdout, which must be piped.
    pub fn of(child: &mut Child) -> Self {
        Self { lines: BufReader::new(child.stdout.take().unwrap()).lines(), others: String::new() }
    }

    /// Waits until the child process prints the line `wanted`.
    pub async fn wait(&mut self, wanted: &str) {
        let reading = async {
            while let Some(line) = self.lines.next_line().await.unwrap() {
                if line == wanted {
                    return true;
                }
                self.others += &line;
                self.others += "\n";
            }
            false
        };
        let done = timeout(6 * LIMIT, reading).await.unwrap_or(false);
        assert!(done, "{wanted} was not printed, but {}", self.others);
    }
}

/// Runs a host that prints `found` once mDNS has led it to a peer. Does nothing unless [`run_test`] started this process.
pub async fn discover_by_mdns() {
    if std::env::var_os(MACHINE).is_none() {
        return;
    }
    let mut settings = config();
    settings.listen = vec!["/ip4/0.0.0.0/tcp/0".parse().unwrap()];
    settings.mdns = true;
    let host = Host::start(settings).await;
    let met = |heard: &Heard| matches!(heard, Heard::Peer(PeerEvent::Identified { .. }));
    host.heard.wait("a peer of the local network", met).await;
    println!("\nfound");
    // Stay up so that the other host can discover this one. The parent test process kills this process.
    timeout(LIMIT, host.tasks.failed()).await.ok();
}
