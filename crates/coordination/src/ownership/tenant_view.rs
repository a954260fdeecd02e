//! The cluster as one tenant sees it. The APIs get these ports in place of the operator's, so their handlers need not know of tenants.

use super::{
    claims::{ClaimService, Details},
    tenant_pins::TenantPins,
};
use crate::pinset_reader::filtered;
use cluster_core::{
    Pin, PinKey, PinKind, PinKindFilter, StatusFilter, TrackerStatus,
    access::Caller,
    claims::{Claim, read},
    pinset::search::{FoundPins, PinSearch},
    ports::{
        BoxFuture, BoxStream, ClaimApi, ClusterApi, PinsetApi, StatusApi,
        cluster_api::{Answer, ApiError, GlobalPinStatus, OptionalPorts, Pages, PinRequest, Scope},
        consensus::{Etag, Precondition},
        ipfs_connector::RepoStat,
        pinset_api::{EventPage, EventStart},
        status_api::{FoundStatuses, Totals},
        tenant_api::Reservation,
    },
};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

#[derive(Clone)]
pub(super) struct TenantView {
    pub(super) claims: Arc<ClaimService>,
    pub(super) own: TenantPins,
}

impl TenantView {
    /// The routes refuse what is the operator's. Leaving its ports out guards against a route that forgets to.
    pub(super) fn of(self, whole: &ClusterApi) -> ClusterApi {
        let view = Arc::new(self);
        let all = &whole.optional;
        ClusterApi {
            consistency: whole.consistency.clone(),
            peers: whole.peers.clone(),
            pins: whole.pins.clone(),
            pinset: view.clone(),
            statuses: view.clone(),
            uploads: whole.uploads.clone(),
            optional: OptionalPorts {
                own_claims: Some(view),
                audit: all.audit.clone(),
                content: all.content.clone(),
                endpoints: all.endpoints.clone(),
                files: all.files.clone(),
                names: all.names.clone(),
                restores: all.restores.clone(),
                shards: all.shards.clone(),
                tenants: all.tenants.clone(),
                tokens: all.tokens.clone(),
                ..OptionalPorts::default()
            },
        }
    }
}

fn passing(mut statuses: Vec<GlobalPinStatus>, filter: StatusFilter) -> Vec<GlobalPinStatus> {
    statuses.retain(|status| status.peers.iter().any(|peer| filter.matches(peer.status)));
    statuses
}

impl PinsetApi for TenantView {
    fn allocation(&self, key: PinKey) -> Answer<'_, (Pin, Etag)> {
        Box::pin(async move {
            let etag =
                self.own.pinset.shown_claim(&self.own.owner, key.clone()).await?.as_ref().map(Claim::etag);
            let claim = self.own.pinset.named_claim(self.own.owner.clone(), key).await?;
            self.own.pins(claim.into_iter().collect()).await?.pop().zip(etag).ok_or(ApiError::NotPinned)
        })
    }

    fn allocations(&self, filter: PinKindFilter) -> Pages<Pin> {
        let own = self.own.clone();
        let pins = move |mut claims: Vec<Claim>| {
            let own = own.clone();
            claims.retain(|claim| filter.matches(claim.pin.kind));
            async move { own.pins(claims).await }
        };
        self.own.all().and_then(pins).boxed()
    }

    fn search_pins(&self, search: PinSearch, after: Option<Vec<u8>>, limit: usize) -> Answer<'_, FoundPins> {
        Box::pin(async move {
            let (claims, next) = self.own.search(search, after, limit).await?;
            Ok(FoundPins { pins: self.own.pins(claims).await?, next })
        })
    }

    fn pinset_at_once(&self, kinds: PinKindFilter) -> Pages<Pin> {
        self.allocations(kinds)
    }

    fn events(
        &self,
        start: EventStart,
        follow: bool,
    ) -> Answer<'_, BoxStream<'static, Result<EventPage, ApiError>>> {
        Box::pin(async move {
            let own = self.own.clone();
            let pages = self.own.pinset.changes(start, follow).await?;
            Ok(filtered(pages, move |events| own.clone().events(events)))
        })
    }

    fn requested_pin(&self, key: PinKey) -> Answer<'_, Option<Pin>> {
        Box::pin(async move {
            Ok(self.own.pinset.requested_by(self.own.owner.clone(), key).await?.map(|(pin, _)| pin))
        })
    }

    fn requested_pins(&self) -> Pages<Pin> {
        let requested = |claim: Claim| (claim.is_live() && claim.is_request()).then_some(claim.pin);
        self.own.all().map_ok(move |page| page.into_iter().filter_map(requested).collect()).boxed()
    }
}

