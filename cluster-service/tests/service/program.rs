//! Runs the program, isolated from the user's own peer, IPFS daemon and network.

use cluster_testkit::ports::{free_ports, loopback};
use rustix::process::{Pid, Signal, kill_process};
use std::{
    io::{BufRead, BufReader, Read, Write},
    path::Path,
    process::{Command, Output, Stdio},
    sync::LazyLock,
};

pub(crate) const PROGRAM: &str = env!("CARGO_BIN_EXE_cluster-service");

/// The address of the IPFS daemon, at which nothing listens. Even `init` connects to it.
pub(crate) static NO_IPFS: LazyLock<String> = LazyLock::new(|| loopback(free_ports::<1>().unwrap()[0]));

pub(crate) fn command(program: &Path, variables: &[(&str, &str)]) -> Command {
    let mut command = Command::new(program);
    command
        .env_clear()
        // Without the variable, the program finds the real home folder in the user database.
        .env("HOME", env!("CARGO_TARGET_TMPDIR"))
        .env("CLUSTER_IPFSHTTP_NODEMULTIADDRESS", &*NO_IPFS)
        .envs(variables.iter().copied())
        .stderr(Stdio::piped());
    command
}

/// Runs a program to completion. It inherits no environment variable, and its standard input is `input`.
pub(crate) fn run_as(program: &Path, arguments: &[&str], variables: &[(&str, &str)], input: &str) -> Output {
    let mut child = command(program, variables)
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    // Ignore write errors: a program that does not read stdin may already have exited.
    let _ = child.stdin.take().unwrap().write_all(input.as_bytes());
    child.wait_with_output().unwrap()
}

/// Runs the daemon until it logs that it has started, sends it HUP, and returns its log.
pub(crate) fn start_and_stop(base: &Path, arguments: &[&str], variables: &[(&str, &str)]) -> String {
    let mut child = command(Path::new(PROGRAM), variables)
        .arg("--config")
        .arg(base)
        .args(arguments)
        .env("CLUSTER_IPFSPROXY_NODEMULTIADDRESS", &*NO_IPFS)
        // Disable these features so that the test does not contact other machines on the network.
        .env("CLUSTER_MDNSINTERVAL", "0s")
        .env("CLUSTER_ENABLEPORTMAPPING", "false")
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    let mut said = String::new();
    let mut lines = BufReader::new(child.stderr.take().unwrap());
    while lines.read_line(&mut said).unwrap() > 0 {
        if said.contains("peer started") {
            break;
        }
    }
    kill_process(Pid::from_child(&child), Signal::HUP).unwrap();
    lines.read_to_string(&mut said).unwrap();
    assert!(child.wait().unwrap().success(), "{said}");
    assert!(!base.join("cluster.lock").exists(), "the lock is released");
    said
}

pub(crate) fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Asserts the exit code 1, and returns the standard error.
pub(crate) fn failed(output: &Output) -> String {
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    text(&output.stderr)
}
