//! The real embedded node of a machine. Its packs are files in a temporary folder, and its index is in memory, where a power
//! cut can be simulated.

use super::model::{Machine, NodeFolder};
use anyhow::{Context, Result};
use cluster_blockstore::{Node, NodeConfig};
use cluster_core::{
    disk::NodeDisk,
    garbage::store_runs::StoreRuns,
    pinset::store_origin::{self, StoreOrigin},
    ports::{Datastore, datastore::StoreError},
};
use cluster_datastore::MemoryStore;
use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

/// The reserve of two packs, and room for a few large uploads.
const STORAGE_MAX: u64 = (8 << 20) + (1 << 20);

impl NodeFolder {
    pub(super) fn new(base: PathBuf, has_disks: bool) -> Self {
        let names: &[&str] = if has_disks { &["disk-a", "disk-b"] } else { &[] };
        let disks = names.iter().map(|name| base.join(name)).collect();
        Self { base, disks, index: MemoryStore::new() }
    }

    /// Returns the node's own folder.
    pub(super) fn home(&self) -> PathBuf {
        self.base.join("blocks")
    }

    pub(super) fn index_folder(&self) -> PathBuf {
        self.home().join("index")
    }

    pub(super) fn node_disks(&self) -> Vec<NodeDisk> {
        self.disks.iter().map(|folder| NodeDisk { folder: folder.clone(), capacity: None }).collect()
    }
}

impl Machine {
    pub(super) fn node_folder(&self) -> Result<NodeFolder> {
        self.state.lock().node.clone().context("the machine has no real node")
    }
}

/// Opens the node of `machine`, if it has a real one.
pub(super) async fn open(machine: &Machine) -> Result<Option<Node>> {
    let Ok(folder) = machine.node_folder() else { return Ok(None) };
    let has_run_before = folder.index_folder().exists();
    let store_runs = StoreRuns::read(&*machine.store().snapshot()?)?;
    let config = NodeConfig {
        id: machine.id,
        folder: folder.home(),
        disks: folder.node_disks(),
        // Measured in real time, which must decide nothing.
        disk_timeout: Duration::from_hours(1),
        disk_grace_period: Duration::from_hours(1),
        storage_max: Some(STORAGE_MAX),
        verify_interval: None,
        unpin_disable: false,
        store_runs,
        store_id: None,
    };
    let node = Node::open(config, |path| open_index(machine, path))?;
    classify(&machine.store(), &node, has_run_before).await?;
    Ok(Some(node))
}

/// An empty folder stands for the files of the index, so that deleting it or moving it away loses the index.
fn open_index(machine: &Machine, path: &Path) -> Result<Arc<dyn Datastore>, StoreError> {
    let mut state = machine.state.lock();
    let folder = state.node.as_mut().ok_or(StoreError::Closed)?;
    if !path.exists() {
        fs::create_dir_all(path).or(Err(StoreError::Closed))?;
        folder.index = MemoryStore::new();
    }
    Ok(Arc::new(folder.index.clone()))
}

/// Records the origin of a new store, as `cluster-service` does.
async fn classify(store: &dyn Datastore, node: &Node, has_run_before: bool) -> Result<()> {
    if store_origin::read(&*store.snapshot()?)?.0 != StoreOrigin::Replacement {
        return Ok(());
    }
    let has_content = node.figures().blocks > 0 || node.has_unknown_pins().await?;
    let origin = match (has_content, has_run_before) {
        (true, _) => StoreOrigin::Lost,
        (false, true) => StoreOrigin::WithoutContent,
        (false, false) => StoreOrigin::First,
    };
    Ok(store_origin::set(store, origin)?)
}
