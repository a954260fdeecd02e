//! Applies the changes of tenants to their claims: a new replication, and a removal.

use super::{ClaimReconciler, PAGE, SECOND};
use crate::pins::service::CHANGED_AT_ONCE;
use cluster_core::{
    PinKey,
    access::Caller,
    claims::{Claim, Owner, read},
    ports::cluster_api::ApiError,
    tables::{Tenants, stored},
    tenant::Tenant,
};
use cluster_runtime::{delay_after, round};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering::Relaxed},
};
use tokio::time::{Instant, sleep};

/// A failed claim stays as it is, so that `tenant restore` does not take it for one that the removal has ended. After a removal
/// that 0.4.0 has stored, the ID may belong to a new tenant, who must not see it.
fn ends_with_tenant(claim: &Claim, tenant: &Tenant) -> bool {
    tenant.removed.is_some() && (claim.is_live() || (claim.is_listed() && !tenant.is_removal_final))
}

impl ClaimReconciler {
    /// Goes through the claims of each changed tenant once. Those that arrive later come by the change feed.
    pub(super) async fn follow_tenants(&self) {
        let mut seen = Arc::default();
        let mut applied = BTreeMap::new();
        loop {
            sleep(SECOND).await;
            let rows = self.roster.rows();
            if self.work.has_missed_changes.swap(false, Relaxed) || !self.tables.is_first_writer() {
                (seen, applied) = Default::default();
            } else if !Arc::ptr_eq(&rows, &std::mem::replace(&mut seen, rows.clone())) {
                for (owner, tenant) in Vec::from_iter(rows.list::<Tenants>()) {
                    let changed = tenant.removed.or(tenant.replication_changed);
                    if changed != applied.get(&owner).copied().flatten() {
                        let outcome = round(self.examine_all_of(&owner)).await;
                        if outcome.is_ok() {
                            applied.insert(owner, changed);
                        } else {
                            seen = Arc::default();
                        }
                        self.work.failures.report("apply a change of a tenant to its pins", outcome);
                    }
                }
            }
        }
    }

    async fn examine_all_of(&self, owner: &Owner) -> Result<(), ApiError> {
        let mut position = Some(Vec::new());
        while let Some(after) = position {
            let owner = owner.clone();
            let began = Instant::now();
            let claims;
            (claims, position) =
                self.pinset.view(move |view| read::listed(view, &owner, false, Some(&after), PAGE)).await?;
            sleep(delay_after(began, Default::default())).await;
            self.apply_settings(
                claims.iter().filter(|claim| self.is_outdated(claim)).map(|claim| claim.pin.key()).collect(),
            )
            .await?;
        }
        Ok(())
    }

    pub(super) fn is_outdated(&self, claim: &Claim) -> bool {
        let tenant = self.claims.settings(&claim.owner);
        ends_with_tenant(claim, &tenant)
            || (claim.is_live()
                && claim.new_factors(&tenant, self.claims.roster.default_replication()).is_some())
    }

    /// Ends the claims of removed tenants on these CIDs, and gives the others their new factors. The pins follow by reconciling.
    pub(super) async fn apply_settings(&self, keys: Vec<PinKey>) -> Result<(), ApiError> {
        if keys.is_empty() || !self.tables.is_first_writer() {
            return Ok(());
        }

        let service = self.claims.clone();
        let found = self.pinset.read(move |store| {
            let view = store.snapshot()?;
            let mut changed = Vec::new();
            let mut ended = Vec::new();
            for key in keys {
                for mut claim in read::on(&*view, &key, None)?.into_iter().filter(Claim::is_listed) {
                    let tenant = stored::row::<Tenants>(&*view, &claim.owner)?.unwrap_or_default();
                    if ends_with_tenant(&claim, &tenant) {
                        ended.push(claim);
                    } else if let Some(factors) =
                        claim.new_factors(&tenant, service.roster.default_replication())
                    {
                        claim.pin.options.replication = factors;
                        claim.has_own_factors = false;
                        changed.push(claim);
                    }
                }
            }
            Ok((read::amendments(&*view, &changed, &[])?, ended))
        });
        let (rows, ended) = found.await?;
        self.tables.amend(rows).await?;
        let end = |claim: Claim| async move {
            let operator = Caller { name: Some("operator".into()), ..Caller::default() };
            self.claims.end_by(&operator, &claim.owner, claim.id()).await
        };
        stream::iter(ended).map(Ok).try_for_each_concurrent(CHANGED_AT_ONCE, end).await
    }
}
