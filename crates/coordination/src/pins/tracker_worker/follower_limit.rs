//! What the jobs of a follower with a share respect: its storage limit, and the volunteer's own pins.

use super::requests::Tools;
use crate::{pins::size_collector::measure, roster::storage_budget::Lease};
use cluster_core::{
    Backoff, PinDepth, PinKey,
    pinset::{read, sharing::own_pin_key},
    ports::{
        datastore::{Batch, Durability, Tree},
        ipfs_connector::{IpfsError, IpfsPinRequest, PinProgress, ProgressSink, says_no_room},
    },
};
use cluster_runtime::blocking;
use futures_util::future::{AbortHandle, Abortable};
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};

/// How often a pin of unknown size looks for its root, which states one.
const ROOT_CHECKS: Backoff = Backoff { first: Duration::from_millis(10), max: Duration::from_secs(1) };

impl Tools {
    pub(super) fn is_volunteers_own(&self, key: &PinKey) -> bool {
        self.shares_kubo
            && !matches!(
                self.store.snapshot().and_then(|view| view.get(Tree::Meta, &own_pin_key(key))),
                Ok(None)
            )
    }

    /// Records that a pin is the cluster's if Kubo does not have it yet. That must be stored before Kubo gets it.
    pub(super) async fn claim_unless_pinned(&self, key: &PinKey) -> Result<(), IpfsError> {
        if !self.is_volunteers_own(key) {
            return Ok(());
        }
        for depth in [PinDepth::RECURSIVE, PinDepth::DIRECT] {
            if self.ipfs.pin_status(key.cid(), depth).await?.satisfies(depth) {
                return Ok(());
            }
        }
        let (store, mut batch) = (self.store.clone(), Batch::new());
        batch.delete(Tree::Meta, own_pin_key(key));
        // If this fails, the pin only stays for good.
        _ = blocking(move || store.commit(batch, Durability::Flushed)).await;
        Ok(())
    }

    /// Aborts a pin that outgrows both the size that the share has planned with, and the follower's free space.
    pub(super) async fn pin_within_limit(
        &self,
        key: &PinKey,
        request: IpfsPinRequest,
        sink: ProgressSink,
        mut lease: Lease,
    ) -> Result<(), IpfsError> {
        let (row, depth) = (
            self.store.snapshot().and_then(|view| read::tracker_row(&*view, key)).ok().flatten(),
            request.depth,
        );
        let (size, was_refused) = row.map_or((0, false), |row| (row.size, says_no_room(&row.error)));
        // A missing root measures 1.
        let stated =
            || async move { measure(&*self.ipfs, key.cid(), depth).await.ok().filter(|size| *size > 1) };
        let planned = match size {
            _ if was_refused => lease.reserve(size).then_some(0).ok_or(IpfsError::OverFollowerLimit)?,
            0 => self.informers.budget.take_uploaded(stated().await.unwrap_or(0)),
            size => size,
        };
        let (lease, (abort, registration)) = (Arc::new(Mutex::new(lease)), AbortHandle::new_pair());
        let growing = lease.clone();
        let sink = Arc::new(move |progress: PinProgress| {
            if !growing.lock().grow_to(progress.bytes.unwrap_or(0).saturating_sub(planned)) {
                abort.abort();
            }
            sink(progress);
        });
        let fits = async {
            let mut delay = ROOT_CHECKS.first;
            loop {
                if let Some(stated) = stated().await {
                    return lease.lock().reserve(stated.saturating_sub(planned));
                }
                tokio::time::sleep(delay).await;
                delay = ROOT_CHECKS.longer(delay);
            }
        };
        tokio::select! {
            biased;
            pinned = Abortable::new(self.ipfs.pin(request, sink), registration) => pinned.unwrap_or(Err(IpfsError::OverFollowerLimit)),
            false = fits, if size == 0 => Err(IpfsError::OverFollowerLimit),
        }
    }
}
