//! Keeps a peer that is behind from placing content by what it knew before (reference/policies.md#requests).

use super::{MOMENT, SyncStatus};
use cluster_core::{PinOptions, policy::NO_POLICY, ports::cluster_api::ApiError};
use std::time::Duration;
use tokio::time::sleep;

/// How long a request waits before it is refused.
const REQUEST_WAITS: Duration = Duration::from_secs(10);

impl SyncStatus {
    /// Returns whether [`SyncStatus::until_policies_are_known`] has nothing to wait for.
    pub(crate) fn knows_policies(&self) -> bool {
        let has_just_started = || self.state.started.elapsed() < MOMENT;
        *self.state.in_touch.borrow() && (self.roster.policies().by_name.is_empty() || !has_just_started())
    }

    /// Call this before a request with these `options` pins or stores content. While this peer was away, that content may have
    /// got a policy, which the request would override.
    ///
    /// # Errors
    /// If this peer stays behind, and a policy other than that of the request rules out some peers.
    pub(crate) async fn until_policies_are_known(&self, options: &PinOptions) -> Result<(), ApiError> {
        if self.knows_policies() || self.roster.is_follower {
            return Ok(());
        }
        Box::pin(self.wait_for_policies(options)).await
    }

    /// Like [`SyncStatus::until_policies_are_known`], for a request that writes back a policy as this peer knows it.
    pub(crate) async fn until_policies_can_be_replaced(&self) -> Result<(), ApiError> {
        let mut options = PinOptions::default();
        options.set_policy(NO_POLICY);
        self.until_policies_are_known(&options).await
    }

    async fn wait_for_policies(&self, options: &PinOptions) -> Result<(), ApiError> {
        // The first policy may have been made meanwhile, so this wait is for every cluster.
        self.until_in_touch(MOMENT.saturating_sub(self.state.started.elapsed())).await;
        let policies = self.roster.policies();
        let own = options.policy_entry().or(policies.default.as_deref()).unwrap_or_default();
        if policies.any_restricts_beside(own) && !self.until_in_touch(REQUEST_WAITS).await {
            return Err(ApiError::Behind);
        }
        // Otherwise a policy would rule out the peers whose metrics are on their way.
        while !self.knows_policies() && self.state.started.elapsed() < MOMENT && !self.has_all_offers().await
        {
            sleep(Duration::from_millis(50)).await;
        }
        Ok(())
    }

    async fn has_all_offers(&self) -> bool {
        let eligible = self.roster.eligible(&[]);
        self.writers().await.keys().all(|writer| eligible.contains(writer))
    }
}
