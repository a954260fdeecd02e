//! Tests the IPFS connector against real Kubo daemons.

mod blocks;
mod fetching;
mod garbage;
mod names;
mod pins;
mod reads;
mod socket;
mod swarm;
mod trouble;
mod updates;

use cluster_core::{
    Cid, PinDepth,
    ports::{
        IpfsConnector,
        ipfs_connector::{IpfsError, IpfsPinRequest, ProgressSink},
    },
};
use cluster_kubo::{Kubo, KuboConfig};
use cluster_testkit::kubo::{Kubo as Daemon, KuboBinary};
use std::{fs, io::Read, path::Path, sync::Arc, time::Duration};

/// A generous timeout that only a failing test reaches.
const LIMIT: Duration = Duration::from_secs(60);

fn daemon() -> Daemon {
    Daemon::start(&KuboBinary::find_or_build(None).unwrap()).unwrap()
}

fn connector(daemon: &Daemon, change: impl FnOnce(&mut KuboConfig)) -> Kubo {
    let mut config = KuboConfig::new(daemon.api().parse().unwrap());
    config.ipfs_request_timeout = LIMIT;
    config.pin_timeout = LIMIT;
    config.unpin_timeout = LIMIT;
    change(&mut config);
    Kubo::new(config).unwrap()
}

/// Adds random content, unpinned.
fn add_random(daemon: &Daemon, bytes: u64) -> Cid {
    add_in_blocks(daemon, bytes, 16_384)
}

fn add_in_blocks(daemon: &Daemon, bytes: u64, block: u64) -> Cid {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("content");
    write_random(&file, bytes);
    let file = file.to_str().unwrap();
    let text =
        daemon.ipfs(&["add", "--quieter", "--pin=false", &format!("--chunker=size-{block}"), file]).unwrap();
    text.parse().unwrap()
}

fn write_random(file: &Path, bytes: u64) {
    let mut content = Vec::new();
    fs::File::open("/dev/urandom").unwrap().take(bytes).read_to_end(&mut content).unwrap();
    fs::write(file, content).unwrap();
}

/// The CID of the empty directory, which Kubo pins in every new repository.
const FRESH: &str = "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn";

/// Lists pins using the `ipfs` CLI, excluding the empty folder that every new repository pins.
fn pins_of(daemon: &Daemon, kind: &str) -> Vec<String> {
    daemon.pins(kind).unwrap().into_iter().filter(|cid| cid != FRESH).collect()
}

/// Returns a made-up CID whose content cannot be fetched from anywhere.
fn nobody_has(number: u8) -> Cid {
    Cid::try_from([&[1, 0x55, 0x12, 32][..], &[number; 32]].concat()).unwrap()
}

fn request(cid: Cid, depth: PinDepth) -> IpfsPinRequest {
    IpfsPinRequest { cid, depth, origins: Vec::new(), update_from: None, holders: Default::default() }
}

fn ignore() -> ProgressSink {
    Arc::new(|_| {})
}

async fn pin(kubo: &Kubo, cid: Cid, depth: PinDepth) -> Result<(), IpfsError> {
    kubo.pin(request(cid, depth), ignore()).await
}

/// Waits until the daemon has a `pin/add` request in progress.
fn until_pinning(daemon: &Daemon) {
    let deadline = std::time::Instant::now() + LIMIT;
    while !daemon
        .ipfs(&["diag", "cmds"])
        .unwrap()
        .lines()
        .any(|l| l.contains("pin/add") && l.contains("true"))
    {
        assert!(std::time::Instant::now() < deadline, "the daemon got no pin");
    }
}

#[tokio::test]
async fn the_connector_keeps_the_contract_with_kubo() {
    let daemon = daemon();
    let folder = tempfile::tempdir().unwrap();
    let kubo = connector(&daemon, |_| ()).keeping_blocks(folder.path().to_owned());
    cluster_testkit::connector_conformance::check(&kubo).await.unwrap();
    cluster_testkit::connector_conformance::check_collection(&kubo).await.unwrap();
}
