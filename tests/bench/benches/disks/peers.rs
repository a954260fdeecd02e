//! Starts peers with several disks, and reads what they use.

use crate::content::MIB;
use anyhow::{Context, Result};
use cluster_bench::disk_bytes;
use cluster_e2e::metrics::memory;
use cluster_testkit::peer::{Holder::Node, TestPeer};
use std::{fs, path::Path};
use tempfile::TempDir;

pub(crate) fn folders(count: usize) -> Result<Vec<TempDir>> {
    (0..count).map(|_| Ok(TempDir::new()?)).collect()
}

/// The peer joins `first`, and has the default timers, which the tests otherwise shorten.
pub(crate) fn start(
    first: Option<&TestPeer>,
    disks: &[impl AsRef<Path>],
    more: &[(&str, &str)],
) -> Result<TestPeer> {
    let disks = Vec::from_iter(disks.iter().map(|disk| disk.as_ref().to_string_lossy())).join(",");
    let settings =
        [&[("CLUSTER_EMBEDDED_DISKS", &*disks), ("CLUSTER_PEERWATCHINTERVAL", "5s")], more].concat();
    first.map_or_else(|| TestPeer::start(Node, &settings), |first| first.add_peer(Node, &settings))
}

/// The names of the figures that [`usage`] returns.
pub(crate) const USAGE: [&str; 7] = [
    "anon. memory, MiB",
    "open files",
    "threads",
    "packs, MiB",
    "index, MiB",
    "pinset, MiB",
    "audit log, MiB",
];

pub(crate) fn usage(peer: &TestPeer, disks: &[TempDir]) -> Result<[f64; 7]> {
    let pid = peer.peer.pid().context("the peer does not run")?;
    let count = |name| fs::read_dir(format!("/proc/{pid}/{name}")).map(|entries| entries.count() as f64);
    let size = |folder: &Path| disk_bytes(folder).map(|bytes| bytes as f64 / MIB as f64);
    let [index, pinset, audit] =
        ["blocks/index", "store", "audit"].map(|name| size(&peer.peer.base().join(name)));
    let packs = disks.iter().map(|disk| size(disk.path())).sum::<Result<f64>>()?;
    Ok([
        memory(pid, "RssAnon:") as f64,
        count("fd")?,
        count("task")?,
        packs,
        index?,
        pinset?,
        audit.unwrap_or(0.0),
    ])
}
