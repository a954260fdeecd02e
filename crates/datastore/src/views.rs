//! Keeps track of the open snapshots.

use std::collections::BTreeMap;

/// The open snapshots of a store.
#[derive(Debug, Default)]
pub(crate) struct Views {
    /// The number of open snapshots at each commit number.
    open: BTreeMap<u64, usize>,
    /// Number of open long-lived snapshots (from `Datastore::long_snapshot`), which may be held for minutes.
    long: usize,
}

impl Views {
    /// Registers a newly opened snapshot of commit number `at`.
    pub(crate) fn add(&mut self, at: u64, is_long: bool) {
        *self.open.entry(at).or_default() += 1;
        self.long += usize::from(is_long);
    }

    /// Unregisters a dropped snapshot of commit number `at`.
    pub(crate) fn remove(&mut self, at: u64, is_long: bool) {
        self.long -= usize::from(is_long);
        if let Some(count) = self.open.get_mut(&at) {
            *count -= 1;
            if *count == 0 {
                self.open.remove(&at);
            }
        }
    }

    /// Returns the commit number of the oldest open snapshot.
    pub(crate) fn oldest(&self) -> Option<u64> {
        self.open.keys().next().copied()
    }

    /// Returns whether any long-lived snapshot (from `Datastore::long_snapshot`) is open.
    pub(crate) fn any_long(&self) -> bool {
        self.long > 0
    }
}
