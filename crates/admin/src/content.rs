//! Opens what holds a peer's content: its Kubo, or its embedded node.

use cluster_blockstore::{Node, NodeConfig};
use cluster_config::{Config, EmbeddedConfig, Prepared};
use cluster_core::disk::NodeDisk;
use cluster_core::garbage::store_runs::StoreRuns;
use cluster_core::pinset::events;
use cluster_core::ports::{Datastore, ipfs_connector::IpfsError};
use cluster_datastore::{FjallStore, OpenError};
use cluster_kubo::{Kubo, KuboConfig, KuboConfigError};
use std::{path::Path, sync::Arc};

/// Limit on concurrent requests to the IPFS daemon. It is raised if `concurrent_pins` requires more.
const IPFS_CONNECTIONS: usize = 64;

/// Memory for the caches and buffers of the node's index, in bytes.
pub const INDEX_MEMORY: u64 = 96 << 20;

/// Makes the connector to Kubo; opens no connection yet.
pub fn kubo(prepared: &Prepared) -> Result<Kubo, KuboConfigError> {
    let kubo = Kubo::new(kubo_config(&prepared.config))?.keeping_blocks(prepared.base.join("kept-blocks"));
    Ok(match prepared.config.follower_limit() {
        Some(_) => kubo.noting_given_up(prepared.base.join("given-up")),
        None => kubo,
    })
}

/// Returns the settings of the connector to Kubo.
pub fn kubo_config(config: &Config) -> KuboConfig {
    let ipfs = &config.ipfshttp;
    KuboConfig {
        node: ipfs.node_multiaddress.clone(),
        api_secret: ipfs.api_secret.as_ref().map(|(_, secret)| secret.clone()),
        ipfs_request_timeout: ipfs.ipfs_request_timeout,
        pin_timeout: ipfs.pin_timeout,
        unpin_timeout: ipfs.unpin_timeout,
        repogc_timeout: ipfs.repogc_timeout,
        unpin_disable: ipfs.unpin_disable,
        // Pin requests may use only half of the connections, so allow at least twice `concurrent_pins`.
        max_connections: IPFS_CONNECTIONS.max(config.tracker.concurrent_pins.saturating_mul(2)),
        concurrent_pins: config.tracker.concurrent_pins,
    }
}

/// Opens the embedded node, or creates it. `store` is the peer's, which its packs may belong to.
pub fn node(
    prepared: &Prepared,
    embedded: &EmbeddedConfig,
    store: &dyn Datastore,
) -> Result<Node, IpfsError> {
    let read = store.snapshot().and_then(|view| Ok((StoreRuns::read(&*view)?, events::history(&*view)?)));
    let (store_runs, store_id) =
        read.map_err(|error| IpfsError::Storage { cause: format!("cannot read the pinset: {error}") })?;
    let config = NodeConfig {
        id: prepared.identity.id(),
        folder: prepared.base.join(&embedded.folder),
        disks: embedded
            .disks
            .iter()
            .map(|disk| NodeDisk { folder: prepared.base.join(&disk.folder), ..*disk })
            .collect(),
        disk_grace_period: prepared.config.grace_period(),
        disk_timeout: embedded.disk_timeout,
        // A small node keeps 8 MiB free for compaction, and none works with less than 64 MiB.
        storage_max: embedded
            .storage_max
            .map(|size| size.bytes())
            .or_else(|| Some(prepared.config.follower_limit()?.saturating_add(8 << 20).max(64 << 20))),
        verify_interval: embedded.verify_interval,
        unpin_disable: prepared.config.ipfshttp.unpin_disable,
        store_runs,
        store_id: Some(store_id),
    };
    Node::open(config, open_index)
}

pub(crate) fn open_index(folder: &Path) -> Result<Arc<dyn Datastore>, OpenError> {
    Ok(Arc::new(FjallStore::open_with_whole_keys(folder, INDEX_MEMORY)?))
}
