//! Removes a peer. If it is running, other peers first make the copies that pins would lack without it
//! (reference/copies.md#removing-a-peer).

use super::{
    Membership,
    pins_at_risk::{Leaving, Risk},
};
use cluster_core::{
    PeerId,
    facts::Fact,
    ports::{
        cluster_api::{ApiError, Removal},
        consensus::MembershipError,
        members::MemberChange,
    },
};
use std::time::Duration;
use tokio::time::Instant;

/// How long a removal waits without any copy becoming complete.
const PATIENCE: Duration = Duration::from_secs(30);

/// The pause between two counts of the pins at risk.
const COUNT_EVERY: Duration = Duration::from_millis(500);

impl Membership {
    pub(crate) async fn remove(
        &self,
        peer: PeerId,
        Removal { forget, force }: Removal,
    ) -> Result<(), ApiError> {
        let (members, is_self) = (self.members.as_ref(), peer == self.roster.local);
        match members {
            None if !forget => return Err(ApiError::CannotRemovePeers),
            None if is_self => return Err(ApiError::ForgetSelf),
            _ => {}
        }
        let _guard = self.pinning.removals.begin(peer);
        let voters = self.roster.voters();
        // A follower only stops listening to the peer, and Raft refuses to remove its last voter.
        let is_checked = !force && !self.roster.is_follower && voters != [peer];
        let leaving = if is_checked { self.if_running(peer).await } else { None };
        if let Some(leaving) = leaving {
            self.copy_from(leaving).await?;
        }
        if let Some(members) = members {
            // Demote the peer to a non-voter first, so that if this fails, it has lost none of its pins yet.
            match members.change(MemberChange::Demote(peer)).await {
                Ok(()) | Err(MembershipError::NotMember { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        }
        if let Some(leaving) = leaving
            && let Err(error) = self.take_pins_from(leaving).await
        {
            if let Some(members) = members.filter(|_| voters.contains(&peer)) {
                members.change(MemberChange::Promote(peer)).await?;
            }
            return Err(error);
        }
        if let Some(members) = members {
            if leaving.is_some() || self.repinning {
                self.pinning.take_pins_from(peer).await?;
            }
            // It may join again one day.
            self.facts.clear(Fact::Drains(peer)).await?;
            members.change(MemberChange::Remove(peer)).await?;
        }
        // A peer that removes itself is about to stop, and need not forget itself.
        if forget && !is_self { self.forget(peer).await } else { Ok(()) }
    }

    async fn if_running(&self, peer: PeerId) -> Option<Leaving> {
        if !self.roster.is_admitted(&peer) {
            return None;
        }
        let daemon = self.roster.calls(peer).id().await.ok()?.ipfs.map_or(peer, |ipfs| ipfs.id);
        Some(Leaving { peer, daemon })
    }

    /// Takes the leaving peer out of all allocations, and only then counts again, as the release rule does. So two peers that
    /// are removed at the same time cannot vouch for each other, and pins that have arrived meanwhile are found.
    async fn take_pins_from(&self, leaving: Leaving) -> Result<(), ApiError> {
        self.pinning.take_pins_from(leaving.peer).await?;
        self.copy_from(leaving).await
    }

    /// Returns once no pin needs a copy of the leaving peer.
    ///
    /// # Errors
    /// [`ApiError::PinsAtRisk`] if some copies cannot be made, or take long. Those that were begun go on.
    async fn copy_from(&self, leaving: Leaving) -> Result<(), ApiError> {
        let (mut fewest, mut since) = (u64::MAX, Instant::now());
        loop {
            let Risk { at_risk, copying } = Box::pin(self.pins_at_risk.count_and_copy(leaving)).await?;
            if at_risk == 0 {
                return Ok(());
            }
            if at_risk < fewest {
                tracing::info!(target: "cluster", peer = %leaving.peer, at_risk, copying, "copying pins before a peer is removed");
                (fewest, since) = (at_risk, Instant::now());
            }
            if copying < at_risk || since.elapsed() >= PATIENCE {
                return Err(ApiError::PinsAtRisk { at_risk, copying });
            }
            tokio::time::sleep(COUNT_EVERY).await;
        }
    }
}
