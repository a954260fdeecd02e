//! Pins the root CIDs of an upload.

use super::UploadService;
use crate::ownership::claims::Details;
use cid::Cid;
use cluster_core::{
    PeerId, Pin, PinKey,
    access::{Caller, Scopes},
    ports::{
        add_api::{AddRequest, AddedEntry},
        cluster_api::ApiError,
        consensus::{Operation, OperationKind, Precondition},
    },
};

impl UploadService {
    /// Pins the upload's roots with the options in `request`, on the peers that received the blocks. On failure, rolls
    /// back the pins made so far, except for roots that were already pinned before the upload. Notes in `report` what
    /// has become of such pins.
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
        for root in roots {
            let key = PinKey::from_cid(&root.0);
            let before =
                self.claims.pinset.requested_by(request.by.owner(), key.clone()).await?.map(|(pin, _)| pin);
            let pinned = self.pin_root(*root, uploaded, request, allocations, before.as_ref()).await;
            if let Err(error) = pinned {
                for key in new {
                    // Whoever may add may take back a pin that this upload has made.
                    let by = Caller { scopes: Scopes::UNPIN, ..request.by.clone() };
                    if let Err(error) = self.claims.unpin(key.clone(), Precondition::None, None, by).await {
                        tracing::warn!(
                            target: "adder", cid = %key, %error,
                            "cannot remove a pin left behind by a failed upload; remove it with `cluster-ctl pin rm`"
                        );
                    }
                }
                return Err(error);
            }
            match (before, pinned) {
                (Some(_), _) if request.keeps_pin => report.is_kept = true,
                (Some(before), Ok(pin)) => {
                    report.dropped.extend(before.dropped_by(&request.pin, &pin.options))
                }
                _ => new.push(key),
            }
        }
        Ok(())
    }

    async fn pin_root(
        &self,
        (root, size): (Cid, Option<u64>),
        uploaded: u64,
        request: &AddRequest,
        allocations: &[PeerId],
        before: Option<&Pin>,
    ) -> Result<Pin, ApiError> {
        let (mut pin, mut expires_in) = (Pin::new(root), None);
        match before.filter(|_| request.keeps_pin) {
            // Without allocations, its running holders stay, and silent ones are replaced.
            Some(before) => pin.options = before.options.clone(),
            None => {
                (pin.options, pin.allocations, expires_in) =
                    (request.pin.clone(), allocations.to_vec(), request.expires_in)
            }
        }
        pin.options.pin_update = None;
        let operation = Operation { expires_in, ..Operation::new(OperationKind::Pin(Box::new(pin))) };
        let details = Details { size, uploaded, receivers: allocations.to_vec(), ..Details::default() };
        let (pin, _) = self.claims.request(&request.by, "add", operation, details).await?;
        if request.by.tenant.is_none() && self.sharding.is_used() {
            Box::pin(self.sharding.begin_join(pin.key())).await?;
        }
        Ok(pin)
    }
}
