//! Makes, changes and removes tenants, and reports what they use (reference/tenants.md).

mod rate_limit;
mod removal;
mod restore;

use super::{tenant_pins::TenantPins, tenant_view::TenantView};
use crate::{
    NameService, Sharding, SyncStatus, Tables,
    ownership::claims::ClaimService,
    pinset_reader::{PinsetReader, pages},
    roster::Roster,
};
use cluster_core::{
    Pin, PinKey,
    access::{Caller, Scopes},
    claims::{Action, Owner, TenantName, read, usage},
    ports::{
        BoxFuture, BoxStream, ClusterApi, TenantApi,
        cluster_api::ApiError,
        tenant_api::{Account, Edit, UsedOnDay},
    },
    release::Release,
    tables::{Rows, Tenants, Write},
    tenant::{Day, Tenant},
};
use cluster_runtime::{now, spawn};
use rate_limit::RequestLimits;
use std::{collections::BTreeMap, sync::Arc};

/// Implements [`TenantApi`].
pub(crate) struct TenantService {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) claims: Arc<ClaimService>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) sync_status: Arc<SyncStatus>,
    pub(crate) sharding: Arc<Sharding>,
    pub(crate) names: NameService,
    pub(crate) limits: RequestLimits,
}

fn no_such_tenant(name: impl std::fmt::Display) -> ApiError {
    ApiError::NotFound(format!("there is no tenant named {name}"))
}

fn existing(rows: &Rows, owner: &Owner) -> Result<Tenant, ApiError> {
    let found = rows.get::<Tenants>(owner).filter(|tenant| tenant.removed.is_none());
    found.ok_or_else(|| no_such_tenant(owner))
}

/// Two peers that are apart can give one name to two tenants. It then stands for the older one.
fn resolve(rows: &Rows, name: &TenantName) -> Option<(Owner, Tenant)> {
    let numbered = format!("{name}@@");
    let plain = name.with_number(0);
    let all = rows
        .starting_with::<Tenants>(&numbered)
        .chain(rows.get::<Tenants>(&plain).map(|tenant| (plain, tenant)));
    all.filter(|(owner, _)| owner.name() == *name)
        .min_by_key(|(_, tenant)| (tenant.removed.map(std::cmp::Reverse), tenant.created))
}

fn by_name(rows: &Rows) -> Vec<(Owner, Tenant)> {
    let mut all = Vec::from_iter(rows.list::<Tenants>());
    all.sort_by_cached_key(|(owner, tenant)| (owner.to_string(), tenant.created));
    all
}

/// See [`TenantApi::label`].
pub(crate) fn label(rows: &Rows, owner: &Owner) -> String {
    let has_name =
        owner.is_operator() || resolve(rows, &owner.name()).is_some_and(|(found, _)| found == *owner);
    if has_name { owner.to_string() } else { owner.full_id() }
}

impl TenantService {
    async fn accounts_of(&self, tenants: Vec<(Owner, Tenant)>) -> Result<Vec<Account>, ApiError> {
        let rows = self.roster.rows();
        let peers = self.roster.own_members().len();
        let accounts = self.pinset.view(move |view| {
            let account = |(owner, tenant)| {
                let usage = usage::now(view, &owner, peers)?;
                let name = label(&rows, &owner);
                Ok(Account { owner, name, tenant, usage })
            };
            tenants.into_iter().map(account).collect()
        });
        accounts.await
    }

    async fn account(&self, owner: Owner) -> Result<Account, ApiError> {
        let tenant = existing(&self.roster.rows(), &owner)?;
        Ok(self.accounts_of(vec![(owner, tenant)]).await?.swap_remove(0))
    }
}

