//! Limits the requests a second of each tenant, with a token bucket that holds those of one second.

use cluster_core::{claims::Owner, rate_limit::TokenBucket};
use parking_lot::Mutex;
use std::collections::HashMap;
use tokio::time::Instant;

#[derive(Default)]
pub(crate) struct RequestLimits(Mutex<HashMap<Owner, TokenBucket<std::time::Instant>>>);

impl RequestLimits {
    /// Returns whether one more request may be made now, and uses that up if it `counts`.
    pub(super) fn take(&self, tenant: &Owner, limit: u64, counts: bool) -> bool {
        let mut buckets = self.0.lock();
        let limit = limit as f64;
        let bucket = buckets.entry(tenant.clone()).or_insert(TokenBucket::holding(limit));
        bucket.refill(Instant::now().into_std(), limit, limit);
        if counts { bucket.take() } else { bucket.has_token() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[tokio::test(start_paused = true)]
    async fn a_pause_saves_up_one_second_and_each_tenant_has_its_own() {
        let limits = RequestLimits::default();
        let [ann, bob] = ["ann", "bob"].map(|name| name.parse().unwrap());
        let allowed = |tenant| (0..100).filter(|_| limits.take(tenant, 10, true)).count();
        assert_eq!((allowed(&ann), allowed(&ann), allowed(&bob)), (10, 0, 10));
        for (pause, expected) in [(350, 3), (60_000, 10)] {
            tokio::time::advance(Duration::from_millis(pause)).await;
            assert_eq!(allowed(&ann), expected);
        }
    }
}
