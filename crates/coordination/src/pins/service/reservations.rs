//! The bytes that running uploads have taken of their tenants' quotas, so that they cannot pass them together.

use crate::pinset_reader::PinsetReader;
use cluster_core::{
    claims::Owner,
    ports::{BoxFuture, cluster_api::ApiError, tenant_api::Reservation},
    tenant::Quota,
};
use parking_lot::Mutex;
use std::{
    collections::HashMap,
    sync::{Arc, Weak},
};

#[derive(Default)]
pub(crate) struct Reservations {
    bytes: Mutex<HashMap<Owner, u64>>,
    /// The owner of each running upload, with a quota or without.
    uploads: Mutex<Vec<Weak<Owner>>>,
}

impl Reservations {
    /// Lists the owners of the running uploads.
    pub(crate) fn uploading(&self) -> Vec<Owner> {
        self.uploads.lock().iter().filter_map(Weak::upgrade).map(Arc::unwrap_or_clone).collect()
    }

    /// Returns what all uploads of `owner` have taken.
    pub(crate) fn of(&self, owner: &Owner) -> u64 {
        self.bytes.lock().get(owner).copied().unwrap_or(0)
    }

    /// Takes bytes that were checked elsewhere.
    pub(crate) fn hold(
        self: &Arc<Self>,
        pinset: &Arc<PinsetReader>,
        owner: Owner,
        bytes: u64,
    ) -> Box<dyn Reservation> {
        *self.bytes.lock().entry(owner.clone()).or_default() += bytes;
        Box::new(Reserved {
            all: self.clone(),
            pinset: pinset.clone(),
            owner,
            quota: Quota::default(),
            bytes,
            _upload: None,
        })
    }

    pub(crate) fn begin(
        self: &Arc<Self>,
        pinset: &Arc<PinsetReader>,
        owner: Owner,
        quota: Quota,
    ) -> Box<dyn Reservation> {
        let upload = Arc::new(owner.clone());
        let mut uploads = self.uploads.lock();
        uploads.retain(|other| other.strong_count() > 0);
        uploads.push(Arc::downgrade(&upload));
        Box::new(Reserved {
            all: self.clone(),
            pinset: pinset.clone(),
            owner,
            quota,
            bytes: 0,
            _upload: Some(upload),
        })
    }
}

struct Reserved {
    all: Arc<Reservations>,
    pinset: Arc<PinsetReader>,
    owner: Owner,
    quota: Quota,
    bytes: u64,
    _upload: Option<Arc<Owner>>,
}

impl Reservation for Reserved {
    fn grow(&mut self, bytes: u64) -> BoxFuture<'_, Result<(), ApiError>> {
        Box::pin(async move {
            if self.quota.max_bytes.is_none() {
                return Ok(());
            }
            let used = self.pinset.usage(self.owner.clone(), 0).await?.bytes;
            let mut all = self.all.bytes.lock();
            let reserved = all.entry(self.owner.clone()).or_default();
            if let Err(refusal) = self.quota.check_bytes(used + *reserved - self.bytes, self.bytes + bytes) {
                // At once, so that the next upload is not refused for this one's sake.
                *reserved -= std::mem::take(&mut self.bytes);
                return Err(refusal.into());
            }
            *reserved += bytes;
            self.bytes += bytes;
            Ok(())
        })
    }
}

impl Drop for Reserved {
    fn drop(&mut self) {
        let mut all = self.all.bytes.lock();
        let left = all.remove(&self.owner).unwrap_or(0) - self.bytes;
        all.extend((left > 0).then(|| (self.owner.clone(), left)));
    }
}
