//! Finds the pins that need the copy of a peer that is to go (reference/copies.md#removing-a-peer).

use super::{Decommission, Leaving, Purpose, Risk, Stop};
use crate::{
    pins::service::CHANGED_AT_ONCE,
    pinset_reader::pages::PINS_PER_CALL,
    roster::inventory_query::{Held, InventoryQuery, Root},
    status::PinCall,
};
use cluster_core::{
    PeerId, Pin, PinKind, PinKindFilter, TrackerStatus,
    pinset::tracker_row::is_complete_surplus,
    placement::Occasion,
    ports::{
        PinsetApi,
        cluster_api::{ApiError, GlobalPinStatus, PinStatusOnPeer},
        consensus::SubmitError,
        ipfs_connector::{says_damaged, says_not_fetched},
        repair_api::Problem,
        rpc::CallError,
    },
    tracker::{Confirmations, Questions},
};
use futures_util::{StreamExt, TryStreamExt, stream};

/// How many damaged pins are named one by one.
const NAMED: usize = 20;

fn could_not_fetch(status: &PinStatusOnPeer) -> bool {
    status.status == TrackerStatus::PinError && says_not_fetched(&status.error)
}

/// Returns whether the peer may have asked the leaving one in vain for a block.
fn lacks_block(status: &PinStatusOnPeer) -> bool {
    could_not_fetch(status) || (status.status == TrackerStatus::PinError && says_damaged(&status.error))
}

impl Decommission {
    pub(super) async fn count_pins(&self, leaving: Leaving, risk: &mut Risk) -> Result<(), Stop> {
        let mut pages = self.pinset.allocations(PinKindFilter::ALL);
        while let Some(mut page) = pages.try_next().await? {
            page.retain(|pin| pin.kind != PinKind::Meta);
            let confirmations = self.keep_with_few_copies(&mut page, leaving).await;
            let is_confirmed = |pin: &Pin| confirmations.copies(pin) >= pin.options.replication.needed();
            let (single, page): (Vec<Pin>, Vec<Pin>) = page.into_iter().partition(is_confirmed);
            self.count_unread(single, confirmations.clone(), leaving, risk).await?;
            let mut needed = Vec::new();
            for (pin, held) in self.held_by(leaving, page).await? {
                let is_needed = match held {
                    Held::Whole => true,
                    Held::Part if confirmations.copies(&pin) > 0 => false,
                    // Salvaging reads the whole pin, so it waits until nothing else is left.
                    Held::Part => {
                        risk.at_risk > 0
                            || !needed.is_empty()
                            || !self.is_salvaged(&pin, leaving, risk).await?
                    }
                    Held::Nothing => false,
                };
                needed.extend(is_needed.then_some(pin));
            }
            risk.at_risk += needed.len() as u64;
            let cids = Vec::from_iter(needed.iter().map(|pin| pin.cid));
            let roots = self.roots_among(cids).await?;
            risk.lacking_roots.include(&roots);
            let statuses = self.status.call_allocated_for(needed, PinCall::ListedStatus).await;
            let has_failed = |status: &&GlobalPinStatus| status.peers.iter().any(lacks_block);
            let suspects =
                Vec::from_iter(statuses.iter().filter(has_failed).map(|status| Root::of(&status.pin)));
            if !suspects.is_empty() {
                InventoryQuery::Verify(suspects).put::<()>(&self.roster, leaving.peer).await?;
            }
            if leaving.purpose == Purpose::Removal {
                let changed = stream::iter(statuses).map(|status| self.add_holders(status, leaving.peer));
                let changed: Vec<bool> = changed.buffer_unordered(CHANGED_AT_ONCE).try_collect().await?;
                risk.copying += changed.into_iter().filter(|has_enough| *has_enough).count() as u64;
            }
        }
        Ok(())
    }