impl TenantApi for TenantService {
    fn admit(&self, whole: &ClusterApi, owner: &Owner, counts: bool) -> Result<ClusterApi, ApiError> {
        let tenant = self.roster.tenant(owner)?;
        if let Some(limit) = tenant.max_requests.filter(|limit| !self.limits.take(owner, *limit, counts)) {
            return Err(ApiError::TooManyRequests { limit });
        }
        let pinset = self.pinset.clone();
        let status = self.claims.status.clone();
        let own =
            TenantPins { owner: owner.clone(), tenant, pinset, status, sharding: self.sharding.clone() };
        Ok(TenantView { claims: self.claims.clone(), own }.of(whole))
    }

    fn owners(&self, keys: Vec<PinKey>) -> BoxFuture<'_, Result<Vec<Vec<(String, String)>>, ApiError>> {
        let rows = self.roster.rows();
        Box::pin(self.pinset.view(move |view| {
            let owners_of = |key| {
                let claims = cluster_core::claims::read::on(view, key, None)?.into_iter().filter(|claim| {
                    claim.is_live() && !claim.owner.is_operator() && claim.owner.shard_record().is_none()
                });
                Ok(Vec::from_iter(std::collections::BTreeSet::from_iter(
                    claims.map(|claim| (label(&rows, &claim.owner), claim.pin.options.name)),
                )))
            };
            keys.iter().map(owners_of).collect()
        }))
    }

    fn resolve(&self, name: &TenantName) -> Result<Owner, ApiError> {
        let found = name.as_id().or_else(|| Some(resolve(&self.roster.rows(), name)?.0));
        found.ok_or_else(|| no_such_tenant(name))
    }

    fn label(&self, owner: &Owner) -> String {
        label(&self.roster.rows(), owner)
    }

    fn orphans(&self) -> BoxFuture<'_, Result<Vec<Account>, ApiError>> {
        Box::pin(async move {
            let mut owners = self.pinset.view(read::owners).await?;
            owners.retain(|owner| !owner.is_operator() && !self.roster.rows().has::<Tenants>(owner));
            self.accounts_of(owners.into_iter().map(|owner| (owner, Tenant::default())).collect()).await
        })
    }

    fn create(&self, name: TenantName, edit: Edit) -> BoxFuture<'_, Result<Account, ApiError>> {
        Box::pin(async move {
            let owner = name.as_id().unwrap_or_else(|| name.with_number(cluster_runtime::random().max(1)));
            let write = |known: &Rows| {
                let impossible = |cause| Err(ApiError::Impossible { what: "create the tenant", cause });
                match resolve(known, &owner.name()) {
                    _ if owner.shard_record().is_some() => {
                        return impossible("this name is reserved".to_owned());
                    }
                    Some((_, Tenant { removed: None, .. })) => {
                        return impossible(format!("there is one named {owner}"));
                    }
                    Some(_) if known.has::<Tenants>(&owner) => {
                        return impossible(
                            "the ID of a removed tenant is never used again, except by `tenant restore`"
                                .to_owned(),
                        );
                    }
                    _ => {}
                }
                let mut tenant = Tenant {
                    created: now(),
                    replication_changed: name.as_id().map(|_| now()),
                    ..Tenant::default()
                };
                edit(&mut tenant);
                Ok(vec![Write::put::<Tenants>(&owner, &tenant)])
            };
            self.tables.write(write).await?;
            self.account(owner).await
        })
    }

    fn edit(&self, owner: Owner, edit: Edit) -> BoxFuture<'_, Result<Account, ApiError>> {
        Box::pin(async move {
            let may_rank = self.roster.require(Release::V0_7).await.is_ok();
            let write = |known: &Rows| {
                let before = existing(known, &owner)?;
                let mut tenant = before.clone();
                edit(&mut tenant);
                tenant.note_changes(&before, now(), may_rank);
                if tenant.replication.is_some() && tenant.data_since.0 == 0 {
                    // This edit can win over a concurrent one without a rank, whose replication the claims already have. So
                    // they must follow this row too, except those of 0.4.0, which do not say whether they asked for fewer copies.
                    tenant.replication_changed.get_or_insert(tenant.created);
                }
                Ok(vec![Write::put::<Tenants>(&owner, &tenant)])
            };
            self.tables.write(write).await?;
            self.account(owner).await
        })
    }

    fn remove(&self, owner: Owner, force: bool) -> BoxFuture<'_, Result<(), ApiError>> {
        // In a task of its own, so that a client that goes away leaves no tenant suspended.
        let removed = spawn(removal::remove(self.sync_status.clone(), owner, force));
        Box::pin(async move { removed.await.map_err(|_| ApiError::Stopping)? })
    }

    fn restore(&self, owner: Owner, by: Caller) -> BoxFuture<'_, Result<Account, ApiError>> {
        Box::pin(async move {
            // In a task of its own, so that a client that goes away leaves no pin behind.
            let restored = spawn(restore::restore(self.names.clone(), owner.clone(), by));
            restored.await.map_err(|_| ApiError::Stopping)??;
            self.account(owner).await
        })
    }

    fn accounts(&self, only: Option<Owner>) -> BoxFuture<'_, Result<Vec<Account>, ApiError>> {
        if let Some(owner) = only {
            return Box::pin(async move { Ok(vec![self.account(owner).await?]) });
        }
        let all = by_name(&self.roster.rows()).into_iter();
        Box::pin(self.accounts_of(all.filter(|(_, tenant)| tenant.removed.is_none()).collect()))
    }

    fn usage_by_day(
        &self,
        only: Option<Owner>,
        first: Day,
        last: Day,
    ) -> BoxStream<'static, Result<Vec<UsedOnDay>, ApiError>> {
        let rows = self.roster.rows();
        let store = self.pinset.store.clone();
        let peers = self.roster.own_members().len();
        let mut tenants = by_name(&rows);
        tenants.retain(|(owner, _)| only.as_ref().is_none_or(|only| only == owner));
        if let Some(owner) = only.filter(|_| tenants.is_empty()) {
            return Box::pin(futures_util::stream::iter([Err(no_such_tenant(owner))]));
        }
        let mut tenants = tenants.into_iter();
        let today = Day::of(now());
        pages::stream(move || {
            let Some((name, tenant)) = tenants.next() else { return Ok(None) };
            let view = store.snapshot()?;
            let last = last.min(tenant.removed.map_or(today, Day::of));
            let current = usage::now(&*view, &name, peers)?;
            let days = usage::by_day(&*view, &name, first.max(Day::of(tenant.created)), last)?.into_iter();
            let name = label(&rows, &name);
            Ok(Some(
                days.map(|(day, peak)| {
                    (name.clone(), day, if day == today { peak.at_least(current) } else { peak })
                })
                .collect(),
            ))
        })
    }

    fn unpin_by_force(&self, key: PinKey, by: Caller) -> BoxFuture<'_, Result<Pin, ApiError>> {
        Box::pin(async move {
            let root = match by.tenant {
                None => self.sharding.unpin(&key, &Default::default(), &by, true).await?,
                Some(_) => None,
            };
            let claims = self.pinset.claims_on(key.clone(), None).await?;
            let live = claims.into_iter().filter(|claim| claim.is_live() && !claim.is_operators_pin());
            let ended = BTreeMap::from_iter(live.map(|claim| (claim.owner, claim.pin)));
            if let Some(root) = root.filter(|_| ended.is_empty()) {
                return Ok(root);
            } else if ended.is_empty() || by.tenant.is_some() {
                return Box::pin(self.claims.unpin_any_type(key, by)).await;
            }
            by.check(Scopes::ADMIN, "end the pins of tenants and names")?;
            let pin = self.claims.apply(key, Action::Force, Default::default()).await?;
            self.claims.pin_service.audit.record_pin(&by, "unpin", &pin);
            for (owner, pin) in ended.into_iter().filter(|(owner, _)| !owner.is_operator()) {
                let operator =
                    Caller { name: Some("operator".into()), tenant: Some(owner), ..Caller::default() };
                self.claims.pin_service.audit.record_pin(&operator, "unpin", &pin);
            }
            self.claims.end_go_parts(&pin, Some(&by)).await;
            Ok(pin)
        })
    }
}
