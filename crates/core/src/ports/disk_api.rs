//! API operations on the disks of embedded nodes (reference/disks.md).

use super::{BoxFuture, cluster_api::Answer};
use crate::disk::{DiskAction, DiskReport};

/// Lists and changes disks.
pub trait DiskApi: Send + Sync + 'static {
    /// Lists the disks of this peer, and unless `is_local` those of the trusted peers that answer.
    fn list(&self, is_local: bool) -> BoxFuture<'_, Vec<DiskReport>>;

    /// Changes a disk of this peer.
    fn change(&self, action: DiskAction, path: String) -> Answer<'_, ()>;
}
