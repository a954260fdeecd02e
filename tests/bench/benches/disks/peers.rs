//! Starts peers with several disks, and reads what they use.

use crate::content::MIB;
use anyhow::{Context, Result};
use cluster_bench::{disk_bytes, table::Record};
use cluster_e2e::metrics::memory;
use cluster_testkit::{
    engines::count_rows,
    old_stores::copy_store,
    peer::{Holder::Node, TestPeer},
};
use std::{fs, os::unix::fs::MetadataExt, path::Path};
use tempfile::TempDir;

const STORES: [&str; 2] = ["blocks/index", "store/1"];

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
pub(crate) const USAGE: [&str; 8] = [
    "anon. memory, MiB",
    "open files",
    "threads",
    "packs, MiB",
    "index, MiB",
    "pinset, MiB",
    "their journals, MiB",
    "audit log, MiB",
];

pub(crate) fn usage(peer: &TestPeer, disks: &[TempDir]) -> Result<[f64; USAGE.len()]> {
    let pid = peer.peer.pid().context("the peer does not run")?;
    let count = |name| fs::read_dir(format!("/proc/{pid}/{name}")).map(|entries| entries.count() as f64);
    let size = |folder: &Path| disk_bytes(folder).map(|bytes| bytes as f64 / MIB as f64);
    let base = peer.peer.base();
    let [index, pinset] =
        STORES.map(|store| anyhow::Ok((size(&base.join(store))?, journals(&base.join(store))?)));
    let ((index, of_index), (pinset, of_pinset)) = (index?, pinset?);
    let packs = disks.iter().map(|disk| size(disk.path())).sum::<Result<f64>>()?;
    Ok([
        memory(pid, "RssAnon:") as f64,
        count("fd")?,
        count("task")?,
        packs,
        index - of_index,
        pinset - of_pinset,
        of_index + of_pinset,
        size(&base.join("audit")).unwrap_or(0.0),
    ])
}

/// In MiB. A journal grows to about 64 MiB, and then starts over.
fn journals(store: &Path) -> Result<f64> {
    let files = fs::read_dir(store.join("db"))?.filter_map(|entry| Some(entry.ok()?.path()));
    let journals = files.filter(|path| path.extension().is_some_and(|end| end == "jnl"));
    Ok(journals
        .filter_map(|path| path.metadata().ok())
        .map(|file| file.blocks() as f64 * 512.0 / MIB as f64)
        .sum())
}

/// Counts the rows of each tree, in a copy of the peer's stores. The sizes of their files would hide a slow leak.
pub(crate) fn record_rows(peer: &TestPeer, record: Record<'_>) -> Result<()> {
    let copy = TempDir::new()?;
    peer.peer.freeze(true)?;
    let copied = STORES
        .iter()
        .try_for_each(|store| copy_store(&peer.peer.base().join(store), &copy.path().join(store)));
    peer.peer.freeze(false).and(copied)?;
    for store in STORES {
        let counts = count_rows(&copy.path().join(store))?.into_iter().filter(|(_, count)| *count > 0);
        counts.for_each(|(tree, count)| record(&format!("{store}: {tree:?}"), count as f64));
    }
    Ok(())
}
