//! Shows a tenant's claims as pins, statuses and events. Nothing in them comes from another owner's claim on the same CID.

use crate::{
    Sharding,
    pinset_reader::{
        PinsetReader,
        pages::{self, PAGE, read_store},
    },
    status::{ClusterStatus, merge::bare},
};
use cluster_core::{
    PeerId, Pin, PinKey, StatusFilter, TrackerStatus, UnixMillis,
    claims::{Claim, Owner, read},
    pinset::{
        ChangeKind,
        search::{FoundPins, PinSearch},
    },
    ports::cluster_api::PinActivity,
    ports::{
        BoxStream, Datastore,
        cluster_api::{ApiError, GlobalPinStatus, PinStatusOnPeer, Scope},
        datastore::{Snapshot, StoreError},
        ipfs_connector::{says_no_room, says_not_fetched},
        pinset_api::Event,
    },
    tenant::Tenant,
};
use cluster_runtime::now;
use std::{collections::HashMap, sync::Arc};

/// Content that the cluster has is usually pinned within this time.
const EXPLAIN_AFTER: std::time::Duration = std::time::Duration::from_secs(3);

/// Reads for one tenant.
#[derive(Clone)]
pub(crate) struct TenantPins {
    pub(crate) owner: Owner,
    pub(crate) tenant: Tenant,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) status: Arc<ClusterStatus>,
    pub(crate) sharding: Arc<Sharding>,
}

impl TenantPins {
    /// Reads a page of the claims that the tenant sees as its pins. Failed ones are among them.
    pub(crate) async fn search(
        &self,
        search: PinSearch,
        after: Option<Vec<u8>>,
        limit: usize,
    ) -> Result<read::Page, ApiError> {
        let owner = self.owner.clone();
        self.pinset.view(move |view| read::search(view, &owner, &search, after, limit.max(1))).await
    }

