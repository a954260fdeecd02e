//! Makes, changes and removes tenants, and reports what they use (reference/tenants.md).

mod removal;
mod request_limits;

use crate::{
    Contact, Pinning, Tables, claims::ClaimService, pages, pinset_reader::PinsetReader, roster::Roster,
};
use cluster_core::{
    Pin, PinKey,
    access::{Caller, Scopes},
    capability::Capability,
    claims::{Action, Owner, TenantName, read, usage},
    ports::{
        BoxFuture, BoxStream, TenantApi,
        cluster_api::ApiError,
        tenant_api::{Account, Edit, UsedOnDay},
    },
    tables::{Rows, Tenants, Tokens, Write},
    tenant::{Day, Tenant},
};
use cluster_runtime::now;
use request_limits::RequestLimits;
use std::{collections::BTreeMap, sync::Arc};

/// Implements [`TenantApi`].
pub(crate) struct Tenancy {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) pinning: Arc<Pinning>,
    pub(crate) claims: Arc<ClaimService>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) contact: Arc<Contact>,
    pub(crate) limits: RequestLimits,
}

fn existing(rows: &Rows, name: &Owner) -> Result<Tenant, ApiError> {
    let found = rows.get::<Tenants>(name).filter(|tenant| tenant.removed.is_none());
    found.ok_or_else(|| ApiError::NotFound(format!("there is no tenant named {name}")))
}

