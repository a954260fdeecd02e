//! Pins the root CIDs of an upload.

use super::UploadService;
use crate::ownership::claims::UploadedRoot;
use cid::Cid;
use cluster_core::{
    PeerId, PinKey,
    access::{Caller, Scopes},
    ports::{
        add_api::{AddRequest, AddedEntry},
        cluster_api::ApiError,
        consensus::Precondition,
    },
};

impl UploadService {
    /// Pins the upload's roots with the options in `request`, on the peers that received the blocks. On failure, rolls
    /// back the pins made so far, except for roots that were already pinned before the upload. Notes in `report` what
    /// such pins have kept.
    pub(super) async fn pin_roots(
        &self,
        roots: &[(Cid, Option<u64>)],
        uploaded: u64,
        request: &AddRequest,
        allocations: &[PeerId],
        report: &mut AddedEntry,
    ) -> Result<(), ApiError> {
        // Nothing says how the bytes are divided among several roots.
        let uploaded = if let [(_, None)] = roots { uploaded } else { 0 };
        let mut new: Vec<PinKey> = Vec::new();
        for (cid, size) in roots {
            let mut root = UploadedRoot::of_add(*cid, request);
            root.receivers = allocations.to_vec();
            root.size = *size;
            root.uploaded = uploaded;
            match Box::pin(self.sharding.pin_whole_upload(root)).await {
                Ok(Some(kept)) => kept.report(report),
                Ok(None) => new.push(PinKey::from_cid(cid)),
                Err(error) => {
                    self.take_back(new, &request.by).await;
                    return Err(error);
                }
            }
        }
        Ok(())
    }

    async fn take_back(&self, keys: Vec<PinKey>, by: &Caller) {
        for key in keys {
            // Whoever may add may take back a pin that this upload has made.
            let by = Caller { scopes: Scopes::UNPIN, ..by.clone() };
            if let Err(error) = self.claims.unpin(key.clone(), Precondition::None, None, by).await {
                tracing::warn!(
                    target: "adder", cid = %key, %error,
                    "cannot remove a pin left behind by a failed upload; remove it with `cluster-ctl pin rm`"
                );
            }
        }
    }
}
