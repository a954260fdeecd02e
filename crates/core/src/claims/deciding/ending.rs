//! Ends claims: on an owner's request, on the operator's, or because they have failed or expired.

use super::{Draft, Refusal, putting::MAX_REQUESTS};
use crate::{
    UnixMillis,
    claims::{Claim, End, Owner, Rules, claim::FORCED, deriving::holds},
    pinset::plan::check_precondition,
    ports::{
        consensus::{Precondition, Rejection},
        datastore::StoreError,
    },
    tables::{Tenants, staged_row},
};
use std::{cmp::Reverse, collections::BTreeSet};

/// How many owners a refusal names.
const NAMED_OWNERS: usize = 10;

impl Draft<'_> {
    /// Ends the claim with the number `request`, or else all requests of `owner`. They stay, so that they can be restored.
    pub(super) fn end_requested(
        &mut self,
        owner: &Owner,
        request: Option<u64>,
        precondition: &Precondition,
    ) -> Result<(), Refusal> {
        let target = self.target_of_change(owner, request).cloned();
        if target.is_none() {
            self.refuse_if_kept_otherwise(owner, request)?;
        }
        check_precondition(precondition, target.as_ref().map(Claim::etag))?;
        let target = target.ok_or(Rejection::NotPinned)?;

        let end = End { at: self.date_of_end(owner)?, failure: None };
        let displaced = self.take_out_displaced(&target, request);
        // Under earlier rules, only the last ended claim could be restored.
        if self.rules >= Rules::V3 {
            self.keep_restorable(displaced, &target, &end);
        }
        self.owners_view = Some(target.pin.clone());
        self.claims.push(Claim { end: Some(end), ..target });
        Ok(())
    }

    /// `tenant restore` brings back what has ended since the tenant's removal, which another peer's clock may have dated.
    fn date_of_end(&self, owner: &Owner) -> Result<UnixMillis, StoreError> {
        let tenant_removed_at =
            staged_row::<Tenants>(self.writer.staged, owner)?.and_then(|tenant| tenant.removed);
        Ok(self.removed_at.max(tenant_removed_at.unwrap_or_default()))
    }

    /// Takes out the owner's claims that end now, and those that have ended before.
    fn take_out_displaced(&mut self, target: &Claim, request: Option<u64>) -> Vec<Claim> {
        let ends_now = |claim: &Claim| request.map_or(claim.is_request(), |number| number == claim.request);
        // The operator's ended row must stay: see `unpin_as_operator`.
        let ended_before = |claim: &Claim| !claim.is_listed() && !claim.is_operators_pin();
        // What the cluster retires must not displace what the user can restore.
        let spares_requests = self.rules >= Rules::V2 && !target.is_request();
        let is_displaced = |claim: &mut Claim| {
            let is_spared = spares_requests && claim.is_request();
            claim.owner == target.owner && !is_spared && (ends_now(claim) || ended_before(claim))
        };
        self.claims.extract_if(.., is_displaced).collect()
    }

    /// Puts the newest of the `displaced` claims back as ended ones. A failed claim has nothing to restore.
    fn keep_restorable(&mut self, mut displaced: Vec<Claim>, target: &Claim, end: &End) {
        displaced.retain(|claim| claim.request != target.request && claim.failure().is_none());
        displaced.sort_by_cached_key(|claim| Reverse(claim.end.as_ref().unwrap_or(end).at));
        for mut claim in displaced.into_iter().take(MAX_REQUESTS) {
            claim.end.get_or_insert_with(|| end.clone());
            self.claims.push(claim);
        }
    }

    /// Ends the live claims that `is_due` selects, although no user has asked for it.
    pub(super) fn end_automatically(&mut self, is_due: impl Fn(&Claim) -> bool, failure: Option<&String>) {
        for claim in self.claims.iter_mut().filter(|claim| claim.is_live() && is_due(claim)) {
            claim.end = Some(End { at: self.writer.now, failure: failure.cloned() });
            self.changed_automatically.insert(claim.name());
        }
    }

    /// Ends the operator's pin. Other claims refuse that, unless it `is_forced`, which ends them too.
    pub(super) fn unpin_as_operator(&mut self, is_forced: bool) -> Result<(), Rejection> {
        // The ended row stays while the pin does. Without it, an older version of the pin would count as the operator's again.
        let operators_pin = self.claims.iter_mut().find(|claim| claim.is_operators_pin() && claim.is_live());
        let had_pin = operators_pin.is_some();
        if let Some(claim) = operators_pin {
            claim.end = Some(End { at: self.removed_at, failure: None });
        }
        if is_forced {
            self.end_all_by_force();
            return Ok(());
        }
        if !had_pin {
            self.refuse_if_kept_by_operator()?;
        }
        self.refuse_if_claimed_by_tenants()
    }

    fn end_all_by_force(&mut self) {
        for claim in self.claims.iter_mut().filter(|claim| holds(claim, self.writer.expiry_time)) {
            claim.end = Some(End { at: self.removed_at, failure: Some(FORCED.to_owned()) });
        }
    }

    fn holding_claims(&self) -> impl Iterator<Item = &Claim> {
        self.claims.iter().filter(|claim| holds(claim, self.writer.expiry_time))
    }

    /// The operator's names and files keep their content until they are changed themselves.
    fn refuse_if_kept_by_operator(&self) -> Result<(), Rejection> {
        match self.holding_claims().find(|claim| claim.owner.is_operator()) {
            Some(claim) => Err(Rejection::KeptBy(claim.source.clone().into())),
            None => Ok(()),
        }
    }

    fn refuse_if_claimed_by_tenants(&self) -> Result<(), Rejection> {
        let of_tenants = self.holding_claims().filter(|claim| !claim.owner.is_operator());
        let tenants = BTreeSet::from_iter(of_tenants.map(|claim| claim.owner.to_string()));
        if tenants.is_empty() {
            return Ok(());
        }
        let named = Vec::from_iter(tenants.iter().take(NAMED_OWNERS).cloned()).join(", ");
        Err(Rejection::Claimed(match tenants.len().saturating_sub(NAMED_OWNERS) {
            0 => named,
            more => format!("{named} and {more} more"),
        }))
    }
}