/// Two peers that are apart can give one name to two tenants. It then stands for the older one.
fn resolve(rows: &Rows, name: &TenantName) -> Option<(Owner, Tenant)> {
    let (numbered, plain) = (format!("{name}@@"), name.with_number(0));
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

/// Returns the row of a tenant, and the revocation of all tokens with its ID.
fn without_tokens(rows: &Rows, name: &Owner, tenant: &Tenant) -> Vec<Write> {
    let tokens = rows.list::<Tokens>().filter(|(_, grant)| grant.tenant.as_ref() == Some(name));
    tokens
        .map(|(key, _)| Write::delete::<Tokens>(&key))
        .chain([Write::put::<Tenants>(name, tenant)])
        .collect()
}

impl Tenancy {
    /// Counts a request, or refuses it.
    pub(crate) fn admit(&self, name: &Owner, counts: bool) -> Result<Tenant, ApiError> {
        let tenant = self.roster.tenant(name)?;
        match tenant.max_requests {
            Some(limit) if !self.limits.take(name, limit, counts) => Err(ApiError::TooManyRequests { limit }),
            _ => Ok(tenant),
        }
    }

    async fn account(&self, name: Owner) -> Result<Account, ApiError> {
        let tenant = existing(&self.roster.rows(), &name)?;
        let usage = self.pinset.usage(name.clone(), self.roster.members().len()).await?;
        Ok(Account { name: self.label(&name), owner: name, tenant, usage })
    }
}

impl TenantApi for Tenancy {
    fn resolve(&self, name: &TenantName) -> Result<Owner, ApiError> {
        let found = name.as_id().or_else(|| Some(resolve(&self.roster.rows(), name)?.0));
        found.ok_or_else(|| ApiError::NotFound(format!("there is no tenant named {name}")))
    }

    fn label(&self, owner: &Owner) -> String {
        label(&self.roster.rows(), owner)
    }

    fn orphans(&self) -> BoxFuture<'_, Result<Vec<Account>, ApiError>> {
        let (rows, peers) = (self.roster.rows(), self.roster.members().len());
        Box::pin(self.pinset.read(move |store| {
            let view = store.snapshot()?;
            let account = |owner: Owner| {
                Ok(Account {
                    usage: usage::now(&*view, &owner, peers)?,
                    name: owner.full_id(),
                    owner,
                    tenant: Tenant::default(),
                })
            };
            read::owners(&*view)?
                .into_iter()
                .filter(|owner| !owner.is_operator() && !rows.has::<Tenants>(owner))
                .map(account)
                .collect()
        }))
    }

    fn create(&self, name: TenantName, edit: Edit) -> BoxFuture<'_, Result<Account, ApiError>> {
        Box::pin(async move {
            // A peer of 0.4.0 finds a tenant by its name only if that is its ID.
            let is_mixed = self.tables.require(Capability::ClaimsV2).await.is_err();
            let mut owner =
                name.as_id().unwrap_or_else(|| name.with_number(cluster_runtime::random().max(1)));
            let write = |known: &Rows| {
                let impossible = |cause| Err(ApiError::Impossible { what: "create the tenant", cause });
                match resolve(known, &owner.name()) {
                    Some((_, Tenant { removed: None, .. })) => {
                        return impossible(format!("there is one named {owner}"));
                    }
                    Some(_) if known.has::<Tenants>(&owner) => {
                        return impossible("the ID of a removed tenant is never used again".to_owned());
                    }
                    None if is_mixed && name.as_id().is_none() => owner = name.with_number(0),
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

    fn edit(&self, name: Owner, edit: Edit) -> BoxFuture<'_, Result<Account, ApiError>> {
        Box::pin(async move {
            let write = |known: &Rows| {
                let mut tenant = existing(known, &name)?;
                let before = tenant.replication;
                edit(&mut tenant);
                if tenant.replication != before {
                    tenant.replication_changed = Some(now());
                }
                Ok(vec![Write::put::<Tenants>(&name, &tenant)])
            };
            self.tables.write(write).await?;
            self.account(name).await
        })
    }

    fn remove(&self, name: Owner, force: bool) -> BoxFuture<'_, Result<(), ApiError>> {
        Box::pin(async move {
            if !force {
                Box::pin(removal::require_empty(&self.contact, &name)).await?;
            }
            let has_data = self.pinset.usage(name.clone(), 0).await?.pins > 0;
            let write = |known: &Rows| {
                let is_orphan = has_data && !known.has::<Tenants>(&name);
                let tenant = if is_orphan {
                    Tenant { created: now(), ..Tenant::default() }
                } else {
                    existing(known, &name)?
                };
                Ok(without_tokens(known, &name, &Tenant { removed: Some(now()), ..tenant }))
            };
            self.tables.write(write).await
        })
    }

    fn accounts(&self, only: Option<Owner>) -> BoxFuture<'_, Result<Vec<Account>, ApiError>> {
        if let Some(name) = only {
            return Box::pin(async move { Ok(vec![self.account(name).await?]) });
        }
        let (rows, peers) = (self.roster.rows(), self.roster.members().len());
        Box::pin(self.pinset.read(move |store| {
            let view = store.snapshot()?;
            let account = |(owner, tenant)| {
                Ok(Account {
                    usage: usage::now(&*view, &owner, peers)?,
                    name: label(&rows, &owner),
                    owner,
                    tenant,
                })
            };
            by_name(&rows).into_iter().filter(|(_, tenant)| tenant.removed.is_none()).map(account).collect()
        }))
    }

    fn usage_by_day(
        &self,
        only: Option<Owner>,
        first: Day,
        last: Day,
    ) -> BoxStream<'static, Result<Vec<UsedOnDay>, ApiError>> {
        let (rows, store, peers) =
            (self.roster.rows(), self.pinset.store.clone(), self.roster.members().len());
        let tenants = match only {
            Some(name) => match rows.get::<Tenants>(&name) {
                Some(tenant) => vec![(name, tenant)],
                None => {
                    return Box::pin(futures_util::stream::iter(
                        [existing(&rows, &name).map(|_| Vec::new())],
                    ));
                }
            },
            None => by_name(&rows),
        };
        let (mut tenants, today) = (tenants.into_iter(), Day::of(now()));
        pages::stream(move || {
            let Some((name, tenant)) = tenants.next() else { return Ok(None) };
            let (view, last) = (store.snapshot()?, last.min(tenant.removed.map_or(today, Day::of)));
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
            let claims = self.pinset.claims_on(key.clone(), None).await?;
            let live = claims.into_iter().filter(|claim| claim.is_live() && !claim.is_operators_pin());
            let ended = BTreeMap::from_iter(live.map(|claim| (claim.owner, claim.pin)));
            if ended.is_empty() || by.tenant.is_some() {
                return self.claims.unpin(key, Default::default(), None, by).await;
            }
            by.check(Scopes::ADMIN, "end the pins of tenants and names")?;
            let pin = self.claims.apply(key, Action::Force, Default::default()).await?;
            self.pinning.audit.record_pin(&by, "unpin", &pin);
            for (owner, pin) in ended.into_iter().filter(|(owner, _)| !owner.is_operator()) {
                let operator =
                    Caller { name: Some("operator".into()), tenant: Some(owner), ..Caller::default() };
                self.pinning.audit.record_pin(&operator, "unpin", &pin);
            }
            Ok(pin)
        })
    }
}
