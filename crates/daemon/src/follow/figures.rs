//! Counters for a follower's sync progress.

use cluster_consensus::crdt::WalkProgress;
use cluster_core::{TrackerStatus, ports::status_api::Totals};
use std::fmt;

/// A follower's sync progress: counts of the CRDT blocks it has merged or is missing, and of its pins by status.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SyncFigures {
    /// Number of history blocks already applied to the pinset.
    pub merged: u64,
    /// Known blocks that this peer still lacks. They may link to further blocks that are not known yet.
    pub missing: u64,
    /// Pins in the pinset.
    pub pins: u64,
    /// Pins that the IPFS daemon holds.
    pub pinned: u64,
    /// Pins that are queued or being pinned.
    pub pinning: u64,
    /// Pins and unpins that failed and will be retried.
    pub errors: u64,
    /// While the pinset arrives as a whole: how many of its rows are here, and how many there are.
    pub reconciling: Option<(u64, u64)>,
}

impl SyncFigures {
    /// Adds this peer's per-status pin counts to the figures.
    pub fn with_statuses(self, statuses: impl IntoIterator<Item = (TrackerStatus, u64)>) -> Self {
        statuses.into_iter().fold(self, |mut figures, (status, total)| {
            match status {
                TrackerStatus::Pinned => figures.pinned += total,
                TrackerStatus::Pinning | TrackerStatus::PinQueued | TrackerStatus::UnexpectedlyUnpinned => {
                    figures.pinning += total
                }
                TrackerStatus::PinError | TrackerStatus::UnpinError | TrackerStatus::ClusterError => {
                    figures.errors += total;
                }
                TrackerStatus::Undefined
                | TrackerStatus::Unpinned
                | TrackerStatus::Unpinning
                | TrackerStatus::UnpinQueued
                | TrackerStatus::Remote
                | TrackerStatus::Sharded => {}
            }
            figures
        })
    }

    /// Returns whether the follower has learned of at least one CRDT block, whether or not it has fetched it.
    pub(super) fn is_anything_known(&self) -> bool {
        self.merged + self.missing > 0 || self.reconciling.is_some()
    }

    /// Returns whether the sync is complete: every known block is merged, and every pin has succeeded or failed.
    pub(super) fn is_settled(&self) -> bool {
        self.merged > 0 && self.missing == 0 && self.pinning == 0 && self.reconciling.is_none()
    }

    /// Returns the number of pins that are pinned or have failed.
    pub(super) fn settled_pins(&self) -> u64 {
        self.pins.saturating_sub(self.pinning)
    }
}

impl From<&(WalkProgress, Totals)> for SyncFigures {
    fn from((walks, totals): &(WalkProgress, Totals)) -> Self {
        let pins = totals.kinds.iter().map(|(_, total)| total).sum();
        let reconciling = walks.reconciling.map(|progress| (progress.done, progress.total));
        let figures =
            Self { merged: walks.merged, missing: walks.missing, pins, reconciling, ..Self::default() };
        figures.with_statuses(totals.statuses.iter().copied())
    }
}

impl fmt::Display for SyncFigures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { merged, missing, pins, pinned, pinning, errors, reconciling } = self;
        let known = merged + missing;
        write!(f, "{pins} pins: {pinned} pinned, {pinning} pinning, {errors} errors")?;
        match reconciling {
            Some((done, total)) => write!(f, " | receiving the pinset: {done} of {total} rows"),
            None => write!(f, " | {known} blocks: {merged} merged, {missing} missing"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_pin_that_waits_or_failed_is_counted() {
        let statuses = TrackerStatus::ALL.into_iter().map(|status| (status, u64::from(status.bit())));
        let figures = SyncFigures { merged: 7, missing: 2, pins: 9, ..SyncFigures::default() };
        let pinning = TrackerStatus::Pinning.bit()
            + TrackerStatus::PinQueued.bit()
            + TrackerStatus::UnexpectedlyUnpinned.bit();
        let errors = TrackerStatus::PinError.bit()
            + TrackerStatus::UnpinError.bit()
            + TrackerStatus::ClusterError.bit();
        let pinned = TrackerStatus::Pinned.bit();
        assert_eq!(
            figures.with_statuses(statuses).to_string(),
            format!(
                "9 pins: {pinned} pinned, {pinning} pinning, {errors} errors | 9 blocks: 7 merged, 2 missing"
            )
        );
    }
}
