//! Makes, changes and removes tenants, and reports what they use (reference/tenants.md).

mod removal;
mod request_limits;

use crate::{Contact, Pinning, Tables, pages, pinset_reader::PinsetReader, roster::Roster};
use cluster_core::{
    Pin, PinKey,
    access::{Caller, Scopes},
    claims::{Act, Owner, usage},
    naming,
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
    pub(crate) tables: Arc<Tables>,
    pub(crate) contact: Arc<Contact>,
    pub(crate) limits: RequestLimits,
}

fn existing(rows: &Rows, name: &Owner) -> Result<Tenant, ApiError> {
    let found = rows.get::<Tenants>(name).filter(|tenant| tenant.removed.is_none());
    found.ok_or_else(|| ApiError::NotFound(format!("there is no tenant named {name}")))
}

/// Returns the row of a tenant, and the revocation of all tokens with its name.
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

    async fn names_of(&self, name: Owner) -> Result<usize, ApiError> {
        self.pinset.read(move |store| Ok(naming::read::labels(&*store.snapshot()?, &name)?.len())).await
    }

    async fn account(&self, name: Owner) -> Result<Account, ApiError> {
        let tenant = existing(&self.roster.rows(), &name)?;
        let usage = self.pinset.usage(name.clone(), self.roster.members().len()).await?;
        Ok(Account { name, tenant, usage })
    }
}

impl TenantApi for Tenancy {
    fn create(&self, name: Owner, edit: Edit) -> BoxFuture<'_, Result<Account, ApiError>> {
        Box::pin(async move {
            let left =
                self.pinset.usage(name.clone(), 0).await?.pins + self.names_of(name.clone()).await? as u64;
            let write = |known: &Rows| {
                let impossible = |cause| Err(ApiError::Impossible { what: "create the tenant", cause });
                match known.get::<Tenants>(&name) {
                    Some(Tenant { removed: None, .. }) => impossible(format!("there is one named {name}")),
                    Some(_) if left > 0 => impossible(format!(
                        "{left} pins or names of the last {name} are still being removed; try again soon"
                    )),
                    _ => {
                        let mut tenant = Tenant { created: now(), ..Tenant::default() };
                        edit(&mut tenant);
                        Ok(without_tokens(known, &name, &tenant))
                    }
                }
            };
            self.tables.write(write).await?;
            self.account(name).await
        })
    }

    fn edit(&self, name: Owner, edit: Edit) -> BoxFuture<'_, Result<Account, ApiError>> {
        Box::pin(async move {
            let write = |known: &Rows| {
                let mut tenant = existing(known, &name)?;
                edit(&mut tenant);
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
            let write = |known: &Rows| {
                Ok(without_tokens(known, &name, &Tenant { removed: Some(now()), ..existing(known, &name)? }))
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
            let account =
                |(name, tenant)| Ok(Account { usage: usage::now(&*view, &name, peers)?, name, tenant });
            rows.list::<Tenants>().filter(|(_, tenant)| tenant.removed.is_none()).map(account).collect()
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
            None => rows.list::<Tenants>().collect(),
        };
        let (mut tenants, today) = (tenants.into_iter(), Day::of(now()));
        pages::stream(move || {
            let Some((name, tenant)) = tenants.next() else { return Ok(None) };
            let (view, last) = (store.snapshot()?, last.min(tenant.removed.map_or(today, Day::of)));
            let current = usage::now(&*view, &name, peers)?;
            let days = usage::by_day(&*view, &name, first.max(Day::of(tenant.created)), last)?.into_iter();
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
                return self.pinning.unpin(key, Default::default(), None, by).await;
            }
            by.check(Scopes::ADMIN, "end the pins of tenants and names")?;
            let pin = self.pinning.act_on(key, Act::Force).await?;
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
