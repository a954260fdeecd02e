//! Decides what `pin ls --removed` lists and `pin restore` brings back, whatever has ended it
//! (reference/copies.md#restoring-pins). All functions fail when the store does.

use super::{Claim, Owner, Source, read};
use crate::{
    PinKey, UnixMillis,
    pinset::removed::{self, KEPT_FOR, Removed},
    ports::datastore::{Cursor, Snapshot, StoreError},
    tables::{Tenants, stored},
    tenant::Tenant,
};

const PAGE: usize = 1024;

/// What a caller can restore of a CID.
#[derive(Debug, Clone)]
pub struct Ended {
    /// The claim. A plain pin of the operator had none, so its stand-in has no [`Claim::end`].
    pub claim: Claim,
    /// When it ended.
    pub at: UnixMillis,
    /// Whether it is in the caller's list. The rest, such as an outdated root of MFS, comes back only if its CID is named.
    pub is_listed: bool,
}

/// Everybody can restore what was theirs. The operator can also restore what it has taken from others.
fn may_restore(caller: &Owner, claim: &Claim, tenant: &Tenant) -> bool {
    if claim.owner.shard_record().is_some() {
        return false;
    }
    if claim.failure().is_some() {
        return caller.is_operator() && claim.was_forced();
    }
    claim.owner == *caller || (caller.is_operator() && tenant.removed.is_some())
}

/// Returns whether `caller` has lost something by the end of `claim`. `all` are the claims on its CID.
fn is_a_loss(caller: &Owner, claim: &Claim, tenant: &Tenant, all: &[Claim]) -> bool {
    let owner_keeps_content = all.iter().any(|other| other.owner == claim.owner && other.is_live());
    match claim.source {
        // It has a row among the removed pins too, which is deleted in time.
        Source::Request if claim.is_operators_pin() => false,
        Source::Request if claim.owner == *caller => true,
        // Each change of a file system ends the claim on an earlier root.
        Source::Mfs(_) if !claim.is_given_up && !claim.has_ended_since(tenant.removed) => false,
        _ => !owner_keeps_content,
    }
}

/// Finds what `caller` can restore of a CID; `None` also if it has pinned the CID again.
pub fn find(
    view: &dyn Snapshot,
    key: &PinKey,
    caller: &Owner,
    now: UnixMillis,
) -> Result<Option<Ended>, StoreError> {
    if read::own_pin(view, key, caller)?.is_some() {
        return Ok(None);
    }
    let mut found = Vec::new();
    if caller.is_operator()
        && let Some(Removed { pin, at, .. }) = removed::get(view, key, now)?
    {
        // Nobody has asked for a derived pin.
        found.push(Ended { is_listed: !pin.is_claimed, claim: Claim::new(Owner::Operator, pin), at });
    }
    let claims = read::on(view, key, Some(caller).filter(|caller| !caller.is_operator()))?;
    for claim in &claims {
        let Some(at) = claim.end.as_ref().map(|end| end.at) else { continue };
        let tenant = stored::row::<Tenants>(view, &claim.owner)?.unwrap_or_default();
        if at >= tenant.data_since && may_restore(caller, claim, &tenant) {
            let is_listed = now.since(at) < KEPT_FOR && is_a_loss(caller, claim, &tenant, &claims);
            found.push(Ended { claim: claim.clone(), at, is_listed });
        }
    }
    let latest_loss = found.iter().filter(|ended| ended.is_listed).map(|ended| ended.at).max();
    // What the caller has requested itself has the name and the options that it expects.
    let best = found.into_iter().max_by_key(|Ended { claim, at, is_listed }| {
        let is_own = claim.owner == *caller && !claim.pin.is_claimed;
        (*is_listed, is_own, claim.is_request(), *at, claim.lifetime())
    });
    Ok(best.map(|best| Ended { at: latest_loss.unwrap_or(best.at), ..best }))
}

/// Reads a caller's list page by page. It has each CID once.
pub struct Listing {
    caller: Owner,
    /// Over the pins that have left the pinset.
    pins: Option<Cursor>,
    /// The owners whose ended claims are still to be read, and the position among those of the last one.
    owners: Vec<Owner>,
    position: Option<Vec<u8>>,
}

impl Listing {
    /// Begins the list of a tenant.
    pub fn of_tenant(tenant: Owner) -> Self {
        Self { caller: tenant.clone(), pins: None, owners: vec![tenant], position: None }
    }

    /// Begins the list of the operator, which includes what `removed_tenants` had.
    pub fn of_operator(removed_tenants: impl Iterator<Item = Owner>) -> Self {
        let owners = removed_tenants.chain([Owner::Operator]).collect();
        Self { caller: Owner::Operator, pins: Some(removed::cursor()), owners, position: None }
    }

    /// Reads the next page, which may be empty; `None` at the end.
    pub fn next_page(
        &mut self,
        view: &dyn Snapshot,
        now: UnixMillis,
    ) -> Result<Option<Vec<Removed>>, StoreError> {
        let mut page: Vec<Ended> = Vec::new();
        if let Some(pins) = self.pins.as_mut().filter(|pins| !pins.is_done()) {
            // The lists of the owners have the others.
            let is_only_here = |ended: &Ended| ended.claim.is_live() || ended.claim.was_forced();
            for key in removed::next_keys(view, pins)? {
                page.extend(find(view, &key, &self.caller, now)?.filter(is_only_here));
            }
        } else if let Some(owner) = self.owners.last() {
            let (claims, next) = read::unpinned(view, owner, self.position.as_deref(), PAGE)?;
            for claim in claims {
                let found = find(view, &claim.pin.key(), &self.caller, now)?;
                page.extend(found.filter(|ended| ended.claim == claim));
            }
            if next.is_none() {
                self.owners.pop();
            }
            self.position = next;
        } else {
            return Ok(None);
        }
        let describe = |Ended { claim, at, .. }| Removed { pin: claim.pin, at, owner: claim.owner };
        Ok(Some(page.into_iter().filter(|ended| ended.is_listed).map(describe).collect()))
    }
}
