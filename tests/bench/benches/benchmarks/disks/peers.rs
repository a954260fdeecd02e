//! Starts peers with several disks, and reads what they use.

use super::content::MIB;
use anyhow::{Context, Result};
use cluster_bench::procfs::disk_bytes;
use cluster_e2e::metrics::memory;
use cluster_testkit::{
    engines::count_rows,
    old_stores::copy_store,
    peer::{Holder::Node, TestPeer},
};
use std::{collections::BTreeMap, fs, os::unix::fs::MetadataExt, path::Path};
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

/// What keeps a figure from growing under a steady load.
pub(crate) enum Bound {
    /// It must level off once the caches are full.
    Level,
    /// It may rise up to this limit, by design.
    AtMost(f64),
    /// It follows the number of rows, but rises and falls with compactions.
    ByRows,
}

pub(crate) const USAGE: [(&str, Bound); 9] = [
    ("anon. memory, MiB", Bound::Level),
    ("open files", Bound::ByRows),
    ("threads", Bound::Level),
    ("open files without SSTables", Bound::Level),
    ("packs, MiB", Bound::Level),
    ("index, MiB", Bound::ByRows),
    ("pinset, MiB", Bound::ByRows),
    // Each store has up to two.
    ("their journals, MiB", Bound::AtMost(4.0 * 64.0)),
    ("audit log, MiB", Bound::AtMost(132.0)),
];

/// The figures of [`USAGE`].
pub(crate) type Usage = [f64; USAGE.len()];

pub(crate) fn usage(peer: &TestPeer, disks: &[TempDir]) -> Result<Usage> {
    let pid = peer.peer.pid().context("the peer does not run")?;
    let open = fs::read_dir(format!("/proc/{pid}/fd"))?.filter_map(|fd| fs::read_link(fd.ok()?.path()).ok());
    // A deleted table that is still open does not count as one, so that such a leak shows.
    let (tables, others): (Vec<_>, Vec<_>) = open
        .partition(|path| path.parent().is_some_and(|folder| folder.ends_with("tables")) && path.exists());
    let size = |folder: &Path| disk_bytes(folder).map(|bytes| bytes as f64 / MIB as f64);
    let base = peer.peer.base();
    let [index, pinset] =
        STORES.map(|store| anyhow::Ok((size(&base.join(store))?, journals(&base.join(store))?)));
    let (index, of_index) = index?;
    let (pinset, of_pinset) = pinset?;
    let packs = disks.iter().map(|disk| size(disk.path())).sum::<Result<f64>>()?;
    Ok([
        memory(pid, "RssAnon:") as f64,
        (tables.len() + others.len()) as f64,
        fs::read_dir(format!("/proc/{pid}/task"))?.count() as f64,
        others.len() as f64,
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
pub(crate) fn rows(peer: &TestPeer) -> Result<BTreeMap<String, usize>> {
    let copy = TempDir::new()?;
    peer.peer.freeze(true)?;
    let copied = STORES
        .iter()
        .try_for_each(|store| copy_store(&peer.peer.base().join(store), &copy.path().join(store)));
    peer.peer.freeze(false).and(copied)?;
    let mut rows = BTreeMap::new();
    for store in STORES {
        rows.extend(
            count_rows(&copy.path().join(store))?.map(|(tree, count)| (format!("{store}: {tree:?}"), count)),
        );
    }
    Ok(rows)
}
