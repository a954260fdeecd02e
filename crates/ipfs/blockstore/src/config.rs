//! Settings of the embedded node.

use cluster_core::{PeerId, garbage::store_runs::StoreRuns};
use std::{path::PathBuf, time::Duration};

/// Settings of the embedded node (reference/configuration.md#ipfs_connectorembedded).
#[derive(Debug, Clone)]
pub struct NodeConfig {
    /// The ID that the node reports unless it is public: that of its peer. Other peers recognise an embedded node by this.
    pub id: PeerId,
    /// The folder of the node's files.
    pub folder: PathBuf,
    /// The folders that get new packs. If there are none, `folder` does.
    pub disks: Vec<crate::NodeDisk>,
    /// A disk hangs if a read takes this long.
    pub disk_timeout: Duration,
    /// How long the pins of a disk that is out of service wait for it.
    pub disk_grace_period: Duration,
    /// How many bytes the node may take. With `None`, only the disk limits it.
    pub storage_max: Option<u64>,
    /// Within this time, every block is read and checked once. With `None`, blocks are checked only when they are used.
    pub verify_interval: Option<Duration>,
    /// Whether every unpin fails.
    pub unpin_disable: bool,
    /// What the peer's store has seen. Blocks that the index does not know are unclaimed, unless this covers the stamp of their disk.
    pub store_runs: StoreRuns,
    /// The [ID of that store](cluster_core::pinset::events::history). Before format 5, an index remembered it in place of stamps.
    pub store_id: Option<u32>,
}
