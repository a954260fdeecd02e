//! Forgetting a peer (banning it with `peers rm --forget`), and readmitting it.

use super::Membership;
use crate::pinning::Loss;
use cluster_core::{PeerId, ports::cluster_api::ApiError};
use std::sync::Arc;

impl Membership {
    /// Removes a peer for good. The removal is made durable first. Then the peer is no longer trusted, its connections
    /// are closed and refused, its addresses and metrics are dropped, and its pins are reallocated.
    pub(super) async fn forget(&self, peer: PeerId) -> Result<(), ApiError> {
        self.set_forgotten(peer, true).await?;
        self.network.forget(peer);
        self.metrics.forget(&peer);
        tracing::info!(
            target: "cluster", %peer,
            "permanently removed a peer; it is no longer trusted and cannot connect"
        );
        if self.roster.is_follower {
            return Ok(());
        }
        self.pinning.reallocate(Loss::Forgotten(peer), |_| true).await
    }

    /// Reallocates any pins still allocated to forgotten peers, in case a shutdown or crash interrupted
    /// [`Membership::forget`]. Waits for the other peers' metrics first, because allocation needs them.
    pub async fn reallocate_from_forgotten(self: Arc<Self>) {
        tokio::time::sleep(2 * self.ping_interval).await;
        for lost in self.trust.forgotten() {
            if let Err(error) = self.pinning.reallocate(Loss::Forgotten(lost), |_| true).await {
                tracing::warn!(target: "cluster", peer = %lost, %error, "cannot reallocate the pins of a permanently removed peer; the local peer will try again at its next start");
            }
        }
    }

    /// Readmits a forgotten peer.
    pub(super) async fn readmit(&self, peer: PeerId) -> Result<(), ApiError> {
        if self.trust.is_forgotten(&peer) {
            self.set_forgotten(peer, false).await?;
            tracing::info!(
                target: "cluster", %peer,
                "a peer that was removed with `peers rm --forget` was added again, and may connect"
            );
        }
        self.network.allow(peer);
        Ok(())
    }

    async fn set_forgotten(&self, peer: PeerId, forgotten: bool) -> Result<(), ApiError> {
        let trust = self.trust.clone();
        let saved = tokio::task::spawn_blocking(move || trust.set_forgotten(peer, forgotten)).await;
        saved
            .map_err(|_| ApiError::Stopping)?
            .map_err(|error| ApiError::Forgotten { cause: error.to_string() })
    }
}
