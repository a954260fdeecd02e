//! Make before break: a tenant's replaced pin stays claimed, out of its sight, until the successor is complete
//! (reference/tenants.md#replacing-a-pin).

use super::{ClaimService, Copies, Details, unless_outdated};
use cluster_core::{
    Pin, PinKey,
    access::{Caller, Scopes},
    claims::{Admission, Claim, Owner, Source, read},
    pinset::successors,
    ports::{
        cluster_api::{ApiError, PinRequest},
        consensus::{Operation, OperationKind, Precondition},
    },
};
use std::time::Duration;

/// A replacement that has not made its three changes in this time was interrupted.
const INTERRUPTED_AFTER: Duration = Duration::from_mins(1);

impl ClaimService {
    /// Makes the claim `number` for `new`, and ends `old`. The quota need not have room for both.
    pub(crate) async fn replace(
        &self,
        old: Claim,
        new: PinRequest,
        number: Option<u64>,
    ) -> Result<Pin, ApiError> {
        let by = new.by.clone();
        let stand_in = old.replaced_by(new.pin.cid);
        by.check(Scopes::UNPIN, "unpin")?;
        if old.is_live() && old.pin.cid != new.pin.cid {
            self.put(stand_in.clone(), Admission::Admitted, Precondition::None).await?;
        }
        let details = |request| Details { request, is_replacement: old.is_live(), ..Details::default() };
        let pinned = self.pin(new, details(number)).await;
        match pinned {
            Ok(_) => unless_outdated(self.release(&by, &old, details(number.map(|_| old.request))).await)?,
            Err(_) => self.end(&old.owner, stand_in.id()).await?,
        }
        Ok(pinned?.0)
    }

    /// Ends a claim at the request of its owner.
    pub(crate) async fn release(&self, by: &Caller, claim: &Claim, details: Details) -> Result<(), ApiError> {
        self.request(by, "unpin", Operation::new(OperationKind::Unpin(claim.pin.key())), details)
            .await
            .map(drop)
    }

    /// `pin update` and then `pin rm` is a replacement too.
    pub(super) async fn keep_if_updated(
        &self,
        owner: &Owner,
        key: &PinKey,
        request: Option<u64>,
    ) -> Result<(), ApiError> {
        let owner = owner.clone();
        let key = key.clone();
        let stand_in = self.pinset.read(move |store| {
            let view = store.snapshot()?;
            for new in successors::living(&*view, &key)? {
                let is_open = |new: Claim| new.needs_size() && new.pin.options.pin_update == Some(key.cid());
                if read::shown(&*view, &new.key(), &owner)?.is_some_and(is_open) {
                    let is_meant = |old: &Claim| {
                        old.is_live() && old.is_request() && request.is_none_or(|it| it == old.request)
                    };
                    return Ok(read::shown(&*view, &key, &owner)?
                        .filter(is_meant)
                        .map(|old| old.replaced_by(new.cid)));
                }
            }
            Ok(None)
        });
        let Some(stand_in) = stand_in.await? else { return Ok(()) };
        self.put(stand_in, Admission::Admitted, Precondition::None).await.map(drop)
    }

    /// Ends a replaced claim if its successor is complete or unpinned, and shows it again if that has failed. Returns whether
    /// that waits for the claims of all writers, which `is_synced` says this peer has.
    pub(super) async fn finish_replacement(&self, old: &Claim, is_synced: bool) -> Result<bool, ApiError> {
        let Source::Replaced(by) = &old.source else { return Ok(false) };
        let owner = &old.owner;
        let is_recent = self.roster.earliest_time().since(old.pin.timestamp.unwrap_or_default().millis())
            < INTERRUPTED_AFTER;
        let shown = Claim { request: !old.request, source: Source::Request, ..old.clone() };
        let is_shown = self
            .get(owner, shown.id())
            .await?
            .is_some_and(|it| it.is_live() && it.pin.depth == old.pin.depth);
        let mut successors = self.pinset.claims_on(PinKey::from_cid(by), Some(owner.clone())).await?;
        // A successor can be replaced in turn. The times keep two such claims from waiting for each other.
        successors.retain(|new| new.is_request() || (new.is_replaced() && new.pin.created > old.pin.created));
        let rank = |new: &Claim| (new.is_live(), new.end.as_ref().map(|end| end.at), new.is_request());
        match successors.into_iter().max_by_key(rank).filter(|_| !is_shown) {
            None if is_recent => return Ok(false),
            Some(new) if new.is_live() => {
                if new.needs_size() || !matches!(self.copies(owner, new.id()).await?, Copies::Enough { .. }) {
                    return Ok(false);
                }
            }
            Some(new) if new.is_listed() && new.is_replaced() => {
                let next = Claim { source: new.source, ..old.clone() };
                let unchanged = Precondition::IfMatch(old.etag());
                return unless_outdated(self.put(next, Admission::Admitted, unchanged).await).map(|()| false);
            }
            new if !is_synced && !new.as_ref().is_some_and(Claim::is_listed) => return Ok(true),
            // One that has expired before it arrived counts as failed.
            Some(new)
                if !new.is_listed()
                    && (new.size.is_some() || !new.pin.is_expired_at(self.roster.expiry_time())) => {}
            _ => unless_outdated(self.put(shown, Admission::Admitted, Precondition::IfAbsent).await)?,
        }
        self.end(owner, old.id()).await.map(|()| false)
    }
}
