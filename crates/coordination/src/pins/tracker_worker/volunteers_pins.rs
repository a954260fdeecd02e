//! Keeps a follower from removing the pins that its volunteer has made, before or after it
//! (reference/followers.md#a-volunteers-machine).

use super::requests::Tools;
use cluster_core::{
    PinKey,
    pinset::sharing::PinClaim,
    ports::{
        datastore::Durability,
        ipfs_connector::{IpfsError, PinAuthor},
    },
};
use cluster_runtime::blocking;

impl Tools {
    /// An unreadable store leaves the pin to the volunteer.
    fn claim_on(&self, key: &PinKey) -> PinClaim {
        if !self.shares_kubo {
            return PinClaim::Clusters;
        }
        self.store.snapshot().and_then(|view| PinClaim::read(&*view, key)).unwrap_or(PinClaim::Volunteers)
    }

    async fn store_claim(&self, key: &PinKey, claim: PinClaim, durability: Durability) {
        let store = self.store.clone();
        let batch = claim.to_batch(key);
        // If this fails, the claim stays as it was.
        _ = blocking(move || store.commit(batch, durability)).await;
    }

    pub(super) async fn is_volunteers_own(&self, key: &PinKey) -> Result<bool, IpfsError> {
        Ok(match self.claim_on(key) {
            PinClaim::Clusters => false,
            PinClaim::Volunteers => true,
            PinClaim::ClustersWhileNamed => self.ipfs.pin_author(key.cid()).await? == PinAuthor::Unknown,
        })
    }

    /// Records that a pin is the cluster's unless Kubo has it from somebody else. That must be stored before Kubo gets it.
    pub(super) async fn claim_unless_pinned(&self, key: &PinKey) -> Result<(), IpfsError> {
        if self.claim_on(key) == PinClaim::Volunteers
            && self.ipfs.pin_author(key.cid()).await? != PinAuthor::Unknown
        {
            self.store_claim(key, PinClaim::Clusters, Durability::Flushed).await;
        }
        Ok(())
    }

    /// Call this after a pin. If Kubo shows its name, another name will mean that the volunteer has pinned it too.
    pub(super) async fn watch_name(&self, key: &PinKey) {
        if self.shares_kubo
            && self.claim_on(key) == PinClaim::Clusters
            && matches!(self.ipfs.pin_author(key.cid()).await, Ok(PinAuthor::ThisPeer))
        {
            self.store_claim(key, PinClaim::ClustersWhileNamed, Durability::Lazy).await;
        }
    }
}
