//! Runs the binary against a fake server and checks its stdout, stderr and exit code.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod add;
mod arguments;
mod contexts;
mod health;
mod membership;
mod names;
mod pin_lists;
mod pins;
mod reads;
mod selections;

use cluster_testkit::ports::{free_ports, loopback};
use std::{process::Stdio, sync::LazyLock};
use tokio::process::Command;

/// A loopback port that refuses connections.
static CLOSED_PORT: LazyLock<u16> = LazyLock::new(|| free_ports::<1>().unwrap()[0]);

#[derive(Debug)]
struct Run {
    code: i32,
    out: String,
    err: String,
}

/// Runs the program with the words of `line` as arguments.
async fn run(line: &str) -> Run {
    run_as("cluster-ctl", line).await
}

/// Runs a command that must not need a peer. The default host might be the user's own.
async fn run_offline(line: &str) -> Run {
    run(&format!("--host {} {line}", loopback(*CLOSED_PORT))).await
}

/// Returns the program, without the user's credentials and proxies.
fn command() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_cluster-ctl"));
    // Set a dead proxy, so that tests fail if requests to localhost do not bypass it.
    command.env_clear().env("http_proxy", format!("http://127.0.0.1:{}", *CLOSED_PORT));
    command
}

async fn run_as(name: &str, line: &str) -> Run {
    let output = command()
        .arg0(name)
        .args(line.split(' ').filter(|w| !w.is_empty()))
        .stdin(Stdio::null())
        .output()
        .await
        .unwrap();
    Run {
        code: output.status.code().unwrap(),
        out: String::from_utf8(output.stdout).unwrap(),
        err: String::from_utf8(output.stderr).unwrap(),
    }
}
