//! Moves the content of an embedded node between its disks.

use anyhow::{Context as _, Result, ensure};
use cluster_client::api_types::Disk;
use cluster_testkit::{http::Connection, peer::LIMIT, waiting::delay_after};
use std::time::Instant;

/// The disks beside the node's own folder. They are in the peer's folder, so that one recording covers all.
pub(super) const DISKS: [&str; 2] = ["disk-a", "disk-b"];

/// Drains the fullest disk, and lets it take blocks again. Returns how many bytes it had.
pub(super) fn drain_fullest(port: u16) -> Result<u64> {
    let disk = until_drained(port)?.into_iter().max_by_key(|disk| disk.bytes).context("no disks")?;
    for method in ["POST", "DELETE"] {
        let response =
            Connection::open(port)?.request(method, &format!("/disks/drain?path={}", disk.path))?;
        ensure!(response.status < 300, "{method} /disks/drain: {}", String::from_utf8_lossy(&response.body));
        until_drained(port)?;
    }
    Ok(disk.bytes)
}

/// Waits until no drain runs, and lists the disks. None may have failed.
pub(super) fn until_drained(port: u16) -> Result<Vec<Disk>> {
    let began = Instant::now();
    loop {
        let disks: Vec<Disk> =
            serde_json::from_slice(&Connection::open(port)?.request("GET", "/disks?local=true")?.body)?;
        ensure!(disks.iter().all(|disk| disk.status != "failed"), "a disk has failed: {disks:?}");
        if disks.iter().all(|disk| disk.status != "draining") {
            return Ok(disks);
        }
        ensure!(began.elapsed() < LIMIT, "a drain does not end: {disks:?}");
        std::thread::sleep(delay_after(began.elapsed()));
    }
}
