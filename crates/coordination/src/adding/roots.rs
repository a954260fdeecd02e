//! Pins the root CIDs of an upload.

use super::Adding;
use cid::Cid;
use cluster_core::{
    PeerId, Pin, PinDepth, PinKey,
    access::{Caller, Scopes},
    ports::{
        add_api::AddWish,
        cluster_api::ApiError,
        consensus::{Operation, OperationKind, Precondition},
    },
};

impl Adding {
    /// Pins the upload's roots with the options in `wish`, on the peers that received the blocks. On failure, rolls
    /// back the pins made so far, except for roots that were already pinned before the upload.
    pub(super) async fn pin_roots(
        &self,
        roots: &[Cid],
        wish: &AddWish,
        allocations: &[PeerId],
    ) -> Result<(), ApiError> {
        let mut new: Vec<PinKey> = Vec::new();
        for root in roots {
            let key = PinKey::from_cid(root);
            let was_pinned = roots.len() == 1 || self.pinset.pin_of(key.clone()).await?.is_some();
            if let Err(error) = self.pin_root(*root, wish, allocations).await {
                for key in new {
                    // Whoever may add may take back a pin that this upload has made.
                    let by = Caller { scopes: Scopes::UNPIN, ..wish.by.clone() };
                    if let Err(error) = self.pinning.unpin(key.clone(), Precondition::None, None, by).await {
                        tracing::warn!(
                            target: "adder", cid = %key, %error,
                            "cannot remove a pin left behind by a failed upload; remove it with `cluster-ctl pin rm`"
                        );
                    }
                }
                return Err(error);
            }
            new.extend((!was_pinned).then_some(key));
        }
        Ok(())
    }

    async fn pin_root(&self, root: Cid, wish: &AddWish, allocations: &[PeerId]) -> Result<(), ApiError> {
        let mut pin = Pin::new(root);
        pin.options = wish.pin.clone();
        pin.options.pin_update = None;
        pin.depth = PinDepth::RECURSIVE;
        pin.allocations = allocations.to_vec();
        let kind = OperationKind::Pin(Box::new(pin));
        let operation = Operation { expires_in: wish.expires_in, ..Operation::new(kind) };
        self.pinning.submit_for(&wish.by, "add", operation).await.map(drop)
    }
}
