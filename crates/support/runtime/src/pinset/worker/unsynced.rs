//! Tracks commits that are written but not yet synced to disk.

use cluster_core::pinset::writer::LAZY_LIMIT;
use tokio::time::Instant;

/// Tracks commits that have been written but not yet synced to disk.
pub(super) struct Unsynced {
    /// The deadline for syncing. A later commit may sync the store sooner.
    pub(super) due: Instant,
    /// The number of the last batch. It is published only after the sync, because if the batch were lost, another batch
    /// would reuse the number.
    pub(super) batch: u64,
}

impl Unsynced {
    pub(super) fn new() -> Self {
        Self { due: Instant::now() + LAZY_LIMIT, batch: 0 }
    }
}
