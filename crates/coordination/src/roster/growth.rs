//! Remembers how the repository of this peer has grown lately (reference/policies.md#bytes).

use cluster_core::UnixMillis;
use cluster_runtime::steady_now;
use parking_lot::Mutex;
use std::{collections::VecDeque, sync::Arc, time::Duration};

/// A week has the weekend too.
const WINDOW: Duration = Duration::from_hours(7 * 24);
const SAMPLE_EVERY: Duration = Duration::from_hours(1);

/// Sizes of the repository, the oldest first. Clones share them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Growth(Arc<Mutex<VecDeque<(UnixMillis, u64)>>>);

impl Growth {
    pub(super) fn note(&self, size: u64) {
        let now = steady_now();
        let mut samples = self.0.lock();
        samples.retain(|(at, _)| now.since(*at) <= WINDOW);
        if samples.back().is_none_or(|(at, _)| now.since(*at) >= SAMPLE_EVERY) {
            samples.push_back((now, size));
        }
    }

    /// Returns the oldest size that is remembered, and how long ago that was.
    pub(crate) fn earliest(&self) -> Option<(u64, Duration)> {
        self.0.lock().front().map(|(at, size)| (*size, steady_now().since(*at)))
    }
}