impl StatusApi for TenantView {
    fn status(&self, key: PinKey, scope: Scope) -> Answer<'_, GlobalPinStatus> {
        Box::pin(self.own.status(key.clone(), scope, self.own.status.status(key, scope)))
    }

    fn status_all(&self, filter: StatusFilter, scope: Scope) -> Pages<GlobalPinStatus> {
        let own = self.own.clone();
        let statuses = move |claims| {
            let own = own.clone();
            async move { Ok(passing(own.statuses(claims, scope).await?, filter)) }
        };
        self.own.all().and_then(statuses).boxed()
    }

    fn search_statuses(
        &self,
        search: PinSearch,
        filter: StatusFilter,
        scope: Scope,
        after: Option<Vec<u8>>,
        limit: usize,
    ) -> Answer<'_, FoundStatuses> {
        Box::pin(async move {
            let (claims, next) = self.own.search(search, after, limit).await?;
            Ok(FoundStatuses { statuses: passing(self.own.statuses(claims, scope).await?, filter), next })
        })
    }

    fn recover(&self, key: PinKey, scope: Scope) -> Answer<'_, GlobalPinStatus> {
        Box::pin(async move {
            self.own.sharding.recover_for(&self.own.owner, key.clone()).await?;
            self.own.status(key.clone(), scope, self.own.status.recover(key, scope)).await
        })
    }

    fn recover_all(&self, scope: Scope) -> Pages<GlobalPinStatus> {
        let failed = StatusFilter::of(&[TrackerStatus::PinError, TrackerStatus::UnexpectedlyUnpinned]);
        let view = self.clone();
        let retry = move |failed: GlobalPinStatus| {
            let view = view.clone();
            async move { Ok(vec![view.recover(failed.pin.key(), scope).await?]) }
        };
        self.status_all(failed, scope)
            .map_ok(|page| stream::iter(page).map(Ok))
            .try_flatten()
            .and_then(retry)
            .boxed()
    }

    fn totals(&self) -> Answer<'_, Totals> {
        Box::pin(async move {
            let mut pages = self.own.all();
            let mut kinds = vec![(PinKind::Data, 0), (PinKind::Meta, 0)];
            let mut statuses = BTreeMap::new();
            let mut peers = BTreeMap::new();
            while let Some(claims) = pages.try_next().await? {
                for (kind, pins) in &mut kinds {
                    *pins += claims.iter().filter(|claim| claim.is_live() && claim.pin.kind == *kind).count()
                        as u64;
                }
                for status in self.own.statuses(claims, Scope::Local).await? {
                    status.peers.iter().for_each(|here| *statuses.entry(here.status).or_default() += 1);
                    status.pin.allocations.iter().for_each(|peer| *peers.entry(*peer).or_default() += 1);
                }
            }
            kinds.retain(|(_, pins)| *pins > 0);
            Ok(Totals { kinds, statuses: statuses.into_iter().collect(), peers: peers.into_iter().collect() })
        })
    }

    fn repo_stats(&self) -> BoxFuture<'_, Vec<RepoStat>> {
        Box::pin(async move {
            let usage = self.own.pinset.usage(self.own.owner.clone(), 0).await.ok();
            let storage_max = self.own.tenant.quota.max_bytes.unwrap_or(u64::MAX);
            usage.map(|usage| RepoStat { repo_size: usage.bytes, storage_max }).into_iter().collect()
        })
    }
}

impl ClaimApi for TenantView {
    fn claims(&self, keys: Vec<PinKey>) -> Pages<Claim> {
        let is_request = |claim: &Claim| claim.is_listed() && claim.is_request();
        if keys.is_empty() {
            return self
                .own
                .requests()
                .map_ok(move |page| page.into_iter().filter(is_request).collect())
                .boxed();
        }
        let TenantPins { pinset, owner, .. } = self.own.clone();
        Box::pin(stream::once(async move {
            let mut claims = Vec::new();
            for key in keys {
                claims
                    .extend(pinset.claims_on(key, Some(owner.clone())).await?.into_iter().filter(is_request));
            }
            claims.sort_by_key(|claim| Reverse(claim.pin.created));
            Ok(claims)
        }))
    }

    fn claim(&self, mut pin: Pin, old: Option<Claim>, by: Caller) -> Answer<'_, Claim> {
        Box::pin(async move {
            let claims = &self.claims;
            let request = cluster_runtime::random().max(1);
            let replaces = pin.options.pin_update.take();
            pin.options.replication = claims.factors(&self.own.owner, pin.options.replication);
            let new = PinRequest {
                pin,
                expires_in: None,
                precondition: Precondition::None,
                request_id: None,
                replaces,
                by,
            };
            let pin = match old {
                Some(old) => Box::pin(claims.replace(old, new, Some(request))).await?,
                None => claims.pin(new, Details { request: Some(request), ..Details::default() }).await?.0,
            };
            Ok(Claim { request, ..Claim::new(self.own.owner.clone(), pin) })
        })
    }

    fn update(&self, new: PinRequest) -> Answer<'_, ()> {
        Box::pin(async move {
            let from = PinKey::from_cid(&new.pin.options.pin_update.ok_or(ApiError::NotPinned)?);
            let old = self.own.pinset.shown_claim(&self.own.owner, from).await?.filter(Claim::is_request);
            Box::pin(self.claims.replace(old.ok_or(ApiError::NotPinned)?, new, None)).await.map(drop)
        })
    }

    fn release(&self, claim: Claim, by: Caller) -> Answer<'_, ()> {
        let details = Details { request: Some(claim.request), ..Details::default() };
        Box::pin(async move { self.claims.release(&by, &claim, details).await })
    }

    fn statuses(&self, claims: Vec<Claim>) -> Answer<'_, Vec<GlobalPinStatus>> {
        Box::pin(self.own.statuses(claims, Scope::Cluster))
    }

    fn unfinished(&self) -> Answer<'_, BTreeSet<PinKey>> {
        Box::pin(async move {
            let mut pages = self.own.status.status_all(StatusFilter::unfinished(), Scope::Cluster);
            let mut unfinished = BTreeSet::new();
            while let Some(page) = pages.try_next().await? {
                let owner = self.own.owner.clone();
                let own = self.own.pinset.view(move |view| {
                    let claims = page.iter().map(|status| read::shown(view, &status.pin.key(), &owner));
                    claims.collect::<Result<Vec<_>, _>>()
                });
                unfinished.extend(own.await?.into_iter().flatten().map(|claim| claim.pin.key()));
            }
            Ok(unfinished)
        })
    }

    fn reserve(&self) -> Box<dyn Reservation> {
        let TenantPins { owner, tenant, pinset, .. } = &self.own;
        self.claims.pin_service.reservations.begin(pinset, owner.clone(), tenant.quota)
    }
}