    /// Keeps those of `pins` of which the staying peers confirm too few copies, or only one.
    async fn keep_with_few_copies(&self, pins: &mut Vec<Pin>, leaving: Leaving) -> Confirmations {
        let mut confirmations = Confirmations::beside(leaving.daemon);
        // One peer after the other: for pins on every peer, the first two answers are usually enough.
        for peer in self.roster.staying() {
            let allocated = pins.iter().filter(|pin| !pin.is_remote_for(&peer));
            let questions = Questions::from([(peer, allocated.map(Pin::key).collect())]);
            self.confirmer.ask_to_confirm(questions, &mut confirmations).await;
            pins.retain(|pin| confirmations.copies(pin) < pin.options.replication.needed().max(2));
        }
        confirmations
    }

    /// Counts those of the pins with a `single` confirmed copy that was not read yet, if the leaving peer could repair it.
    async fn count_unread(
        &self,
        single: Vec<Pin>,
        mut confirmations: Confirmations,
        leaving: Leaving,
        risk: &mut Risk,
    ) -> Result<(), Stop> {
        // A copy that the peer has released has waited for the reading too.
        let single = self.may_hold(leaving.peer, single).await?;
        let within = self.confirmer.departing_for(leaving.peer);
        let pins = Vec::from_iter(single.iter().map(|pin| (pin, within)));
        let unread = self.confirmer.withdraw_unread(pins, &mut confirmations).await as u64;
        risk.at_risk += unread;
        risk.copying += unread;
        risk.unread += unread;
        let withdrawn =
            Vec::from_iter(single.iter().filter(|pin| confirmations.copies(pin) == 0).map(|pin| pin.cid));
        let roots = self.roots_among(withdrawn).await?;
        risk.unread_roots.include(&roots);
        Ok(())
    }

    /// Asks the leaving peer what it has of `pins`.
    async fn held_by(&self, leaving: Leaving, pins: Vec<Pin>) -> Result<Vec<(Pin, Held)>, Stop> {
        let mut held: Vec<Held> = Vec::new();
        for some in pins.chunks(PINS_PER_CALL).filter(|_| !leaving.is_daemon_down) {
            let query = InventoryQuery::Held(some.iter().map(Root::of).collect());
            held.extend(query.put::<Vec<Held>>(&self.roster, leaving.peer).await?.unwrap_or_default());
        }
        if held.len() == pins.len() {
            return Ok(pins.into_iter().zip(held).collect());
        }
        Ok(self.may_hold(leaving.peer, pins).await?.into_iter().map(|pin| (pin, Held::Whole)).collect())
    }

