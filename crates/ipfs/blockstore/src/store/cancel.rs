//! Ends long work on another thread once nobody waits for it.

use super::Result;
use cluster_core::ports::ipfs_connector::IpfsError;
use tokio_util::sync::{CancellationToken, DropGuard};

/// Tells work whether it is still wanted.
#[derive(Default)]
pub(crate) struct Cancel(CancellationToken);

impl Cancel {
    /// Returns a guard that cancels the work when it is dropped.
    pub(crate) fn on_drop(&self) -> DropGuard {
        self.0.clone().drop_guard()
    }

    /// Fails if the work is cancelled. Nobody reads that error.
    pub(super) fn check(&self) -> Result<()> {
        if self.0.is_cancelled() { Err(IpfsError::Storage { cause: "cancelled".to_owned() }) } else { Ok(()) }
    }
}
