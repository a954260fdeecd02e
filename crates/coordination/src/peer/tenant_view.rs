//! The cluster as one tenant sees it. The APIs use this in place of the peer, so their handlers need not know of tenants.

use super::Peer;
use crate::{
    ownership::{claims::Details, tenant_pins::TenantPins},
    pinset_reader::filtered,
};
use cluster_core::{
    Cid, Metric, Multiaddr, PeerId, Pin, PinKey, PinKind, PinKindFilter, StatusFilter, TrackerStatus,
    access::Caller,
    claims::Claim,
    metric::PING,
    pinset::search::{FoundPins, PinSearch},
    ports::{
        AddApi, BoxFuture, BoxStream, BrowseApi, ClaimApi, ClusterApi, MembershipApi, NameApi, OperatorApi,
        RepairApi, TenantApi,
        add_api::{AddInputError, AddPiece, AddReport, AddRequest},
        browse_api::{EventPage, EventStart, FoundStatuses, Totals},
        cluster_api::{
            Alert, ApiError, ConnectGraph, GlobalPinStatus, IpfsPath, PeerInfo, PinRequest, Removal, RepoGc,
            Scope,
        },
        consensus::{CrdtHealth, Etag, Precondition, RaftHealth, RequestId},
        files_api::FilesApi,
        ipfs_connector::RepoStat,
        repair_api::{ContentHealth, Drain, Figure, Order, RebalancePlan},
        swarm::Traffic,
        tenant_api::Reservation,
    },
};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::{cmp::Reverse, collections::BTreeMap, future::ready, sync::Arc};

type Answer<'a, T> = BoxFuture<'a, Result<T, ApiError>>;
type Pages<T> = BoxStream<'static, Result<Vec<T>, ApiError>>;

#[derive(Clone)]
pub(super) struct TenantView {
    pub(super) peer: Arc<Peer>,
    pub(super) own: TenantPins,
}

/// The routes refuse these already.
macro_rules! refused {
    ($($name:ident($($argument:ty),*) -> $answer:ty;)*) => {$(
        fn $name(&self, $(_: $argument),*) -> Answer<'_, $answer> {
            Box::pin(ready(Err(ApiError::NotForTenant("only the operator may do this".to_owned()))))
        }
    )*};
}

fn passing(mut statuses: Vec<GlobalPinStatus>, filter: StatusFilter) -> Vec<GlobalPinStatus> {
    statuses.retain(|status| status.peers.iter().any(|peer| filter.matches(peer.status)));
    statuses
}

impl ClusterApi for TenantView {
    fn operator(&self) -> Result<&dyn OperatorApi, ApiError> {
        self.peer.operator()
    }

    fn tenants(&self) -> Result<&dyn TenantApi, ApiError> {
        self.peer.tenants()
    }

    fn files(&self) -> Result<&dyn FilesApi, ApiError> {
        self.peer.files()
    }

    fn names(&self) -> Result<&dyn NameApi, ApiError> {
        self.peer.names()
    }

    fn own_claims(&self) -> Option<&dyn ClaimApi> {
        Some(self)
    }

    fn check_readable(&self) -> Answer<'_, ()> {
        self.peer.check_readable()
    }

    fn read_barrier(&self) -> Answer<'_, ()> {
        self.peer.read_barrier()
    }

    fn pin(&self, request: PinRequest) -> Answer<'_, (Pin, Etag)> {
        self.peer.pin(request)
    }

    fn unpin(
        &self,
        key: PinKey,
        precondition: Precondition,
        id: Option<RequestId>,
        by: Caller,
    ) -> Answer<'_, Pin> {
        self.peer.unpin(key, precondition, id, by)
    }

    fn resolve(&self, path: IpfsPath) -> Answer<'_, Cid> {
        self.peer.resolve(path)
    }

    fn allocation(&self, key: PinKey) -> Answer<'_, (Pin, Etag)> {
        Box::pin(async move {
            let claim = self.own.pinset.shown_claim(&self.own.owner, key).await?;
            let etag = claim.as_ref().map(Claim::etag);
            self.own.pins(claim.into_iter().collect()).await?.pop().zip(etag).ok_or(ApiError::NotPinned)
        })
    }

    fn requested_pin(&self, key: PinKey) -> Answer<'_, Option<Pin>> {
        Box::pin(async move {
            Ok(self.peer.claims.own_pin(self.own.owner.clone(), key).await?.map(|(pin, _)| pin))
        })
    }

    fn requested_pins(&self) -> Pages<Pin> {
        let requested = |claim: Claim| (claim.is_live() && claim.is_request()).then_some(claim.pin);
        self.own.all().map_ok(move |page| page.into_iter().filter_map(requested).collect()).boxed()
    }

    fn allocations(&self, filter: PinKindFilter) -> Pages<Pin> {
        let own = self.own.clone();
        let pins = move |claims| {
            let own = own.clone();
            async move { own.pins(if filter.matches(PinKind::Data) { claims } else { Vec::new() }).await }
        };
        self.own.all().and_then(pins).boxed()
    }

    fn status(&self, key: PinKey, scope: Scope) -> Answer<'_, GlobalPinStatus> {
        Box::pin(self.own.status(key.clone(), scope, self.peer.status(key, scope)))
    }

    fn status_all(&self, filter: StatusFilter, scope: Scope) -> Pages<GlobalPinStatus> {
        let own = self.own.clone();
        let statuses = move |claims| {
            let own = own.clone();
            async move { Ok(passing(own.statuses(claims, scope).await?, filter)) }
        };
        self.own.all().and_then(statuses).boxed()
    }

    fn recover(&self, key: PinKey, scope: Scope) -> Answer<'_, GlobalPinStatus> {
        Box::pin(self.own.status(key.clone(), scope, self.peer.recover(key, scope)))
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
}

