//! Starts a peer on the ports that `init --randomports` chose. They are not reserved in between, so this test is not in
//! the default tier. It does not use `Cluster`, which chooses the ports itself.

use cluster_testkit::{
    ports::{free_ports, loopback},
    programs::Programs,
};
use std::{process::Stdio, time::Duration};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::Command,
    time::timeout,
};

#[tokio::test]
async fn a_peer_starts_on_random_ports() {
    let base = tempfile::tempdir().unwrap();
    let [no_ipfs] = free_ports().unwrap().map(loopback);
    let service = || {
        let mut command = Command::new(Programs::build().unwrap().service);
        command.arg("--config").arg(base.path()).kill_on_drop(true).envs([
            ("CLUSTER_IPFSHTTP_NODEMULTIADDRESS", no_ipfs.as_str()),
            ("CLUSTER_IPFSPROXY_NODEMULTIADDRESS", &no_ipfs),
            ("CLUSTER_MDNSINTERVAL", "0s"),
            ("CLUSTER_ENABLEPORTMAPPING", "false"),
        ]);
        command
    };
    let init = service().args(["init", "--randomports"]).output().await.unwrap();
    assert!(init.status.success(), "{init:?}");
    let mut daemon = service().arg("daemon").stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(daemon.stderr.take().unwrap());
    let mut log = String::new();
    while !log.contains("peer started") {
        let read = timeout(Duration::from_mins(1), lines.read_line(&mut log)).await;
        assert!(matches!(read, Ok(Ok(1..))), "{log}");
    }
}
