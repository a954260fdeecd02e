//! Tests the IPFS connector against a mock Kubo daemon with injectable faults.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod bounds;
mod clock;
mod garbage;
mod kept;
mod pins;
mod queries;
mod reach;
mod swarm;
mod updates;

use clock::use_virtual_time;
use cluster_core::{
    Cid, PinDepth,
    ports::{
        IpfsConnector,
        ipfs_connector::{IpfsError, IpfsPinRequest, PinProgress, ProgressSink},
    },
};
use cluster_kubo::{Kubo, KuboConfig};
use cluster_testkit::{
    mock_kubo::MockKubo,
    ports::{free_ports, loopback},
};
use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

/// A generous timeout that only a failing test reaches.
const LIMIT: Duration = Duration::from_secs(60);

/// Returns a made-up CID with the raw codec, derived from `number`. No matching block exists.
fn cid(number: u64) -> Cid {
    let mut digest = [0; 32];
    digest[..8].copy_from_slice(&number.to_be_bytes());
    let bytes = [&[1, 0x55, 0x12, 32][..], &digest].concat();
    Cid::try_from(bytes).unwrap()
}

fn config(mock: &MockKubo) -> KuboConfig {
    let mut config = KuboConfig::new(mock.api().parse().unwrap());
    config.ipfs_request_timeout = LIMIT;
    config.pin_timeout = LIMIT;
    config.unpin_timeout = LIMIT;
    config.repogc_timeout = LIMIT;
    config
}

async fn mock() -> MockKubo {
    MockKubo::start().await.unwrap()
}

fn request(cid: Cid, depth: PinDepth) -> IpfsPinRequest {
    IpfsPinRequest { cid, depth, origins: Vec::new(), update_from: None, holders: Default::default() }
}

fn ignore() -> ProgressSink {
    Arc::new(|_| {})
}

/// Returns a progress callback, and the list in which it collects the reports.
fn collect() -> (ProgressSink, Arc<Mutex<Vec<PinProgress>>>) {
    let seen = Arc::new(Mutex::new(Vec::new()));
    let inner = seen.clone();
    (Arc::new(move |progress| inner.lock().unwrap().push(progress)), seen)
}

async fn pin(kubo: &Kubo, cid: Cid) -> Result<(), IpfsError> {
    kubo.pin(request(cid, PinDepth::RECURSIVE), ignore()).await
}