impl BrowseApi for TenantView {
    fn search_pins(&self, search: PinSearch, after: Option<Vec<u8>>, limit: usize) -> Answer<'_, FoundPins> {
        Box::pin(async move {
            let (claims, next) = self.own.search(search, after, limit).await?;
            Ok(FoundPins { pins: self.own.pins(claims).await?, next })
        })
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

    fn pinset_at_once(&self, kinds: PinKindFilter) -> Pages<Pin> {
        self.allocations(kinds)
    }

    fn totals(&self) -> Answer<'_, Totals> {
        Box::pin(async move {
            let (mut pages, mut pins, mut statuses, mut peers) =
                (self.own.all(), 0, BTreeMap::new(), BTreeMap::new());
            while let Some(claims) = pages.try_next().await? {
                pins += claims.iter().filter(|claim| claim.is_live()).count() as u64;
                for status in self.own.statuses(claims, Scope::Local).await? {
                    status.peers.iter().for_each(|here| *statuses.entry(here.status).or_default() += 1);
                    status.pin.allocations.iter().for_each(|peer| *peers.entry(*peer).or_default() += 1);
                }
            }
            let kinds = (pins > 0).then_some((PinKind::Data, pins)).into_iter().collect();
            Ok(Totals { kinds, statuses: statuses.into_iter().collect(), peers: peers.into_iter().collect() })
        })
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
}

impl AddApi for TenantView {
    fn add(
        &self,
        request: AddRequest,
        pieces: BoxStream<'static, Result<AddPiece, AddInputError>>,
    ) -> Result<BoxStream<'static, Result<AddReport, ApiError>>, ApiError> {
        self.peer.add(request, pieces)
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
            let (claims, request, replaces) =
                (&self.peer.claims, cluster_runtime::random().max(1), pin.options.pin_update.take());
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
            Box::pin(self.peer.claims.replace(old.ok_or(ApiError::NotPinned)?, new, None)).await.map(drop)
        })
    }

    fn release(&self, claim: Claim, by: Caller) -> Answer<'_, ()> {
        let details = Details { request: Some(claim.request), ..Details::default() };
        Box::pin(async move { self.peer.claims.release(&by, &claim, details).await })
    }

    fn statuses(&self, claims: Vec<Claim>) -> Answer<'_, Vec<GlobalPinStatus>> {
        Box::pin(self.own.statuses(claims, Scope::Cluster))
    }

    fn reserve(&self) -> Box<dyn Reservation> {
        let TenantPins { owner, tenant, pinset, .. } = &self.own;
        self.peer.pin_service.reservations.begin(pinset, owner.clone(), tenant.quota)
    }
}

impl MembershipApi for TenantView {
    fn id(&self) -> BoxFuture<'_, PeerInfo> {
        self.peer.id()
    }

    fn peers(&self, with_silent: bool) -> BoxStream<'static, Result<PeerInfo, ApiError>> {
        self.peer.peers(with_silent)
    }

    fn raft_health(&self) -> Result<RaftHealth, ApiError> {
        self.peer.raft_health()
    }

    /// Pings have the addresses that the Pinning Service API names as delegates.
    fn metrics(&self, name: &str) -> Vec<Metric> {
        if name == PING { self.peer.metrics(name) } else { Vec::new() }
    }

    fn repo_stats(&self) -> BoxFuture<'_, Vec<RepoStat>> {
        Box::pin(async move {
            let usage = self.own.pinset.usage(self.own.owner.clone(), 0).await.ok();
            let storage_max = self.own.tenant.quota.max_bytes.unwrap_or(u64::MAX);
            usage.map(|usage| RepoStat { repo_size: usage.bytes, storage_max }).into_iter().collect()
        })
    }

    fn traffic(&self) -> Vec<(String, Traffic)> {
        Vec::new()
    }

    fn alerts(&self) -> Vec<Alert> {
        Vec::new()
    }

    fn metric_names(&self) -> Vec<String> {
        Vec::new()
    }

    refused! {
        add_peer(PeerId, Vec<Multiaddr>) -> PeerInfo;
        remove_peer(PeerId, Removal) -> ();
        connect_graph() -> ConnectGraph;
        crdt_health() -> CrdtHealth;
        set_voter(PeerId, bool) -> ();
        collect_garbage(Scope) -> Vec<RepoGc>;
    }
}

impl RepairApi for TenantView {
    refused! {
        content_health() -> ContentHealth;
        counted_pins(Figure, Option<PinKey>, usize) -> FoundPins;
        order(Order) -> ();
        drain(PeerId) -> Drain;
        plan_rebalance() -> RebalancePlan;
    }
}
