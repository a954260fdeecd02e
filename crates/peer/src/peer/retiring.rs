//! Removes a peer. If it is running, other peers first make the copies that pins would lack without it
//! (reference/copies.md#removing-a-peer).

use super::{
    Peer,
    pins_at_risk::{Leaving, Risk},
    reallocating::Loss,
};
use cluster_core::{
    PeerId,
    ports::{
        cluster_api::{ApiError, Removal},
        consensus::{MembershipError, RaftRole},
        members::MemberChange,
    },
};
use parking_lot::Mutex;
use std::time::{Duration, Instant};

/// How long a removal waits without any copy becoming complete.
const PATIENCE: Duration = Duration::from_secs(30);

/// The pause between two counts of the pins at risk.
const COUNT_EVERY: Duration = Duration::from_millis(500);

/// The peers that this peer is removing. They get no new pins from it, and their copies do not count.
#[derive(Default)]
pub(super) struct Removals(Mutex<Vec<PeerId>>);

/// Keeps a peer in [`Removals`] until it is dropped.
struct Underway<'a>(&'a Removals, PeerId);

impl Removals {
    pub(super) fn peers(&self) -> Vec<PeerId> {
        self.0.lock().clone()
    }

    fn begin(&self, peer: PeerId) -> Underway<'_> {
        self.0.lock().push(peer);
        Underway(self, peer)
    }
}

impl Drop for Underway<'_> {
    fn drop(&mut self) {
        let mut peers = self.0.0.lock();
        if let Some(place) = peers.iter().position(|peer| *peer == self.1) {
            peers.swap_remove(place);
        }
    }
}

impl Peer {
    pub(super) async fn remove(
        &self,
        peer: PeerId,
        Removal { forget, force }: Removal,
    ) -> Result<(), ApiError> {
        let (members, is_self) = (self.parts().members.as_ref(), peer == self.config().id);
        match members {
            None if !forget => return Err(ApiError::CannotRemovePeers),
            None if is_self => return Err(ApiError::ForgetSelf),
            _ => {}
        }
        let _underway = self.0.removals.begin(peer);
        let voters = self.voters();
        // A follower only stops listening to the peer, and Raft refuses to remove its last voter.
        let is_checked = !force && !self.config().follower && voters != [peer];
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
            if leaving.is_some() || self.config().repinning {
                self.reallocate(Loss::Forgotten(peer), |_| true).await?;
            }
            members.change(MemberChange::Remove(peer)).await?;
        }
        // A peer that removes itself is about to stop, and need not forget itself.
        if forget && !is_self { self.forget(peer).await } else { Ok(()) }
    }

    fn voters(&self) -> Vec<PeerId> {
        let members = self.parts().consensus.raft_health().into_iter().flat_map(|health| health.members);
        members.filter(|member| member.role == RaftRole::Voter).map(|member| member.peer).collect()
    }

    async fn if_running(&self, peer: PeerId) -> Option<Leaving> {
        if !self.is_admitted(&peer) {
            return None;
        }
        let daemon = self.calls(peer).id().await.ok()?.ipfs.map_or(peer, |ipfs| ipfs.id);
        Some(Leaving { peer, daemon })
    }

    /// Takes the leaving peer out of all allocations, and only then counts again, as the release rule does. So two peers that
    /// are removed at the same time cannot vouch for each other, and pins that have arrived meanwhile are found.
    async fn take_pins_from(&self, leaving: Leaving) -> Result<(), ApiError> {
        self.reallocate(Loss::Forgotten(leaving.peer), |_| true).await?;
        self.copy_from(leaving).await
    }

    /// Returns once no pin needs a copy of the leaving peer.
    ///
    /// # Errors
    /// [`ApiError::PinsAtRisk`] if some copies cannot be made, or take long. Those that were begun go on.
    async fn copy_from(&self, leaving: Leaving) -> Result<(), ApiError> {
        let (mut fewest, mut since) = (u64::MAX, Instant::now());
        loop {
            let Risk { at_risk, copying } = Box::pin(self.widen_pins_at_risk(leaving)).await?;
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
