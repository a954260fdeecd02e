//! The names of removed tenants. Their keys stay for as long as `tenant restore` works (reference/tenants.md#removing-a-tenant).

use std::collections::{BTreeMap, BTreeSet};

use cluster_core::{
    UnixMillis,
    claims::{Claim, Label, Owner},
    naming::{Name, Version, index::List},
    pinset::removed::KEPT_FOR,
    ports::{cluster_api::ApiError, name_api::NameRef},
    tables::{Names, Tenants, stored},
};
use cluster_runtime::now;
use futures_util::FutureExt;

use super::{NameService, publish::next_sequence};

/// Returns whether the row of a name still stays at `time`, whose tenant was `removed` then. A followed name has no key to keep.
fn keeps_key(name: &Name, removed: UnixMillis, time: UnixMillis) -> bool {
    name.key.is_some() && time.since(removed) < KEPT_FOR
}

impl NameService {
    /// Removes the versions and the domains of removed tenants, and later their keys. Those of unknown owners stay.
    pub(super) async fn purge_tenants(&self) -> Result<usize, ApiError> {
        if !self.tables.is_first_writer() {
            return Ok(0);
        }
        let removals = BTreeMap::from_iter(
            self.roster
                .rows()
                .list::<Tenants>()
                .filter_map(|(owner, it)| Some((owner.number(), it.removed?))),
        );
        self.remove_domains(&|_, to| to.owner.is_some_and(|owner| removals.contains_key(&owner))).await?;
        let count = removals.len();
        let time = self.roster.expiry_time();
        let due = self.pinset.view(move |view| {
            let mut due = BTreeSet::new();
            for (owner, removed) in removals {
                for row in List::Owned.under(view, &owner.to_be_bytes())? {
                    let Some(name) = stored::row::<Names>(view, &row)? else { continue };
                    if !keeps_key(&name, removed, time) || !name.claims().is_empty() {
                        due.insert(row);
                    }
                }
            }
            Ok(due)
        });
        self.for_each_name("remove a tenant's name", due.await?, &|name| self.purge(name).boxed()).await;
        Ok(count)
    }

    async fn purge(&self, name: Name) -> Result<(), ApiError> {
        let Some(removed) = self.claims.settings(&name.owner).removed else {
            return Ok(());
        };
        if !keeps_key(&name, removed, self.roster.expiry_time()) {
            return self.remove_name(None, &name).await;
        }
        self.remove_domains_of(&name).await?;
        let drop_versions = |name: &mut Name| {
            // The tenant may have been restored meanwhile.
            if self.is_removed(&name.owner) {
                name.drop_versions(now());
            }
            Ok(())
        };
        self.change(&name, &drop_versions).await.map(drop)
    }

    /// Finds a published name.
    pub(crate) async fn published(&self, owner: &Owner, label: &Label) -> Result<Option<Name>, ApiError> {
        self.find(&NameRef { owner: owner.clone(), label: label.clone(), suffix: String::new() }).await
    }

    /// Makes the `claims` of a restored tenant, oldest first, versions of its name again. They get new numbers.
    pub(crate) async fn restore_versions(&self, name: &Name, claims: &[Claim]) -> Result<(), ApiError> {
        let insert = |name: &mut Name| {
            let kept = name.claims();
            for claim in claims.iter().filter(|claim| !kept.contains(&claim.id())) {
                let version = Version {
                    sequence: next_sequence(name)?,
                    time: claim.pin.created_millis().unwrap_or_else(now),
                    cid: claim.pin.cid,
                    claim: claim.request,
                    restores: None,
                    by: String::new(),
                };
                name.versions.insert(version, false);
            }
            Ok(())
        };
        self.change(name, &insert).await.map(drop)
    }
}
