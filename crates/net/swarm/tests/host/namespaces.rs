//! Runs hosts on separate simulated machines, using network namespaces.

use crate::harness::LIMIT;
use cluster_testkit::two_sides::TwoSides;
use std::{path::Path, process::Stdio};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::{Child, ChildStdout, Command},
    time::timeout,
};

/// The environment variable that tells a child test process which simulated machine (network namespace) it runs on.
pub(crate) const MACHINE: &str = "CLUSTER_NET_TEST_MACHINE";

/// Builds a command that runs `program` in the network namespace of a simulated machine.
pub(crate) fn command(machines: &TwoSides, machine: u8, program: &Path) -> Command {
    let launcher = machines.launcher(machine);
    let mut command = Command::new(&launcher[0]);
    command.args(&launcher[1..]).arg(program).env(MACHINE, machine.to_string()).kill_on_drop(true);
    command
}

/// Runs `test` from this test binary in `machine`'s network namespace, passing the machine number in [`MACHINE`].
pub(crate) fn run_test(machines: &TwoSides, machine: u8, test: &str) -> Child {
    command(machines, machine, &std::env::current_exe().unwrap())
        .args(["--exact", test, "--ignored", "--nocapture"])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap()
}

/// A line reader for a child process's stdout.
pub(crate) struct Lines {
    lines: tokio::io::Lines<BufReader<ChildStdout>>,
    others: String,
}

impl Lines {
    pub(crate) fn of(child: &mut Child) -> Self {
        Self { lines: BufReader::new(child.stdout.take().unwrap()).lines(), others: String::new() }
    }

    /// Waits until the child process prints the line `wanted`.
    pub(crate) async fn wait(&mut self, wanted: &str) {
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
