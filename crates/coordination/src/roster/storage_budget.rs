//! Holds a follower to its storage limit where its share has not planned for the bytes: in uploads, and in pins that are
//! allocated to it or larger than they said.

use cluster_core::ports::ipfs_connector::RepoStat;
use parking_lot::Mutex;
use std::sync::Arc;

/// `None` on a peer without such a limit.
#[derive(Debug, Clone, Default)]
pub(crate) struct StorageBudget(Arc<Mutex<Option<Budget>>>);

#[derive(Debug, Default)]
struct Budget {
    free: u64,
    /// Whether the share has had to leave pins out.
    is_full: bool,
    /// The bytes of the running leases.
    leased: u64,
    /// The bytes of the leases that have ended since [`StorageBudget::take_spent`].
    spent: u64,
    /// The bytes of uploads whose pins have not come yet.
    uploaded: u64,
}

impl Budget {
    fn left(&self) -> Option<u64> {
        self.free.checked_sub(self.leased.saturating_add(self.spent))
    }
}

impl StorageBudget {
    pub(crate) fn set(&self, free: u64, is_full: bool) {
        let mut budget = self.0.lock();
        let budget = budget.get_or_insert_default();
        budget.free = free;
        budget.is_full = is_full;
    }

    /// Returns what ended leases have stored since the last call.
    pub(crate) fn take_spent(&self) -> u64 {
        self.0.lock().as_mut().map_or(0, |budget| {
            budget.free = budget.free.saturating_sub(budget.spent);
            std::mem::take(&mut budget.spent)
        })
    }

    pub(crate) fn has_spent(&self) -> bool {
        self.0.lock().as_ref().is_some_and(|budget| budget.spent > 0)
    }

    pub(crate) fn on_uploaded(&self, bytes: u64) {
        self.0.lock().iter_mut().for_each(|budget| budget.uploaded += bytes);
    }

    /// Returns how many of a pin's `bytes` were counted already when they were uploaded.
    pub(crate) fn take_uploaded(&self, bytes: u64) -> u64 {
        self.0.lock().as_mut().map_or(0, |budget| {
            let taken = bytes.min(budget.uploaded);
            budget.uploaded -= taken;
            taken
        })
    }

    /// Returns the bytes that other peers may allocate and upload.
    pub(crate) fn offered(&self) -> Option<u64> {
        self.0.lock().as_ref().map(|budget| budget.left().filter(|_| !budget.is_full).unwrap_or(0))
    }

    /// Lowers the capacity in `repo` to what is offered.
    pub(crate) fn cap(&self, repo: RepoStat) -> RepoStat {
        let offered = repo.repo_size.saturating_add(self.offered().unwrap_or(u64::MAX));
        RepoStat { storage_max: repo.storage_max.min(offered), ..repo }
    }

    /// Begins a transfer. Returns `None` if there is no limit.
    pub(crate) fn lease(&self) -> Option<Lease> {
        self.0.lock().is_some().then(|| Lease { budget: self.clone(), bytes: 0 })
    }
}

/// The unplanned bytes of one transfer.
pub(crate) struct Lease {
    budget: StorageBudget,
    bytes: u64,
}

impl Lease {
    /// Like [`Lease::grow_to`], for bytes that are not stored yet. If they do not fit, nothing is counted.
    pub(crate) fn reserve(&mut self, bytes: u64) -> bool {
        let left = self.budget.0.lock().as_ref().and_then(Budget::left).unwrap_or(0);
        bytes.saturating_sub(self.bytes) <= left && self.grow_to(bytes)
    }

    /// Returns whether so many bytes are within the limit.
    pub(crate) fn grow_to(&mut self, bytes: u64) -> bool {
        let more = bytes.saturating_sub(self.bytes);
        self.bytes += more;
        self.budget.0.lock().as_mut().is_none_or(|budget| {
            budget.leased += more;
            more == 0 || budget.left().is_some()
        })
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        if let Some(budget) = &mut *self.budget.0.lock() {
            budget.leased -= self.bytes;
            budget.spent += self.bytes;
        }
    }
}
