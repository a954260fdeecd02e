//! The operator's listings: they have one entry for each sharded root, and none for its shards.

use super::{Sharding, pages::Listed};
use cluster_core::{
    Pin, PinKey, PinKind, PinKindFilter, StatusFilter,
    pinset::search::{FoundPins, PinSearch},
    ports::{
        BoxFuture, BoxStream, PinsetApi, StatusApi,
        cluster_api::{Answer, ApiError, GlobalPinStatus, Pages, Scope},
        consensus::Etag,
        ipfs_connector::RepoStat,
        pinset_api::{EventPage, EventStart},
        status_api::{FoundStatuses, Totals},
    },
    shards::{Record, RootCount},
};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::sync::Arc;

/// Wraps the ports that show the pinset as it is stored.
pub(crate) struct WithRoots(pub(crate) Arc<Sharding>);

/// Whose pins a listing has.
#[derive(Clone, Copy)]
pub(super) enum Owners {
    All,
    /// Only what the operator has asked for.
    Operator,
}

impl Listed for Pin {
    type Query = Owners;

    fn pin(&self) -> &Pin {
        self
    }

    async fn of_root(
        sharding: &Arc<Sharding>,
        record: &Record,
        owners: Owners,
    ) -> Result<Option<Self>, ApiError> {
        match (owners, record.to_pin()) {
            (Owners::Operator, Some(listed)) => Ok(sharding.own_pin(listed.key()).await?.map(|(own, _)| own)),
            (_, listed) => Ok(listed),
        }
    }
}

impl Listed for GlobalPinStatus {
    type Query = (StatusFilter, Scope);

    fn pin(&self) -> &Pin {
        &self.pin
    }

    async fn of_root(
        sharding: &Arc<Sharding>,
        record: &Record,
        (filter, scope): Self::Query,
    ) -> Result<Option<Self>, ApiError> {
        let mut status = sharding.status_of(record, scope).await?;
        status.peers.retain(|on| filter.matches(on.status));
        Ok(Some(status).filter(|status| !status.peers.is_empty()))
    }
}

impl WithRoots {
    /// A follower has no claims, and lists the shards that it may hold.
    fn shows_roots(&self) -> bool {
        self.0.is_used() && !self.0.roster.is_follower
    }

    async fn shown(&self, key: &PinKey) -> Result<Option<Record>, ApiError> {
        if self.shows_roots() { self.0.shown(key.clone()).await } else { Ok(None) }
    }

    /// Tells a volunteer what each shard belongs to, and how much of that it holds.
    fn with_named_shards(&self, stored: Pages<GlobalPinStatus>) -> Pages<GlobalPinStatus> {
        let sharding = self.0.clone();
        let named = async move {
            let known = sharding.known_shards();
            let counted = known.clone();
            let names = sharding.pinset.view(move |view| counted.names(view)).await?;
            let name_shards = move |mut page: Vec<GlobalPinStatus>| {
                for status in page.iter_mut().filter(|status| status.pin.options.name.is_empty()) {
                    if let Some(name) = known.place_of(&status.pin.key()).and_then(|place| names.get(place)) {
                        status.pin.options.name.clone_from(name);
                    }
                }
                page
            };
            let pages: Pages<GlobalPinStatus> = stored.map_ok(name_shards).boxed();
            Ok::<_, ApiError>(pages)
        };
        stream::once(named).try_flatten().boxed()
    }

    fn pins(&self, stored: Pages<Pin>, kinds: PinKindFilter, owners: Owners) -> Pages<Pin> {
        if self.shows_roots() { self.0.with_roots(stored, kinds, owners) } else { stored }
    }
}