    /// Streams all of them.
    pub(crate) fn all(&self) -> BoxStream<'static, Result<Vec<Claim>, ApiError>> {
        let owner = self.owner.clone();
        paged(self.pinset.store.clone(), move |view, after| {
            read::search(view, &owner, &PinSearch::default(), after, PAGE)
        })
    }

    /// Streams the live and the failed claims, newest first.
    pub(crate) fn requests(&self) -> BoxStream<'static, Result<Vec<Claim>, ApiError>> {
        let owner = self.owner.clone();
        paged(self.pinset.store.clone(), move |view, after| {
            read::listed(view, &owner, true, after.as_deref(), PAGE)
        })
    }

    /// Returns the pins of those of `claims` that are live.
    pub(crate) async fn pins(&self, mut claims: Vec<Claim>) -> Result<Vec<Pin>, ApiError> {
        claims.retain(Claim::is_live);
        let derived = self.derived(&claims).await?;
        Ok(claims
            .into_iter()
            .map(|claim| self.with_holders(derived.get(&claim.pin.key()), claim.pin))
            .collect())
    }

    async fn derived(&self, claims: &[Claim]) -> Result<HashMap<PinKey, Pin>, ApiError> {
        let keys = claims
            .iter()
            .filter(|claim| claim.is_live() && !claim.is_sharded())
            .map(|claim| claim.pin.key())
            .collect();
        Ok(self.pinset.pins_of(keys).await?.into_iter().map(|(pin, _)| (pin.key(), pin)).collect())
    }

    /// Gives `own` as many of the holders of the derived pin as it has asked for.
    fn with_holders(&self, derived: Option<&Pin>, mut own: Pin) -> Pin {
        if let (Some(derived), Ok(most)) = (derived, usize::try_from(own.options.replication.max)) {
            let holders = if derived.is_everywhere() {
                self.status.roster.own_members()
            } else {
                derived.allocations.clone()
            };
            own.allocations = holders.into_iter().take(most).collect();
        }
        own
    }

    /// Returns the status of each claim, in the same order.
    pub(crate) async fn statuses(
        &self,
        claims: Vec<Claim>,
        scope: Scope,
    ) -> Result<Vec<GlobalPinStatus>, ApiError> {
        let found = FoundPins { pins: self.derived(&claims).await?.into_values().collect(), next: None };
        let real = self.status.statuses_of_found(found, StatusFilter::ALL, scope).await?.statuses;
        let real: HashMap<_, _> = real.into_iter().map(|status| (status.pin.cid, status)).collect();
        let mut seen = Vec::new();
        for claim in claims {
            let real = match claim.is_live() && claim.is_sharded() {
                true => Box::pin(self.sharding.status_for(&claim, scope)).await?,
                false => real.get(&claim.pin.cid).cloned(),
            };
            seen.push(self.as_seen(real, claim));
        }
        Ok(seen)
    }

    /// Returns the status of a CID. If the tenant has pinned it, `real` asks the peers.
    pub(crate) async fn status(
        &self,
        key: PinKey,
        scope: Scope,
        real: impl Future<Output = Result<GlobalPinStatus, ApiError>>,
    ) -> Result<GlobalPinStatus, ApiError> {
        let Some(claim) = self.pinset.named_claim(self.owner.clone(), key.clone()).await? else {
            let roster = &self.status.roster;
            let mut peers = if scope == Scope::Local { vec![roster.local] } else { roster.peers_to_call() };
            peers.sort_by_cached_key(|peer| peer.to_base58());
            let unpinned =
                |peer| PinStatusOnPeer { status: TrackerStatus::Unpinned, ..self.status.template(peer) };
            return Ok(GlobalPinStatus {
                shards: None,
                pin: bare(&key),
                created: now(),
                peers: peers.into_iter().map(unpinned).collect(),
            });
        };
        let real = match claim.is_live() {
            true if claim.is_sharded() => Box::pin(self.sharding.status_for(&claim, scope)).await?,
            true => Some(real.await?),
            false => None,
        };
        Ok(self.as_seen(real, claim))
    }

    fn as_seen(&self, real: Option<GlobalPinStatus>, claim: Claim) -> GlobalPinStatus {
        let created = claim.pin.created_millis().unwrap_or_default();
        let requested = claim.pin.timestamp.unwrap_or_default().millis();
        let Some(real) = real.filter(|_| claim.is_live()) else {
            let (status, error) = match claim.failure() {
                Some(failure) => (TrackerStatus::PinError, failure.to_owned()),
                None => (TrackerStatus::PinQueued, String::new()),
            };
            let timestamp = claim.end.map_or(requested, |end| end.at);
            let here = PinStatusOnPeer {
                status,
                error,
                timestamp,
                ..self.status.template(self.status.roster.local)
            };
            return GlobalPinStatus { pin: claim.pin, created, peers: vec![here], shards: None };
        };
        // Until its size is known, the pin can still fail for the quota.
        let is_open = claim.size.is_none() && self.tenant.quota.max_bytes.is_some();
        let is_awaited = claim.size.is_none()
            && now().since(requested) >= EXPLAIN_AFTER
            && real.peers.iter().all(|on_peer| on_peer.status != TrackerStatus::Pinned);
        let takedown = self
            .status
            .roster
            .takedowns
            .has(&claim.pin.cid)
            .then_some("the operator has taken this content down");
        // Each holder of a root has only some of its shards.
        let pin = match &real.shards {
            Some(_) => Pin { allocations: real.pin.allocations.clone(), ..claim.pin },
            None => self.with_holders(Some(&real.pin), claim.pin),
        };
        let is_sharded = real.shards.is_some();
        let seen = |on_peer: PinStatusOnPeer| match on_peer.status {
            _ if pin.is_remote_for(&on_peer.peer) && !is_sharded => {
                PinStatusOnPeer { status: TrackerStatus::Remote, ..self.status.template(on_peer.peer) }
            }
            status => PinStatusOnPeer {
                status: if is_open && status == TrackerStatus::Pinned {
                    TrackerStatus::Pinning
                } else {
                    status
                },
                timestamp: on_peer.timestamp.max(requested),
                verified: on_peer.verified.filter(|at| *at >= requested),
                attempt_count: if status == TrackerStatus::Pinned { 1 } else { on_peer.attempt_count },
                size: if is_sharded { on_peer.size } else { claim.size.unwrap_or(0) },
                activity: self.activity_as_seen(&on_peer, requested),
                error: takedown
                    .or_else(|| is_awaited.then(|| self.why_waiting(&on_peer))?)
                    .map_or(on_peer.error, str::to_owned),
                ..on_peer
            },
        };
        GlobalPinStatus {
            peers: real.peers.into_iter().map(seen).collect(),
            pin,
            created,
            shards: real.shards,
        }
    }

    /// Leaves out the operator's gateways, and what happened for other owners before the claim was `created`.
    fn activity_as_seen(&self, on_peer: &PinStatusOnPeer, created: UnixMillis) -> Option<Box<PinActivity>> {
        let mut activity = on_peer.activity.clone()?;
        if let Some(fetch) = &mut activity.fetch {
            fetch.sources.retain(|source| source.parse::<PeerId>().is_ok());
            fetch.last_data = fetch.last_data.max(created);
        }
        activity.failed_at = activity.failed_at.filter(|at| *at >= created);
        if activity.failed_at.is_none() {
            activity.last_error.clear();
        } else if says_not_fetched(&activity.last_error) && !says_no_room(&activity.last_error) {
            "the content was not found".clone_into(&mut activity.last_error);
        }
        Some(activity)
    }

    /// Tells a tenant what it can do about content that no peer has. The holder's own error is advice for the operator.
    fn why_waiting(
        &self,
        PinStatusOnPeer { peer, status, error, .. }: &PinStatusOnPeer,
    ) -> Option<&'static str> {
        let ping = self.status.roster.last_ping(peer);
        let is_cut_off = ping.has_node(peer)
            && ping.report.is_some_and(|report| !report.public_node && !report.has_gateways);
        let has_given_up = says_not_fetched(error) && !says_no_room(error);
        if is_cut_off && (has_given_up || *status == TrackerStatus::Pinning) {
            Some(
                "waiting for the content: this peer is not on the public IPFS network, so what the cluster lacks must be uploaded",
            )
        } else {
            has_given_up.then_some("waiting for the content: nobody on the IPFS network has sent it. Keep a node that has it online, or upload it")
        }
    }

    /// Keeps the events of the tenant's claims, and the statuses of the CIDs that it has pinned.
    pub(crate) async fn events(self, events: Vec<Event>) -> Result<Vec<Event>, ApiError> {
        // It may have been suspended since the stream began.
        self.status.roster.tenant(&self.owner)?;
        let owner = self.owner.clone();
        let number = self.owner.number();
        let since = self.tenant.data_since;
        let own = read_store(&self.pinset.store, move |store| {
            let view = store.snapshot()?;
            let mut own = Vec::<Event>::new();
            for event in events {
                let is_own = match event.change.kind {
                    ChangeKind::Claim { owner, .. } => owner == number && event.time >= since,
                    ChangeKind::Status(state) if !state.is_removed() => {
                        read::shown(&*view, &event.change.key, &owner)?.is_some_and(|claim| {
                            claim.is_live() && claim.pin.created_at().millis() <= event.time
                        })
                    }
                    _ => false,
                };
                own.extend(is_own.then_some(event));
            }
            Ok(own)
        });
        own.await
    }
}

fn paged(
    store: Arc<dyn Datastore>,
    read: impl Fn(&dyn Snapshot, Option<Vec<u8>>) -> Result<read::Page, StoreError> + Send + 'static,
) -> BoxStream<'static, Result<Vec<Claim>, ApiError>> {
    let mut position = Some(None);
    pages::stream(move || {
        let Some(after) = position.take() else { return Ok(None) };
        let (claims, next) = read(&*store.snapshot()?, after)?;
        position = next.map(Some);
        Ok(Some(claims))
    })
}
