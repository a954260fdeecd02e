//! Forgetting a peer (banning it with `peers rm --forget`), and readmitting it.

use super::Membership;
use cluster_core::{PeerId, ports::cluster_api::ApiError, tables::Retired};

impl Membership {
    /// Removes a peer for good, on all peers. Then its pins are reallocated.
    pub(super) async fn forget(&self, peer: PeerId) -> Result<(), ApiError> {
        match self.tables.retire(peer).await {
            // A follower can only stop listening to the peer. So can Raft beside an older release, but it has its list.
            Err(ApiError::FollowerMode) => {}
            Err(ApiError::Impossible { .. }) if self.members.is_some() => {}
            retired => retired?,
        }
        self.tables.set_forgotten(peer, true).await?;
        if self.roster.is_follower { Ok(()) } else { self.pinning.take_pins_from(peer).await }
    }

    /// Readmits a forgotten peer.
    pub(super) async fn readmit(&self, peer: PeerId) -> Result<(), ApiError> {
        self.tables.clear::<Retired>(peer).await?;
        self.tables.set_forgotten(peer, false).await
    }
}
