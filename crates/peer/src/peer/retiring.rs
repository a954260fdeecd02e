//! Removes a peer. If it is running, other peers first make the copies that pins would lack without it
//! (reference/copies.md#removing-a-peer).

use super::{Peer, allocated::PinCall, reallocating::Loss};
use cluster_core::{
    PeerId, Pin, PinKey, PinKindFilter, TrackerStatus,
    ports::{
        ClusterApi, PeerSet,
        cluster_api::{ApiError, Removal},
        consensus::{MembershipError, Operation, OperationKind, Precondition, RaftRole, SubmitError},
        members::MemberChange,
    },
    tracker::{Confirmations, Questions},
};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::time::{Duration, Instant};

/// How long a removal waits without any copy becoming complete.
const PATIENCE: Duration = Duration::from_secs(30);

/// The pause between two counts of the pins at risk.
const COUNT_EVERY: Duration = Duration::from_millis(500);

/// Number of pins whose allocations are changed at the same time, so that they share a write to the disk.
const WIDENED_AT_ONCE: usize = 64;

/// The peer that is to be removed.
#[derive(Clone, Copy)]
struct Leaving {
    peer: PeerId,
    /// ID of its IPFS daemon.
    daemon: PeerId,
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
        // A follower only stops listening to the peer, and Raft refuses to remove its last voter.
        let takes_copies_away = !self.config().follower && !self.is_last_voter(&peer);
        let is_dispensable = takes_copies_away && !force && self.copy_from(peer).await?;
        if let Some(members) = members {
            // Demote the peer to a non-voter first, so that if this fails, it has lost none of its pins yet.
            match members.change(MemberChange::Demote(peer)).await {
                Ok(()) | Err(MembershipError::NotMember { .. }) => {}
                Err(error) => return Err(error.into()),
            }
            if is_dispensable || self.config().repinning {
                self.reallocate(Loss::Forgotten(peer), |_| true).await?;
            }
            members.change(MemberChange::Remove(peer)).await?;
        }
        // A peer that removes itself is about to stop, and need not forget itself.
        if forget && !is_self { self.forget(peer).await } else { Ok(()) }
    }

    fn is_last_voter(&self, peer: &PeerId) -> bool {
        self.parts().consensus.raft_health().is_some_and(|health| {
            health.members.iter().all(|member| member.peer == *peer || member.role != RaftRole::Voter)
        })
    }

    /// Returns once no pin needs a copy that `peer` has, or at once if `peer` is not running. Returns whether it is
    /// running.
    ///
    /// # Errors
    /// [`ApiError::PinsAtRisk`] if some copies cannot be made, or take long. Those that were begun go on.
    async fn copy_from(&self, peer: PeerId) -> Result<bool, ApiError> {
        let Some(leaving) = self.if_running(peer).await else { return Ok(false) };
        let (mut fewest, mut since) = (None, Instant::now());
        loop {
            let (at_risk, copying) = self.widen_pins_at_risk(leaving).await?;
            if at_risk == 0 {
                return Ok(true);
            }
            if fewest.is_none_or(|fewest| at_risk < fewest) {
                tracing::info!(target: "cluster", %peer, at_risk, copying, "copying pins before a peer is removed");
                (fewest, since) = (Some(at_risk), Instant::now());
            }
            if copying < at_risk || since.elapsed() >= PATIENCE {
                return Err(ApiError::PinsAtRisk { at_risk, copying });
            }
            tokio::time::sleep(COUNT_EVERY).await;
        }
    }

    async fn if_running(&self, peer: PeerId) -> Option<Leaving> {
        if !self.is_admitted(&peer) {
            return None;
        }
        let daemon = self.calls(peer).id().await.ok()?.ipfs.map_or(peer, |ipfs| ipfs.id);
        Some(Leaving { peer, daemon })
    }

    /// Allocates each pin at risk to enough other peers. Returns the number of these pins, and for how many of them that
    /// was possible.
    async fn widen_pins_at_risk(&self, leaving: Leaving) -> Result<(u64, u64), ApiError> {
        let (mut at_risk, mut copying) = (0, 0);
        let mut pages = ClusterApi::allocations(self, PinKindFilter::ALL);
        while let Some(page) = pages.try_next().await? {
            let pins = self.unconfirmed(self.held_by(leaving.peer, page).await, leaving).await;
            let mut widened = stream::iter(pins)
                .map(|pin| self.widen(pin.key(), leaving.peer))
                .buffer_unordered(WIDENED_AT_ONCE);
            while let Some(has_enough_peers) = widened.try_next().await? {
                at_risk += 1;
                copying += u64::from(has_enough_peers);
            }
        }
        Ok((at_risk, copying))
    }

    /// Returns those of `pins` of which `peer` may have a copy. A pin that it has failed to get does not count: content
    /// that nobody has must not hold up every removal.
    async fn held_by(&self, peer: PeerId, mut pins: Vec<Pin>) -> Vec<Pin> {
        if !self.is_of_this_suite(&peer) {
            // It has no surplus copies, and is asked pin by pin.
            pins.retain(|pin| !pin.is_remote_for(&peer));
        }
        let statuses = self.call_peer(peer, pins.iter().map(Pin::key).collect(), PinCall::ListedStatus).await;
        let held = pins.into_iter().zip(statuses).filter(|(pin, status)| match status {
            Ok(local) if matches!(local.on_peer.status, TrackerStatus::PinError | TrackerStatus::Sharded) => {
                false
            }
            Ok(local)
                if local.on_peer.status == TrackerStatus::Pinned || !local.on_peer.surplus.is_empty() =>
            {
                true
            }
            _ => !pin.is_remote_for(&peer),
        });
        held.map(|(pin, _)| pin).collect()
    }

    /// Returns those of `pins` of which the other peers confirm too few copies.
    async fn unconfirmed(&self, mut pins: Vec<Pin>, leaving: Leaving) -> Vec<Pin> {
        let mut confirmations = Confirmations::beside(leaving.daemon);
        // One peer after the other: for pins on every peer, the first answer is usually enough.
        for peer in self.parts().metrics.members().into_iter().filter(|peer| *peer != leaving.peer) {
            let allocated = pins.iter().filter(|pin| !pin.is_remote_for(&peer));
            let questions = Questions::from([(peer, allocated.map(Pin::key).collect())]);
            self.ask_to_confirm(questions, &mut confirmations).await;
            pins.retain(|pin| confirmations.copies(pin) < pin.options.replication.needed());
        }
        pins
    }

    /// Allocates a pin to enough peers besides `leaving`, and returns whether there are that many. It stays allocated to
    /// `leaving`, because a Go peer would unpin at once.
    async fn widen(&self, key: PinKey, leaving: PeerId) -> Result<bool, ApiError> {
        let Some((mut pin, etag)) = self.pin_of(key).await? else { return Ok(true) };
        let mut others = self.parts().metrics.members();
        others.retain(|peer| *peer != leaving && !pin.is_remote_for(peer) && self.takes_word_of(peer));
        let lacking = pin.options.replication.needed().saturating_sub(others.len());
        if lacking == 0 || pin.is_everywhere() {
            return Ok(lacking == 0);
        }
        let mut fresh = self.candidates(&[], &pin.allocations);
        fresh.retain(|peer| *peer != leaving && self.takes_word_of(peer));
        let Some(fresh) = fresh.get(..lacking) else { return Ok(false) };
        pin.allocations.extend(fresh);
        let kind = OperationKind::Pin(Box::new(pin));
        match self
            .submit(Operation { precondition: Precondition::IfMatch(etag), ..Operation::new(kind) })
            .await
        {
            // The pin has just changed or expired. The next count sees that.
            Ok(_) | Err(ApiError::Submit(SubmitError::Rejected(_))) => Ok(true),
            Err(error) => Err(error),
        }
    }
}