    /// Has as many staying holders as the pin needs get all of it that there is. Returns whether they lack no block that
    /// the leaving peer can read.
    async fn is_salvaged(&self, pin: &Pin, leaving: Leaving, risk: &mut Risk) -> Result<bool, Stop> {
        let mut holders = self.roster.staying();
        holders.retain(|peer| {
            !pin.is_remote_for(peer) && self.roster.last_ping(peer).ipfs_id != Some(leaving.daemon)
        });
        let mut lacking = pin.options.replication.needed();
        for holder in holders {
            let answer =
                InventoryQuery::Salvage(Root::of(pin)).put::<Option<Vec<String>>>(&self.roster, holder).await;
            let Ok(Some(Some(gaps))) = answer else { continue };
            let Some(first) = gaps.first().cloned() else {
                // It has everything now, and confirms that once it has tried again.
                _ = self.roster.calls(holder).recover(pin.key()).await;
                continue;
            };
            let more = gaps.len() - 1;
            if InventoryQuery::Intact(gaps).put(&self.roster, leaving.peer).await? == Some(false) {
                lacking -= 1;
            }
            if lacking == 0 {
                let more = if more > 0 { format!(" and {more} more") } else { String::new() };
                let cause = format!(
                    "no running peer has the block {first}{more}; the rest of the pin is on other peers"
                );
                match risk.damaged.get_mut(NAMED) {
                    Some(rest) => {
                        (rest.pins, rest.cause) = (rest.pins + 1, "these lack blocks too".to_owned())
                    }
                    None => risk.damaged.push(Problem { pins: 1, cause, example: Some(pin.cid) }),
                }
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns those of `pins` of which the statuses of `peer` say that it may have a copy. A pin that it could not fetch does
    /// not count: content that nobody has must not hold up every removal.
    async fn may_hold(&self, peer: PeerId, mut pins: Vec<Pin>) -> Result<Vec<Pin>, Stop> {
        if self.roster.is_go_peer(&peer) {
            // A Go peer has no surplus copies, and is asked pin by pin.
            pins.retain(|pin| !pin.is_remote_for(&peer));
        }
        let statuses =
            PinCall::ListedStatus.ask(&self.roster, peer, pins.iter().map(Pin::key).collect()).await;
        let is_silence =
            |error: &&CallError| matches!(error, CallError::Unreachable { .. } | CallError::Timeout { .. });
        if let Some(error) = statuses.iter().find_map(|answer| answer.as_ref().err().filter(is_silence)) {
            return Err(error.clone().into());
        }
        let held = pins.into_iter().zip(statuses).filter(|(pin, answer)| {
            match answer.as_ref().map(|local| &local.on_peer) {
                Ok(on_peer) if could_not_fetch(on_peer) || on_peer.status == TrackerStatus::Sharded => false,
                // Its own pinset counts too: it may not have heard of the last change.
                Ok(on_peer) if !matches!(on_peer.status, TrackerStatus::Remote | TrackerStatus::Unpinned) => {
                    true
                }
                Ok(on_peer) if !on_peer.surplus.is_empty() => is_complete_surplus(&on_peer.surplus),
                _ => !pin.is_remote_for(&peer),
            }
        });
        Ok(held.map(|(pin, _)| pin).collect())
    }

    /// Allocates a pin to enough peers besides `leaving`, and returns whether there are that many. It stays allocated to
    /// `leaving`, because a Go peer would unpin at once. Peers that could not fetch it make way for others, or else try again.
    async fn add_holders(&self, status: GlobalPinStatus, leaving: PeerId) -> Result<bool, ApiError> {
        let Some((mut pin, etag)) = self.pinset.pin_of(status.pin.key()).await? else { return Ok(true) };
        let failed =
            status.peers.iter().filter(|on_peer| on_peer.peer != leaving && could_not_fetch(on_peer));
        let failed = Vec::from_iter(failed.map(|on_peer| on_peer.peer));
        let staying = self.roster.staying();
        let others = staying.iter().filter(|peer| !pin.is_remote_for(peer) && !failed.contains(peer));
        let others = Vec::from_iter(others.copied());
        let lacking = pin.options.replication.needed().saturating_sub(others.len());
        if lacking == 0 {
            return Ok(true);
        }
        let mut fresh = self.roster.eligible(&pin.named);
        fresh.retain(|peer| staying.contains(peer) && !pin.allocations.contains(peer));
        let fresh = self.roster.order(
            fresh,
            pin.options.policy(),
            Occasion { staying: &others, named: &pin.named, ..Occasion::default() },
        );
        let Some(fresh) = fresh.get(..lacking).filter(|_| !pin.is_everywhere()) else {
            // The operator may have removed the cause, and should not have to wait for their backoff.
            for peer in failed {
                _ = self.roster.calls(peer).recover(pin.key()).await;
            }
            return Ok(false);
        };
        // The leaving peer comes last. Otherwise the planner would take the new holders for too many.
        let was_holder = pin.allocations.contains(&leaving);
        pin.allocations.retain(|peer| *peer != leaving && !failed.contains(peer));
        pin.allocations.extend(fresh.iter().copied().chain(was_holder.then_some(leaving)));
        match self.pin_service.repair(pin, etag).await {
            // The pin has just changed or expired. The next count sees that.
            Ok(()) | Err(ApiError::Submit(SubmitError::Rejected(_))) => Ok(true),
            Err(error) => Err(error),
        }
    }
}
