//! Forgetting a peer (banning it with `peers rm --forget`), and readmitting it.

use super::Membership;
use cluster_core::{PeerId, facts::Fact, ports::cluster_api::ApiError};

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
        // With Raft, the list of members tells the other peers.
        if self.members.is_none() {
            self.facts.set(Fact::Retired(peer), true).await?;
            self.facts.clear(Fact::Drains(peer)).await?;
        }
        self.pinning.take_pins_from(peer).await
    }

    /// Readmits a forgotten peer.
    pub(super) async fn readmit(&self, peer: PeerId) -> Result<(), ApiError> {
        if self.trust.is_forgotten(&peer) {
            self.set_forgotten(peer, false).await?;
            self.facts.clear(Fact::Retired(peer)).await?;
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
        let saved = cluster_runtime::blocking(move || trust.set_forgotten(peer, forgotten)).await;
        saved
            .map_err(|_| ApiError::Stopping)?
            .map_err(|error| ApiError::Forgotten { cause: error.to_string() })
    }
}