impl PinsetApi for WithRoots {
    fn allocation(&self, key: PinKey) -> Answer<'_, (Pin, Etag)> {
        if !self.shows_roots() {
            return self.0.pinset.allocation(key);
        }
        Box::pin(async move {
            match self.shown(&key).await? {
                // An edit by the operator makes a pin of its own, and is checked against the stored one.
                Some(record) if record.is_derived => {
                    let stored = self.0.pinset.pin_of(key).await?;
                    Ok((
                        record.to_pin().ok_or(ApiError::NotPinned)?,
                        stored.map_or(record.etag(), |(_, etag)| etag),
                    ))
                }
                Some(record) => Ok((record.to_pin().ok_or(ApiError::NotPinned)?, record.etag())),
                None => self.0.pinset.allocation(key).await,
            }
        })
    }

    fn allocations(&self, kinds: PinKindFilter) -> Pages<Pin> {
        self.pins(self.0.pinset.allocations(kinds), kinds, Owners::All)
    }

    fn search_pins(&self, search: PinSearch, after: Option<Vec<u8>>, limit: usize) -> Answer<'_, FoundPins> {
        if !self.shows_roots() {
            return self.0.pinset.search_pins(search, after, limit);
        }
        Box::pin(async move {
            let stored = |after, limit| -> Answer<'_, _> {
                let found = self.0.pinset.search_pins(search.clone(), after, limit);
                Box::pin(async move { found.await.map(|found| (found.pins, found.next)) })
            };
            let (pins, next) = self.0.page_with_roots(&search, (after, limit), Owners::All, &stored).await?;
            Ok(FoundPins { pins, next })
        })
    }

    /// An export has the shards, so that Go IPFS Cluster can keep them too.
    fn pinset_at_once(&self, kinds: PinKindFilter) -> Pages<Pin> {
        self.0.pinset.pinset_at_once(kinds)
    }

    fn events(
        &self,
        start: EventStart,
        follow: bool,
    ) -> Answer<'_, BoxStream<'static, Result<EventPage, ApiError>>> {
        self.0.pinset.events(start, follow)
    }

    fn own_pin(&self, key: PinKey) -> Answer<'_, (Pin, Etag)> {
        if !self.shows_roots() {
            return self.0.pinset.own_pin(key);
        }
        Box::pin(async move { self.0.own_pin(key).await?.ok_or(ApiError::NotPinned) })
    }

    fn requested_pins(&self) -> Pages<Pin> {
        self.pins(self.0.pinset.requested_pins(), PinKindFilter::ALL, Owners::Operator)
    }

    fn own_part_of_export(&self, line: Pin) -> Answer<'_, Option<Pin>> {
        self.0.pinset.own_part_of_export(line)
    }
}

impl StatusApi for WithRoots {
    fn status(&self, key: PinKey, scope: Scope) -> Answer<'_, GlobalPinStatus> {
        if !self.shows_roots() {
            return self.0.status.status(key, scope);
        }
        Box::pin(async move {
            match self.shown(&key).await? {
                Some(record) => self.0.status_of(&record, scope).await,
                None => self.0.status.status(key, scope).await,
            }
        })
    }

    fn status_all(&self, filter: StatusFilter, scope: Scope) -> Pages<GlobalPinStatus> {
        let stored = self.0.status.status_all(filter, scope);
        match (self.0.is_used(), self.0.roster.is_follower) {
            (false, _) => stored,
            (true, true) => self.with_named_shards(stored),
            (true, false) => self.0.with_roots(stored, PinKindFilter::ALL, (filter, scope)),
        }
    }

    fn search_statuses(
        &self,
        search: PinSearch,
        filter: StatusFilter,
        scope: Scope,
        after: Option<Vec<u8>>,
        limit: usize,
    ) -> Answer<'_, FoundStatuses> {
        if !self.shows_roots() {
            return self.0.status.search_statuses(search, filter, scope, after, limit);
        }
        Box::pin(async move {
            let stored = |after, limit| -> Answer<'_, _> {
                let found = self.0.status.search_statuses(search.clone(), filter, scope, after, limit);
                Box::pin(async move { found.await.map(|found| (found.statuses, found.next)) })
            };
            let (statuses, next) =
                self.0.page_with_roots(&search, (after, limit), (filter, scope), &stored).await?;
            Ok(FoundStatuses { statuses, next })
        })
    }

    fn recover(&self, key: PinKey, scope: Scope) -> Answer<'_, GlobalPinStatus> {
        Box::pin(async move {
            let Some(record) = self.shown(&key).await? else {
                return self.0.status.recover(key, scope).await;
            };
            self.0.recover(&record).await?;
            self.status(key, scope).await
        })
    }

    fn recover_all(&self, scope: Scope) -> Pages<GlobalPinStatus> {
        self.0.status.recover_all(scope)
    }

    fn totals(&self) -> Answer<'_, Totals> {
        Box::pin(async move {
            let mut totals = self.0.status.totals().await?;
            if self.shows_roots() {
                let count = self.0.pinset.view(RootCount::read).await?;
                if totals.kinds.iter().all(|(kind, _)| *kind != PinKind::Meta) {
                    totals.kinds.push((PinKind::Meta, 0));
                }
                for (kind, total) in &mut totals.kinds {
                    match kind {
                        PinKind::Data => *total = total.saturating_sub(count.hidden()),
                        PinKind::Meta => *total += count.roots,
                        _ => {}
                    }
                }
                totals.kinds.retain(|(_, total)| *total > 0);
            }
            Ok(totals)
        })
    }

    fn repo_stats(&self) -> BoxFuture<'_, Vec<RepoStat>> {
        self.0.status.repo_stats()
    }
}
