//! Finds the pins that need a copy of a peer that is to be removed, and allocates them to other peers too
//! (reference/copies.md#removing-a-peer).

use crate::{
    Confirming, Pinning,
    pinning::CHANGED_AT_ONCE,
    pinset_reader::PinsetReader,
    roster::Roster,
    status::{ClusterStatus, PinCall},
};
use cluster_core::{
    PeerId, Pin, PinKindFilter, StatusFilter, TrackerStatus,
    pinset::tracker_row::INCOMPLETE,
    ports::{
        cluster_api::{ApiError, GlobalPinStatus, PinStatusOnPeer},
        consensus::SubmitError,
        ipfs_connector::says_not_fetched,
    },
    tracker::{Confirmations, Questions},
};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::sync::Arc;

/// A running peer that is to be removed or switched off.
#[derive(Clone, Copy)]
pub(crate) struct Leaving {
    pub(crate) peer: PeerId,
    /// ID of its IPFS daemon.
    pub(crate) daemon: PeerId,
}

/// How many pins are at risk, and how many of them are allocated to enough other peers.
#[derive(Default)]
pub(super) struct Risk {
    pub(super) at_risk: u64,
    pub(super) copying: u64,
}

fn could_not_fetch(status: &PinStatusOnPeer) -> bool {
    status.status == TrackerStatus::PinError && says_not_fetched(&status.error)
}

/// Finds the pins at risk, and has them copied.
pub(crate) struct PinsAtRisk {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) pinning: Arc<Pinning>,
    pub(crate) status: Arc<ClusterStatus>,
    pub(crate) confirming: Confirming,
}

impl PinsAtRisk {
    /// Counts the pins at risk.
    pub(crate) async fn count(&self, leaving: Leaving) -> Result<u64, ApiError> {
        let (mut at_risk, mut pages) =
            (self.count_replaced(leaving.peer).await, self.pinset.pins(PinKindFilter::ALL));
        while let Some(page) = pages.try_next().await? {
            at_risk += self.unconfirmed(self.held_by(leaving.peer, page).await, leaving).await.len() as u64;
        }
        Ok(at_risk)
    }

    /// Counts the pins at risk, and allocates each to enough other peers if there are that many.
    pub(super) async fn count_and_copy(&self, leaving: Leaving) -> Result<Risk, ApiError> {
        let replaced = self.count_replaced(leaving.peer).await;
        let mut risk = Risk { at_risk: replaced, copying: replaced };
        let mut pages = self.pinset.pins(PinKindFilter::ALL);
        while let Some(page) = pages.try_next().await? {
            let pins = self.unconfirmed(self.held_by(leaving.peer, page).await, leaving).await;
            let statuses = stream::iter(self.status.call_allocated_for(pins, PinCall::ListedStatus).await);
            let mut changed = statuses
                .map(|status| self.add_holders(status, leaving.peer))
                .buffer_unordered(CHANGED_AT_ONCE);
            while let Some(has_enough_peers) = changed.try_next().await? {
                risk.at_risk += 1;
                risk.copying += u64::from(has_enough_peers);
            }
        }
        Ok(risk)
    }

    /// Counts the removed pins that `peer` keeps because the pins that replace them are not complete yet.
    async fn count_replaced(&self, peer: PeerId) -> u64 {
        if !self.roster.is_rust_peer(&peer) {
            return 0;
        }
        let mut pages = self.roster.calls(peer).status_all(StatusFilter::of(&[TrackerStatus::UnpinQueued]));
        let mut count = 0;
        while let Some(Ok(page)) = pages.next().await {
            count += page.iter().filter(|local| !local.on_peer.surplus.is_empty()).count() as u64;
        }
        count
    }

