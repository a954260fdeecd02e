//! Finds out whether a claim has its copies, and gives it living holders.

use super::ClaimService;
use crate::roster::upload_query::UploadQuery;
use cluster_core::{
    Cid, ErrorKind, PeerId, Pin, PinKey, TrackerStatus,
    claims::{Claim, ClaimId, Owner},
    placement::Occasion,
    ports::{
        StatusApi,
        cluster_api::{ApiError, Scope},
    },
};
use futures_util::future::join_all;
use std::time::Duration;
use tokio::time::timeout;

/// How long the receiver of an upload may take to confirm its copy.
const CONFIRM_LIMIT: Duration = Duration::from_secs(2);

/// How far the holders are with a claim.
pub(crate) enum Copies {
    /// It has its minimum.
    Enough {
        more_are_coming: bool,
        copies: usize,
    },
    Coming,
    /// Too few holders are at work, for this reason.
    Stuck(String),
    /// The cluster has ended the claim, for this reason.
    Refused(String),
}

impl ClaimService {
    pub(crate) async fn copies(&self, owner: &Owner, id: ClaimId) -> Result<Copies, ApiError> {
        let Some(claim) = self.get(owner, id).await? else {
            return Ok(Copies::Stuck("its pin is gone".to_owned()));
        };
        if let Some(cause) = claim.failure() {
            return Ok(Copies::Refused(cause.to_owned()));
        }
        let key = claim.pin.key();
        let needed = claim.pin.options.replication.needed();
        let status = self.status.status(key, Scope::Cluster).await?;
        let mut pinned = Vec::new();
        let mut working = 0;
        let mut cause = None;
        let counts = |peer| self.counts(peer, &status.pin.allocations, status.pin.is_everywhere());
        for holder in status.peers.iter().filter(|holder| counts(&holder.peer)) {
            match holder.status {
                TrackerStatus::Pinned => pinned.push(holder.peer),
                _ if !holder.error.is_empty() => {
                    cause = Some(format!("{}: {}", self.roster.name_of(&holder.peer), holder.error))
                }
                _ => working += 1,
            }
        }
        let complete = self.pin_service.copies.complete_among(&pinned, &status.pin).await.len();
        let is_charged = self.is_charged(owner, &claim);
        Ok(match complete {
            _ if complete >= needed && is_charged => {
                Copies::Enough { more_are_coming: working > 0, copies: complete }
            }
            _ if complete + working >= needed => Copies::Coming,
            _ => {
                let cause = cause.as_deref().unwrap_or(match complete < pinned.len() {
                    true => "a holder does not confirm its copy",
                    false => "too few of its holders run",
                });
                Copies::Stuck(format!("it has {complete} of {needed} copies ({cause})"))
            }
        })
    }

    /// Returns whether a new claim has all its copies, if its holders are the `receivers` of its upload. That takes one round
    /// trip, because each answers as soon as it has the pin. Polling [`ClaimService::copies`] takes three or more.
    pub(crate) async fn is_held_by(
        &self,
        receivers: &[PeerId],
        owner: &Owner,
        id: ClaimId,
    ) -> Result<bool, ApiError> {
        let Some((pin, _)) = self.pinset.pin_of(PinKey::from_cid(&id.0)).await? else { return Ok(false) };
        let mut holders = if pin.is_everywhere() { self.roster.running() } else { pin.allocations.clone() };
        holders.retain(|peer| self.counts(peer, &pin.allocations, pin.is_everywhere()));
        let can_tell = |peer| receivers.contains(peer) && self.roster.release_of(peer).is_some();
        if !holders.iter().all(can_tell) {
            return Ok(false);
        }
        let query = UploadQuery::Confirm(id.0.to_string());
        let answers =
            join_all(holders.iter().map(|peer| timeout(CONFIRM_LIMIT, query.ask(&self.roster, *peer)))).await;
        let has_enough = |claim: Claim| {
            claim.failure().is_none()
                && self.is_charged(owner, &claim)
                && holders.len() >= claim.pin.options.replication.needed()
        };
        Ok(answers.into_iter().all(|answer| answer == Ok(Ok(true)))
            && self.get(owner, id).await?.is_some_and(has_enough))
    }

    /// Anybody may follow a pin that is on every peer. Only the word of a peer that was chosen, or is trusted, counts.
    fn counts(&self, peer: &PeerId, allocations: &[PeerId], is_everywhere: bool) -> bool {
        allocations.contains(peer)
            || (is_everywhere && self.roster.may_confirm(peer) && self.roster.holds_all(peer))
    }

    /// Until its size is known, a claim can still fail.
    fn is_charged(&self, owner: &Owner, claim: &Claim) -> bool {
        claim.size.is_some() || self.settings(owner).quota.max_bytes.is_none()
    }

    /// Lists the running peers that confirm a complete copy.
    pub(crate) async fn complete_holders(&self, cid: &Cid) -> Result<Vec<PeerId>, ApiError> {
        let Some((pin, _)) = self.pinset.pin_of(PinKey::from_cid(cid)).await? else { return Ok(Vec::new()) };
        Ok(self.pin_service.copies.complete_among(&self.roster.running_holders(&pin), &pin).await)
    }

    /// Lists the holders of `cid` that can take its successor, of which they have most blocks.
    pub(crate) async fn holders_for_successor(&self, cid: &Cid) -> Result<Vec<PeerId>, ApiError> {
        let pin = self.pinset.pin_of(PinKey::from_cid(cid)).await?;
        let usable = self.roster.eligible(&[]);
        Ok(pin
            .into_iter()
            .flat_map(|(pin, _)| pin.allocations)
            .filter(|peer| usable.contains(peer))
            .collect())
    }

    /// Widens a pin until it has the `needed` living holders, because a claim leaves the holders of a known CID as they are.
    /// After an upload, only its `receivers` and the peers with a complete copy count. The planner narrows the pin later.
    pub(crate) async fn ensure_holders(
        &self,
        cid: Cid,
        needed: usize,
        receivers: &[PeerId],
    ) -> Result<(), ApiError> {
        while let Some((pin, etag)) = self.pinset.pin_of(PinKey::from_cid(&cid)).await? {
            let running = self.roster.running();
            let living = match receivers {
                _ if pin.is_everywhere() => break,
                [] => running.clone(),
                _ if receivers.iter().all(|peer| pin.allocations.contains(peer)) => break,
                _ => [receivers, &self.complete_holders(&cid).await?].concat(),
            };
            let (kept, absent): (Vec<_>, Vec<_>) =
                pin.allocations.iter().partition(|peer| living.contains(peer));
            let mut added = if receivers.is_empty() { self.roster.eligible(&[]) } else { receivers.to_vec() };
            added.retain(|peer| running.contains(peer) && !pin.allocations.contains(peer));
            let mut added = self.roster.order_for_claim(
                added,
                pin.options.policy(),
                Occasion { staying: &kept, named: &pin.named, ..Occasion::default() },
            );
            added.truncate(needed.saturating_sub(kept.len()));
            if added.is_empty() {
                break;
            }
            // The planner keeps the first ones.
            let mut allocations = [kept, added, absent].concat();
            allocations.sort_by_key(|peer| !pin.named.contains(peer));
            match Box::pin(self.pin_service.repair(Pin { allocations, ..pin }, etag)).await {
                Err(error) if error.kind() == ErrorKind::Conflict => {}
                outcome => return outcome,
            }
        }
        Ok(())
    }
}
