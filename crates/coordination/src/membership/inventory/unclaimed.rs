//! Discards the blocks that the embedded node has found, and that no pin claims (reference/embedded-node.md#unclaimed-blocks).

use super::Inventory;
use crate::SyncStatus;
use cluster_core::{
    pinset::store_origin::{self, StoreOrigin},
    ports::cluster_api::ApiError,
};
use std::sync::Arc;

impl Inventory {
    /// Turns the unclaimed blocks into garbage. Returns their bytes; `None` while the work goes on.
    pub(crate) async fn discard_unclaimed(
        self: &Arc<Self>,
        sync_status: Arc<SyncStatus>,
    ) -> Result<Option<u64>, ApiError> {
        let this = self.clone();
        let discard = async move {
            if this.ipfs.unclaimed_bytes() == 0 {
                return Ok(0);
            }
            // A pin that has yet to arrive may need them.
            let is_known = sync_status.until_garbage_is_known().await;
            is_known.map_err(|cause| ApiError::Impossible { what: "discard unclaimed blocks", cause })?;
            let bytes = this.ipfs.discard_unclaimed().await?;
            this.accept_loss().await?;
            Ok(bytes)
        };
        self.work.discards.get((), discard).await
    }

    /// The operator has given up the content of a lost state. Unless the node has pins of it too, nothing is left to wait for.
    async fn accept_loss(&self) -> Result<(), ApiError> {
        let (origin, _) = self.pinset.view(store_origin::read).await?;
        if origin == StoreOrigin::Lost && self.strays(1).await?.count == 0 {
            self.pinset.read(|store| Ok(store_origin::set(store, StoreOrigin::Resynced)?)).await?;
        }
        Ok(())
    }
}