    /// Returns those of `pins` of which `peer` may have a copy. A pin that it could not fetch does not count: content that
    /// nobody has must not hold up every removal.
    async fn held_by(&self, peer: PeerId, mut pins: Vec<Pin>) -> Vec<Pin> {
        if self.roster.is_go_peer(&peer) {
            // A Go peer has no surplus copies, and is asked pin by pin.
            pins.retain(|pin| !pin.is_remote_for(&peer));
        }
        let statuses =
            PinCall::ListedStatus.ask(&self.roster, peer, pins.iter().map(Pin::key).collect()).await;
        let held = pins.into_iter().zip(statuses).filter(|(pin, answer)| {
            match answer.as_ref().map(|local| &local.on_peer) {
                Ok(on_peer) if could_not_fetch(on_peer) || on_peer.status == TrackerStatus::Sharded => false,
                // Its own pinset counts too: it may not have heard of the last change.
                Ok(on_peer) if !matches!(on_peer.status, TrackerStatus::Remote | TrackerStatus::Unpinned) => {
                    true
                }
                Ok(on_peer) if !on_peer.surplus.is_empty() => !on_peer.surplus.starts_with(INCOMPLETE),
                _ => !pin.is_remote_for(&peer),
            }
        });
        held.map(|(pin, _)| pin).collect()
    }

    /// Returns those of `pins` of which the other peers confirm too few copies.
    async fn unconfirmed(&self, mut pins: Vec<Pin>, leaving: Leaving) -> Vec<Pin> {
        let mut confirmations = Confirmations::beside(leaving.daemon);
        // One peer after the other: for pins on every peer, the first answer is usually enough.
        for peer in self.staying(leaving.peer) {
            let allocated = pins.iter().filter(|pin| !pin.is_remote_for(&peer));
            let questions = Questions::from([(peer, allocated.map(Pin::key).collect())]);
            self.confirming.ask_to_confirm(questions, &mut confirmations).await;
            pins.retain(|pin| confirmations.copies(pin) < pin.options.replication.needed());
        }
        pins
    }

    /// Returns the running peers whose copies count once `leaving` is gone.
    fn staying(&self, leaving: PeerId) -> Vec<PeerId> {
        let (mut peers, also_leaving) = (self.roster.heard(), self.pinning.removals.peers());
        let also_leaving = [also_leaving, self.roster.leaving()].concat();
        peers
            .retain(|peer| *peer != leaving && !also_leaving.contains(peer) && self.roster.may_confirm(peer));
        peers
    }

    /// Allocates a pin to enough peers besides `leaving`, and returns whether there are that many. It stays allocated to
    /// `leaving`, because a Go peer would unpin at once. Peers that could not fetch it make way for others.
    async fn add_holders(&self, status: GlobalPinStatus, leaving: PeerId) -> Result<bool, ApiError> {
        let Some((mut pin, etag)) = self.pinset.pin_of(status.pin.key()).await? else { return Ok(true) };
        let failed =
            status.peers.iter().filter(|on_peer| on_peer.peer != leaving && could_not_fetch(on_peer));
        let (failed, staying) = (Vec::from_iter(failed.map(|on_peer| on_peer.peer)), self.staying(leaving));
        let others = staying.iter().filter(|peer| !pin.is_remote_for(peer) && !failed.contains(peer));
        let lacking = pin.options.replication.needed().saturating_sub(others.count());
        if lacking == 0 || pin.is_everywhere() {
            return Ok(lacking == 0);
        }
        let mut fresh = self.pinning.candidates(&[], &pin.allocations);
        fresh.retain(|peer| staying.contains(peer));
        let Some(fresh) = fresh.get(..lacking) else { return Ok(false) };
        // The leaving peer comes last. Otherwise the planner would take the new holders for too many.
        let was_holder = pin.allocations.contains(&leaving);
        pin.allocations.retain(|peer| *peer != leaving && !failed.contains(peer));
        pin.allocations.extend(fresh.iter().copied().chain(was_holder.then_some(leaving)));
        match self.pinning.repair(pin, etag).await {
            // The pin has just changed or expired. The next count sees that.
            Ok(()) | Err(ApiError::Submit(SubmitError::Rejected(_))) => Ok(true),
            Err(error) => Err(error),
        }
    }
}
