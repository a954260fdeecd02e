//! `pin restore` of a sharded root: a new record claims the same shards, on their former holders.

use super::Sharding;
use crate::pinset_reader::pages::PINS_PER_CALL;
use cluster_core::{
    Cid, Pin, PinKey,
    access::{Caller, Scopes},
    claims::Owner,
    pinset::removed::{self, Removed},
    ports::{
        RestoreApi,
        cluster_api::{Answer, ApiError, Pages},
        datastore::{Snapshot, StoreError},
        restore_api::Presence,
    },
    shards::{Record, State, read},
};
use cluster_runtime::{now, random};
use futures_util::{FutureExt, StreamExt, TryStreamExt};
use std::{collections::BTreeSet, sync::Arc};

/// The port for undo, which passes on to `whole` what is not about shards.
pub(crate) struct RestoresWithRoots {
    pub(crate) sharding: Arc<Sharding>,
    pub(crate) whole: Arc<dyn RestoreApi>,
}

impl Sharding {
    /// Makes a new record for the shards of a removed one.
    pub(super) async fn revive(&self, old: &Record) -> Result<Record, ApiError> {
        let mut options = old.options.clone();
        options.expire_at.take_if(|at| at.millis() <= self.roster.dating_time());
        let record = old.revived(random(), options, self.roster.local, self.roster.dating_time());
        self.claim_as(&record, old).await.map(|()| record)
    }

    /// Stores a new `record`, and claims for it what the `old` one had.
    pub(super) async fn claim_as(&self, record: &Record, old: &Record) -> Result<(), ApiError> {
        self.create(record).await?;
        // The job would read the manifest, which a collection may have taken.
        let parts = self.parts(old).await?;
        self.claim_stored(record, &parts, &mut self.measure_rooms().await).await?;

        // A conversion may still rely on the whole form.
        let Some(root) = old.root.as_ref().map(PinKey::from_cid) else { return Ok(()) };
        let forms = self.pinset.claims_on(root, Some(old.owner())).await?;
        match forms.into_iter().find(|form| form.is_live() || form.was_released()) {
            Some(form) => self.claim_released_form(record, form.pin).await,
            None => Ok(()),
        }
    }

    /// A root that was last removed as a whole pin comes back as one.
    async fn restorable(&self, root: PinKey) -> Result<Option<Record>, ApiError> {
        self.pinset
            .view(move |view| {
                let whole = removed::get(view, &root, now())?.filter(|removed| !removed.pin.is_claimed);
                let records = read::of_root(view, &root)?;
                let is_later = |record: &Record| {
                    // A whole pin that a conversion has made is as old as the root, so its time says nothing.
                    let was_joined =
                        records.iter().any(|it| it.state == State::Replaced && it.is_later_than(record));
                    whole
                        .as_ref()
                        .is_none_or(|it| !was_joined && it.pin.created_at().millis() <= record.changed)
                };
                Ok(read::restorable(view, &root, now())?.filter(is_later))
            })
            .await
    }
}

/// Leaves out the roots that are `listed` already, and the whole pins that a conversion has removed.
fn without_roots(
    view: &dyn Snapshot,
    page: Vec<Removed>,
    listed: &BTreeSet<Cid>,
) -> Result<Vec<Removed>, StoreError> {
    let mut others = Vec::new();
    for removed in page {
        if !listed.contains(&removed.pin.cid) && read::of_operator(view, &removed.pin.key())?.is_none() {
            others.push(removed);
        }
    }
    Ok(others)
}

impl RestoreApi for RestoresWithRoots {
    fn removed(&self, tenant: Option<Owner>) -> Pages<Removed> {
        if tenant.is_some() || !self.sharding.is_used() {
            return self.whole.removed(tenant);
        }
        let sharding = self.sharding.clone();
        let whole = self.whole.removed(None);
        let open = async move {
            let records = sharding.pinset.view(read::ended).await?;
            let mut roots = Vec::new();
            let mut skipped = BTreeSet::new();
            for root in records.iter().filter(|it| it.state == State::Removed).filter_map(|it| it.root) {
                let record =
                    sharding.restorable(PinKey::from_cid(&root)).await?.filter(|_| skipped.insert(root));
                roots.extend(record.and_then(|it| {
                    Some(Removed { pin: it.to_pin()?, at: it.changed, owner: Owner::Operator })
                }));
            }
            let skipped = Arc::new(skipped);
            let others = whole.and_then(move |page| {
                let sharding = sharding.clone();
                let skipped = skipped.clone();
                async move { sharding.pinset.view(move |view| without_roots(view, page, &skipped)).await }
            });
            Ok::<_, ApiError>(futures_util::stream::iter([Ok(roots)]).chain(others))
        };
        open.into_stream().try_flatten().boxed()
    }

    fn restore(&self, key: PinKey, by: Caller) -> Answer<'_, Pin> {
        Box::pin(async move {
            let sharding = &self.sharding;
            if by.tenant.is_some() || !sharding.is_used() {
                return self.whole.restore(key, by).await;
            }
            sharding.catch_up().await?;
            if sharding.current(key.clone()).await?.is_some_and(|record| !record.is_derived) {
                return super::impossible("restore the pin", "it is in the pinset");
            }
            let Some(old) = sharding.restorable(key.clone()).await? else {
                return self.whole.restore(key, by).await;
            };
            by.check(Scopes::PIN, "pin")?;
            sharding.roster.takedowns.check(&key.cid())?;
            let record = sharding.revive(&old).await?;
            let pin = record.to_pin().ok_or(ApiError::NotPinned)?;
            sharding.claims.pin_service.audit.record_pin(&by, "restore", &pin);
            Ok(pin)
        })
    }

    fn presence(&self, keys: Vec<PinKey>) -> Answer<'_, Vec<Presence>> {
        Box::pin(async move {
            let sharding = &self.sharding;
            let mut found = self.whole.presence(keys.clone()).await?;
            for (key, found) in keys.into_iter().zip(&mut found).filter(|_| sharding.is_used()) {
                let record = match sharding.current(key.clone()).await? {
                    None => sharding.restorable(key).await?,
                    current => current,
                };
                let Some(record) = record.filter(|it| it.layout.is_some() && *found != Presence::Whole)
                else {
                    continue;
                };
                let mut seen = BTreeSet::new();
                for parts in sharding.parts(&record).await?.chunks(PINS_PER_CALL) {
                    seen.extend(
                        self.whole
                            .presence(parts.iter().map(|it| PinKey::from_cid(&it.cid)).collect())
                            .await?,
                    );
                }
                *found = match (seen.first(), seen.last()) {
                    (Some(Presence::Gone), Some(Presence::Partial | Presence::Unknown | Presence::Whole)) => {
                        Presence::Partial
                    }
                    (least, _) => least.copied().unwrap_or(Presence::Unknown),
                };
            }
            Ok(found)
        })
    }
}
