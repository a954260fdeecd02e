//! Keeps the pins of a follower within its storage limit.

use super::requests::Tools;
use crate::{followers::StoredShare, pins::size_collector::measure, roster::storage_budget::Lease};
use cluster_core::{
    Backoff, PinDepth, PinKey,
    pinset::read,
    ports::{
        content::SMALL_PIN,
        ipfs_connector::{IpfsError, IpfsPinRequest, PinProgress, ProgressSink, says_no_room},
    },
};
use futures_util::future::{AbortHandle, Abortable};
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};

/// How often a pin of unknown size looks for its root, which states one.
const ROOT_CHECKS: Backoff = Backoff { first: Duration::from_millis(10), max: Duration::from_secs(1) };

/// How often Kubo is asked how much it has grown, while it pins content of which it has a part.
const GROWTH_POLL: Duration = Duration::from_millis(100);

/// Leases the bytes of one pin that are not counted yet.
struct Meter {
    lease: Lease,
    /// How many of the pin's bytes are counted already.
    counted: u64,
    /// How many of the bytes that it adds to the daemon are. `None` if all its bytes are taken to be new.
    counted_new: Option<u64>,
    /// The pin's size, as far as it is known. A daemon reports the blocks that it had too.
    size: u64,
    /// What this peer has fetched for it, and how much Kubo has grown meanwhile.
    fetched: u64,
    grown: u64,
}

impl Meter {
    /// Returns whether the pin is still within the limit.
    fn charge(&mut self) -> bool {
        let new =
            self.counted_new.map_or(u64::MAX, |counted| self.fetched.max(self.grown).saturating_sub(counted));
        self.lease.grow_to(self.size.saturating_sub(self.counted).min(new))
    }

    fn on_progress(&mut self, progress: &PinProgress) -> bool {
        self.size = self.size.max(progress.bytes.unwrap_or(0));
        self.fetched += progress.fetched.as_ref().map_or(0, |block| block.size);
        // Small pins do not report what they fetch.
        self.fetched = self.fetched.max(progress.total.filter(|total| *total <= SMALL_PIN).unwrap_or(0));
        self.charge()
    }
}

impl Tools {
    /// Aborts a pin that outgrows both the bytes that the share has planned with, and the follower's free space.
    pub(super) async fn pin_within_limit(
        &self,
        key: &PinKey,
        request: IpfsPinRequest,
        sink: ProgressSink,
        mut lease: Lease,
    ) -> Result<(), IpfsError> {
        let row = self.store.snapshot().and_then(|view| read::tracker_row(&*view, key)).ok().flatten();
        let depth = request.depth;
        let (size, was_refused) = row.map_or((0, false), |row| (row.size, says_no_room(&row.error)));
        // A missing root measures 1.
        let stated =
            || async move { measure(&*self.ipfs, key.cid(), depth).await.ok().filter(|size| *size > 1) };
        let share = self
            .store
            .snapshot()
            .and_then(|view| StoredShare::read(&*view))
            .ok()
            .flatten()
            .unwrap_or_default();
        // Of a pin whose size is not known, at most `shared` bytes are stored already.
        let mut counted = size;
        let mut counted_new = None;
        let mut shared = 0;
        if was_refused {
            counted = lease.reserve(size).then_some(0).ok_or(IpfsError::OverFollowerLimit)?;
        } else if let Some(planned) = share.planned.get(key) {
            counted = *planned;
            counted_new = Some(*planned);
        } else if size == 0 {
            let whole = stated().await.unwrap_or(0);
            counted = self.informers.budget.take_uploaded(whole);
            // An upload may have left out what was here.
            let is_version = request.update_from.is_some() || (1..whole).contains(&counted);
            let may_share = share.bytes > SMALL_PIN && depth != PinDepth::DIRECT;
            if may_share && (is_version || self.ipfs.new_bytes(key.cid()).await.is_some()) {
                counted_new = Some(0);
                shared = share.bytes;
            }
        }
        // Kubo does not say which blocks it has fetched.
        let repo_before =
            match counted_new.filter(|_| self.ipfs.kept_blocks().is_none_or(|kept| kept.roots().is_none())) {
                Some(_) => Some(self.ipfs.repo_stat().await?.repo_size),
                None => None,
            };
        let meter = Meter {
            lease,
            counted,
            counted_new,
            size: counted_new.map_or(0, |_| size),
            fetched: 0,
            grown: 0,
        };
        let meter = Arc::new(Mutex::new(meter));
        let (abort, registration) = AbortHandle::new_pair();
        let growing = meter.clone();
        let sink = Arc::new(move |progress: PinProgress| {
            if !growing.lock().on_progress(&progress) {
                abort.abort();
            }
            sink(progress);
        });
        let fits = async {
            let mut delay = ROOT_CHECKS.first;
            loop {
                if let Some(stated) = stated().await {
                    let mut meter = meter.lock();
                    meter.size = meter.size.max(counted_new.map_or(0, |_| stated));
                    return meter.lease.reserve(stated.saturating_sub(counted).saturating_sub(shared));
                }
                tokio::time::sleep(delay).await;
                delay = ROOT_CHECKS.longer(delay);
            }
        };
        let charge_growth = async || {
            let Some(before) = repo_before else { return true };
            let grown = self.ipfs.repo_stat().await.map_or(0, |repo| repo.repo_size.saturating_sub(before));
            let mut meter = meter.lock();
            meter.grown = meter.grown.max(grown);
            meter.charge()
        };
        let outgrows = async {
            while charge_growth().await {
                tokio::time::sleep(GROWTH_POLL).await;
            }
        };
        let pinned = tokio::select! {
            biased;
            pinned = Abortable::new(self.ipfs.pin(request, sink), registration) => pinned.unwrap_or(Err(IpfsError::OverFollowerLimit)),
            false = fits, if size == 0 => Err(IpfsError::OverFollowerLimit),
            () = outgrows, if repo_before.is_some() => Err(IpfsError::OverFollowerLimit),
        };
        charge_growth().await;
        pinned
    }
}
