//! Brings back what has ended (reference/copies.md#restoring-pins). [`ended`] decides what that is.

use super::{ClaimService, Details, unless_outdated};
use cluster_core::{
    PeerId, Pin, PinKey, PinKind, PinOptions,
    access::{Caller, Scopes},
    claims::{Admission, Claim, ClaimId, Owner, ended, read},
    pinset::removed,
    ports::{
        cluster_api::ApiError,
        consensus::{Operation, OperationKind, Precondition},
    },
};
use cluster_runtime::now;

impl ClaimService {
    /// A root that `files rm` has ended comes back as one. All else becomes a plain pin of the caller: a version that went back
    /// into its name would be dropped again.
    pub(crate) async fn restore(&self, key: PinKey, by: Caller) -> Result<Pin, ApiError> {
        let caller = by.owner();
        if self.pinset.requested_by(caller.clone(), key.clone()).await?.is_some() {
            return Err(ApiError::Impossible {
                what: "restore the pin",
                cause: "it is in the pinset".to_owned(),
            });
        }
        let wanted = key.clone();
        let asking = caller.clone();
        let Some(found) = self.pinset.view(move |view| ended::find(view, &wanted, &asking, now())).await?
        else {
            return Err(ApiError::NotFound(format!(
                "this peer knows of no pin of {key} that was removed in the last 7 days. If it was not in the cluster \
                 and running at that time, ask a peer that was"
            )));
        };
        let claim = found.claim;
        if claim.is_given_up && claim.owner == caller {
            by.check(Scopes::PIN, "pin")?;
            return self.revive(claim, &by).await;
        }
        let companions = self.ended_with(&claim, &caller).await?;
        let pin = self.pin_again(claim, &by).await?;
        for companion in companions {
            unless_outdated(self.pin_again(companion, &by).await)?;
        }
        Ok(pin)
    }

    /// Lists the caller's other requests that the same unpin has ended, unless they would have expired by now.
    async fn ended_with(&self, claim: &Claim, caller: &Owner) -> Result<Vec<Claim>, ApiError> {
        let mut own = self.pinset.claims_on(claim.pin.key(), Some(caller.clone())).await?;
        own.retain(|other| other.is_request() && other.was_released() && other.end == claim.end);
        own.retain(|other| other != claim && !other.pin.is_expired_at(self.roster.dating_time()));
        Ok(own)
    }

    async fn pin_again(&self, claim: Claim, by: &Caller) -> Result<Pin, ApiError> {
        let caller = by.owner();
        let holders = self.former_holders(claim.pin.key()).await?;
        let details = Details {
            request: Some(if claim.is_request() && claim.owner == caller { claim.request } else { 0 }),
            uploaded: claim.size.unwrap_or(0),
            receivers: holders.clone(),
            ..Details::default()
        };
        let pin = Pin { allocations: holders, ..self.as_plain_pin(claim, &caller) };
        let operation = Operation {
            precondition: Precondition::IfAbsent,
            ..Operation::new(OperationKind::Pin(pin.into()))
        };
        Ok(self.request(by, "restore", operation, details).await?.0)
    }

    fn as_plain_pin(&self, claim: Claim, caller: &Owner) -> Pin {
        let new_factors = claim.new_factors(&self.settings(caller), self.roster.default_replication());
        let mut pin = claim.pin;
        if claim.owner != *caller {
            // Followers get the operator's pins, and must not learn what a tenant has called its own.
            pin.options = PinOptions::default();
            pin.kind = PinKind::Data;
        } else if pin.is_claimed {
            pin.options = PinOptions {
                name: pin.options.name,
                metadata: pin.options.metadata,
                ..PinOptions::default()
            };
        } else if !caller.is_operator() {
            pin.options.replication = self.factors(caller, new_factors.unwrap_or(pin.options.replication));
        }
        pin.is_claimed = false;
        pin.options.expire_at.take_if(|at| at.millis() <= self.roster.dating_time());
        pin.created = pin.inherited_creation();
        // Otherwise the pin that this one once replaced would be kept for it again.
        pin.options.pin_update = None;
        pin
    }

    /// Lists the peers that held a removed pin, and may hold it again. They probably still have its blocks.
    async fn former_holders(&self, key: PinKey) -> Result<Vec<PeerId>, ApiError> {
        let removed = self.pinset.view(move |view| removed::get(view, &key, now())).await?;
        let mut holders = removed.map(|removed| removed.pin.allocations).unwrap_or_default();
        let may_hold = self.roster.may_hold();
        let leaving = self.roster.departing();
        holders.retain(|peer| may_hold(peer) && !leaving.contains(peer));
        Ok(holders)
    }

    /// Makes an ended claim again, with its source and its number. It was admitted before, so no quota and no lack of peers
    /// refuses it.
    pub(crate) async fn revive(&self, ended: Claim, by: &Caller) -> Result<Pin, ApiError> {
        self.roster.takedowns.check(&ended.pin.cid)?;
        let mut claim = Claim { end: None, is_given_up: false, ..ended };
        claim.pin.allocations = self.former_holders(claim.pin.key()).await?;
        claim.pin.options.pin_update = None;
        let by = acting_for(by, &claim.owner);
        let pin = self.put(claim, Admission::Admitted, Precondition::IfAbsent).await?;
        self.pin_service.audit.record_pin(&by, "restore", &pin);
        Ok(pin)
    }

    /// Like [`ClaimService::end`], for a claim that a command of `by` ends. That goes into the audit log.
    pub(crate) async fn end_by(&self, by: &Caller, owner: &Owner, id: ClaimId) -> Result<(), ApiError> {
        let ended = self.submit_end(owner, id).await;
        if let Ok(pin) = &ended {
            self.pin_service.audit.record_pin(&acting_for(by, owner), "unpin", pin);
        }
        unless_outdated(ended)
    }

    /// Ends the claim on a root of MFS that has no successor, so that it is listed as removed.
    pub(crate) async fn give_up_root(
        &self,
        by: &Caller,
        owner: &Owner,
        (cid, request): ClaimId,
    ) -> Result<(), ApiError> {
        self.end_by(by, owner, (cid, request)).await?;
        // A second step, because older members of Raft must apply the end alike.
        let owner = owner.clone();
        let marked = self.pinset.view(move |view| {
            let mut claims = read::on(view, &PinKey::from_cid(&cid), Some(&owner))?;
            claims.retain(|claim| claim.request == request && !claim.is_live());
            claims.iter_mut().for_each(|claim| claim.is_given_up = true);
            read::amendments(view, &claims, &[])
        });
        let rows = marked.await?;
        self.tables.amend(rows.clone()).await?;
        self.tables.spread(&rows).await;
        Ok(())
    }
}

/// Returns `by` as it appears in the audit log of `owner`.
fn acting_for(by: &Caller, owner: &Owner) -> Caller {
    let is_for_tenant = by.tenant.is_none() && !owner.is_operator();
    Caller { acts_for: is_for_tenant.then(|| owner.clone()).or(by.acts_for.clone()), ..by.clone() }
}
