//! Pins the root CIDs of an upload.

use super::Adding;
use crate::claims::Details;
use cid::Cid;
use cluster_core::{
    PeerId, Pin, PinKey,
    access::{Caller, Scopes},
    ports::{
        add_api::{AddWish, AddedEntry},
        cluster_api::ApiError,
        consensus::{Operation, OperationKind, Precondition},
    },
};

impl Adding {
    /// Pins the upload's roots with the options in `wish`, on the peers that received the blocks. On failure, rolls
    /// back the pins made so far, except for roots that were already pinned before the upload. Notes in `report` what
    /// has become of such pins.
    pub(super) async fn pin_roots(
        &self,
        roots: &[(Cid, Option<u64>)],
        uploaded: u64,
        wish: &AddWish,
        allocations: &[PeerId],
        report: &mut AddedEntry,
    ) -> Result<(), ApiError> {
        // Nothing says how the bytes are divided among several roots.
        let uploaded = if let [(_, None)] = roots { uploaded } else { 0 };
        let mut new: Vec<PinKey> = Vec::new();
        for root in roots {
            let key = PinKey::from_cid(&root.0);
            let before = self.claims.own_pin(wish.by.owner(), key.clone()).await?.map(|(pin, _)| pin);
            let pinned = self.pin_root(*root, uploaded, wish, allocations, before.as_ref()).await;
            if let Err(error) = pinned {
                for key in new {
                    // Whoever may add may take back a pin that this upload has made.
                    let by = Caller { scopes: Scopes::UNPIN, ..wish.by.clone() };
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
                (Some(_), _) if wish.keeps_pin => report.is_kept = true,
                (Some(before), Ok(pin)) => report.dropped.extend(before.dropped_by(&wish.pin, &pin.options)),
                _ => new.push(key),
            }
        }
        Ok(())
    }

    async fn pin_root(
        &self,
        (root, size): (Cid, Option<u64>),
        uploaded: u64,
        wish: &AddWish,
        allocations: &[PeerId],
        before: Option<&Pin>,
    ) -> Result<Pin, ApiError> {
        let (mut pin, mut expires_in) = (Pin::new(root), None);
        match before.filter(|_| wish.keeps_pin) {
            // Without allocations, its running holders stay, and silent ones are replaced.
            Some(before) => pin.options = before.options.clone(),
            None => {
                (pin.options, pin.allocations, expires_in) =
                    (wish.pin.clone(), allocations.to_vec(), wish.expires_in)
            }
        }
        pin.options.pin_update = None;
        let operation = Operation { expires_in, ..Operation::new(OperationKind::Pin(Box::new(pin))) };
        let details = Details { size, uploaded, receivers: allocations.to_vec(), ..Details::default() };
        Ok(self.claims.request(&wish.by, "add", operation, details).await?.0)
    }
}
