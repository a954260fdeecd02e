//! The bytes that running uploads have taken of their tenants' quotas, so that they cannot pass them together.

use crate::pinset_reader::PinsetReader;
use cluster_core::{
    claims::Owner,
    ports::{BoxFuture, cluster_api::ApiError, tenant_api::Reservation},
    tenant::Quota,
};
use parking_lot::Mutex;
use std::{collections::HashMap, sync::Arc};

#[derive(Default)]
pub(crate) struct Reservations(Mutex<HashMap<Owner, u64>>);

impl Reservations {
    /// Returns what all uploads of `owner` have taken.
    pub(crate) fn of(&self, owner: &Owner) -> u64 {
        self.0.lock().get(owner).copied().unwrap_or(0)
    }

    /// Takes bytes that were checked elsewhere.
    pub(crate) fn hold(
        self: &Arc<Self>,
        pinset: &Arc<PinsetReader>,
        owner: Owner,
        bytes: u64,
    ) -> Box<dyn Reservation> {
        *self.0.lock().entry(owner.clone()).or_default() += bytes;
        Box::new(Reserved {
            all: self.clone(),
            pinset: pinset.clone(),
            owner,
            quota: Quota::default(),
            bytes,
        })
    }

    pub(crate) fn begin(
        self: &Arc<Self>,
        pinset: &Arc<PinsetReader>,
        owner: Owner,
        quota: Quota,
    ) -> Box<dyn Reservation> {
        Box::new(Reserved { all: self.clone(), pinset: pinset.clone(), owner, quota, bytes: 0 })
    }
}

struct Reserved {
    all: Arc<Reservations>,
    pinset: Arc<PinsetReader>,
    owner: Owner,
    quota: Quota,
    bytes: u64,
}

impl Reservation for Reserved {
    fn grow(&mut self, bytes: u64) -> BoxFuture<'_, Result<(), ApiError>> {
        Box::pin(async move {
            if self.quota.max_bytes.is_none() {
                return Ok(());
            }
            let used = self.pinset.usage(self.owner.clone(), 0).await?.bytes;
            let mut all = self.all.0.lock();
            let reserved = all.entry(self.owner.clone()).or_default();
            if let Err(refusal) = self.quota.check_bytes(used + *reserved - self.bytes, self.bytes + bytes) {
                // At once, so that the next upload is not refused for this one's sake.
                *reserved -= std::mem::take(&mut self.bytes);
                return Err(refusal.into());
            }
            (*reserved, self.bytes) = (*reserved + bytes, self.bytes + bytes);
            Ok(())
        })
    }
}

impl Drop for Reserved {
    fn drop(&mut self) {
        let mut all = self.all.0.lock();
        let left = all.remove(&self.owner).unwrap_or(0) - self.bytes;
        all.extend((left > 0).then(|| (self.owner.clone(), left)));
    }
}
