//! A fake cluster with a pinset in memory. Tests set the statuses of its pins.

use cluster_core::{
    Cid, Metric, Multiaddr, PeerId, Pin, PinKey, PinKind, PinKindFilter, StatusFilter, TrackerStatus,
    UnixMillis, UnixSeconds,
    metric::UnixNanos,
    pinset::search::{FoundPins, PinSearch, SearchOrder},
    ports::{
        AddApi, BoxFuture, BoxStream, BrowseApi, ClusterApi, MembershipApi, RepairApi,
        add_api::{AddInputError, AddPiece, AddReport, AddRequest},
        browse_api::{EventPage, EventStart, FoundStatuses, Totals},
        cluster_api::{
            Alert, ApiError, ConnectGraph, GlobalPinStatus, IpfsPath, PeerInfo, PinRequest, PinStatusOnPeer,
            Removal, RepoGc, Scope,
        },
        consensus::{CrdtHealth, Etag, Precondition, RaftHealth, RequestId},
        ipfs_connector::RepoStat,
        repair_api::{ContentHealth, Drain, Figure, Order, RebalancePlan},
        swarm::Traffic,
    },
};
use futures_util::{StreamExt, stream};
use std::{
    collections::BTreeMap,
    sync::{
        Mutex,
        atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed},
    },
};

/// The creation time of new pins.
pub(crate) const NOW: u64 = 1_769_854_830;

/// A fake cluster of two peers, in which the first peer holds every pin.
#[derive(Default)]
pub(crate) struct Pinset {
    pins: Mutex<BTreeMap<PinKey, (Pin, TrackerStatus)>>,
    /// Whether the peer reports that its pinset is not ready to be read.
    pub(crate) is_unready: AtomicBool,
    /// Total number of pins returned by `search_pins`.
    pub(crate) read: AtomicUsize,
}

/// Creates a CID from a number. The CID includes its content (identity hash).
pub(crate) fn cid(number: usize) -> Cid {
    let text = format!("{number:08}");
    Cid::new_v1(0x55, multihash::Multihash::wrap(0, text.as_bytes()).unwrap())
}

/// Creates a peer ID from one byte.
fn peer(seed: u8) -> PeerId {
    PeerId::from_multihash(multihash::Multihash::wrap(0, &[8, 1, 18, 4, seed, seed, seed, seed]).unwrap())
        .unwrap()
}

impl Pinset {
    /// Inserts a pin directly into the pinset, simulating a change made by another client or peer.
    pub(crate) fn add(&self, cid: Cid, name: &str, seconds: Option<u64>, status: TrackerStatus) {
        let mut pin =
            Pin { timestamp: seconds.map(UnixSeconds), allocations: vec![peer(1)], ..Pin::new(cid) };
        pin.options.name = name.to_owned();
        self.put(pin, status);
    }

    pub(crate) fn put(&self, pin: Pin, status: TrackerStatus) {
        self.pins.lock().unwrap().insert(pin.key(), (pin, status));
    }

    pub(crate) fn pin_of(&self, cid: Cid) -> Option<Pin> {
        self.pins.lock().unwrap().get(&PinKey::from_cid(&cid)).map(|(pin, _)| pin.clone())
    }

    fn status_of(&self, key: &PinKey) -> GlobalPinStatus {
        let pins = self.pins.lock().unwrap();
        let (pin, status) =
            pins.get(key).cloned().unwrap_or_else(|| (Pin::new(key.cid()), TrackerStatus::Unpinned));
        let on = |seed, status| PinStatusOnPeer {
            peer: peer(seed),
            peername: format!("peer {seed}").into(),
            ipfs_peer_id: None,
            ipfs_peer_addresses: [].into(),
            status,
            timestamp: UnixMillis(0),
            error: if status == TrackerStatus::PinError { "no space".to_owned() } else { String::new() },
            attempt_count: 0,
            priority_pin: false,
            surplus: String::new(),
            size: 0,
            verified: None,
        };
        let created = pin.timestamp.unwrap_or_default().millis();
        GlobalPinStatus { pin, created, peers: vec![on(1, status), on(2, TrackerStatus::Remote)] }
    }
}

impl ClusterApi for Pinset {
    fn check_readable(&self) -> BoxFuture<'_, Result<(), ApiError>> {
        Box::pin(std::future::ready(if self.is_unready.load(Relaxed) {
            Err(ApiError::NotReady)
        } else {
            Ok(())
        }))
    }

    fn pin(&self, pin_request: PinRequest) -> BoxFuture<'_, Result<(Pin, Etag), ApiError>> {
        let mut pin = pin_request.pin;
        if let Some(from) = pin.options.pin_update {
            let mut source = self.pin_of(from).unwrap();
            if !pin.options.name.is_empty() {
                source.options.name.clone_from(&pin.options.name);
            }
            source.options.pin_update = Some(from);
            pin = Pin { cid: pin.cid, ..source };
        }
        pin.allocations = vec![peer(1)];
        pin.timestamp = Some(UnixSeconds(NOW));
        // Start as `Unpinned`, as if the allocated peer had not received the pin yet.
        self.put(pin.clone(), TrackerStatus::Unpinned);
        Box::pin(async { Ok((pin, Etag::of(b""))) })
    }

    fn unpin(
        &self,
        key: PinKey,
        _: Precondition,
        _: Option<RequestId>,
        _: cluster_core::access::Caller,
    ) -> BoxFuture<'_, Result<Pin, ApiError>> {
        let removed = self.pins.lock().unwrap().remove(&key);
        Box::pin(async { removed.map(|(pin, _)| pin).ok_or(ApiError::NotPinned) })
    }

    fn allocation(&self, key: PinKey) -> BoxFuture<'_, Result<(Pin, Etag), ApiError>> {
        let found = self.pin_of(key.cid()).map(|pin| (pin, Etag::of(b"")));
        Box::pin(async { found.ok_or(ApiError::NotPinned) })
    }

    fn status(&self, key: PinKey, scope: Scope) -> BoxFuture<'_, Result<GlobalPinStatus, ApiError>> {
        assert_eq!(scope, Scope::Cluster);
        let status = self.status_of(&key);
        Box::pin(async { Ok(status) })
    }

    fn status_all(
        &self,
        filter: StatusFilter,
        _: Scope,
    ) -> BoxStream<'static, Result<Vec<GlobalPinStatus>, ApiError>> {
        let keys: Vec<PinKey> = self.pins.lock().unwrap().keys().cloned().collect();
        let mut all: Vec<_> = keys.iter().map(|key| self.status_of(key)).collect();
        all.iter_mut().for_each(|status| status.peers.retain(|peer| filter.matches(peer.status)));
        all.retain(|status| !status.peers.is_empty());
        // As in a real cluster, the statuses of other peers come with only a part of the pin.
        for GlobalPinStatus { pin, .. } in &mut all {
            *pin = Pin { allocations: pin.allocations.clone(), ..Pin::new(pin.cid) };
        }
        stream::iter([Ok(all)]).boxed()
    }

    fn read_barrier(&self) -> BoxFuture<'_, Result<(), ApiError>> {
        unreachable!()
    }

    fn resolve(&self, _: IpfsPath) -> BoxFuture<'_, Result<Cid, ApiError>> {
        unreachable!()
    }

    fn allocations(&self, _: PinKindFilter) -> BoxStream<'static, Result<Vec<Pin>, ApiError>> {
        unreachable!()
    }

    fn recover(&self, _: PinKey, _: Scope) -> BoxFuture<'_, Result<GlobalPinStatus, ApiError>> {
        unreachable!()
    }

    fn recover_all(&self, _: Scope) -> BoxStream<'static, Result<Vec<GlobalPinStatus>, ApiError>> {
        unreachable!()
    }
}

impl BrowseApi for Pinset {
    /// In this fake, the pagination position is an offset into the results.
    fn search_pins(
        &self,
        search: PinSearch,
        after: Option<Vec<u8>>,
        limit: usize,
    ) -> BoxFuture<'_, Result<FoundPins, ApiError>> {
        let pins = self.pins.lock().unwrap();
        let mut found: Vec<Pin> =
            pins.values().map(|(pin, _)| pin).filter(|pin| search.matches(pin)).cloned().collect();
        if search.order == SearchOrder::Newest {
            found.retain(|pin| pin.timestamp.is_some());
            found.sort_by_key(|pin| std::cmp::Reverse((pin.created_second(), pin.key())));
        }
        let start = after.map_or(0, |after| usize::from_be_bytes(after.try_into().unwrap()));
        // Return short pages on purpose: the contract of `search_pins` allows it, so callers must cope.
        let end = found.len().min(start + limit.min(7));
        self.read.fetch_add(end - start, Relaxed);
        let next = (end < found.len()).then(|| end.to_be_bytes().to_vec());
        Box::pin(async move { Ok(FoundPins { pins: found[start..end].to_vec(), next }) })
    }

    fn totals(&self) -> BoxFuture<'_, Result<Totals, ApiError>> {
        let total =
            |kind| self.pins.lock().unwrap().values().filter(|(pin, _)| pin.kind == kind).count() as u64;
        let kinds = [PinKind::Data, PinKind::Meta].map(|kind| (kind, total(kind))).to_vec();
        Box::pin(async { Ok(Totals { kinds, ..Totals::default() }) })
    }

    fn search_statuses(
        &self,
        _: PinSearch,
        _: StatusFilter,
        _: Scope,
        _: Option<Vec<u8>>,
        _: usize,
    ) -> BoxFuture<'_, Result<FoundStatuses, ApiError>> {
        unreachable!()
    }

    fn pinset_at_once(&self, _: PinKindFilter) -> BoxStream<'static, Result<Vec<Pin>, ApiError>> {
        unreachable!()
    }

    fn events(
        &self,
        _: EventStart,
        _: bool,
    ) -> BoxFuture<'_, Result<BoxStream<'static, Result<EventPage, ApiError>>, ApiError>> {
        unreachable!()
    }
}

impl MembershipApi for Pinset {
    fn metrics(&self, name: &str) -> Vec<Metric> {
        assert_eq!(name, "ping");
        let ping = |seed: u8| Metric {
            name: name.to_owned(),
            peer: peer(seed),
            value: format!(r#"{{"peer_name":"x","ipfs_addresses":["/dns4/{seed}.example/tcp/4001"]}}"#),
            expires: UnixNanos(i64::MAX),
            valid: true,
            weight: 0,
            partitionable: false,
            received_at: UnixNanos(0),
        };
        vec![ping(1), ping(2)]
    }

    fn id(&self) -> BoxFuture<'_, PeerInfo> {
        unreachable!()
    }

    fn peers(&self, _: bool) -> BoxStream<'static, Result<PeerInfo, ApiError>> {
        unreachable!()
    }

    fn add_peer(&self, _: PeerId, _: Vec<Multiaddr>) -> BoxFuture<'_, Result<PeerInfo, ApiError>> {
        unreachable!()
    }

    fn remove_peer(&self, _: PeerId, _: Removal) -> BoxFuture<'_, Result<(), ApiError>> {
        unreachable!()
    }

    fn connect_graph(&self) -> BoxFuture<'_, Result<ConnectGraph, ApiError>> {
        unreachable!()
    }

    fn crdt_health(&self) -> BoxFuture<'_, Result<CrdtHealth, ApiError>> {
        unreachable!()
    }

    fn raft_health(&self) -> Result<RaftHealth, ApiError> {
        unreachable!()
    }

    fn set_voter(&self, _: PeerId, _: bool) -> BoxFuture<'_, Result<(), ApiError>> {
        unreachable!()
    }

    fn traffic(&self) -> Vec<(String, Traffic)> {
        unreachable!()
    }

    fn alerts(&self) -> Vec<Alert> {
        unreachable!()
    }

    fn metric_names(&self) -> Vec<String> {
        unreachable!()
    }

    fn collect_garbage(&self, _: Scope) -> BoxFuture<'_, Result<Vec<RepoGc>, ApiError>> {
        unreachable!()
    }

    fn repo_stats(&self) -> BoxFuture<'_, Vec<RepoStat>> {
        unreachable!()
    }
}

impl RepairApi for Pinset {
    fn content_health(&self) -> BoxFuture<'_, Result<ContentHealth, ApiError>> {
        unreachable!()
    }

    fn counted_pins(
        &self,
        _: Figure,
        _: Option<PinKey>,
        _: usize,
    ) -> BoxFuture<'_, Result<FoundPins, ApiError>> {
        unreachable!()
    }

    fn order(&self, _: Order) -> BoxFuture<'_, Result<(), ApiError>> {
        unreachable!()
    }

    fn drain(&self, _: PeerId) -> BoxFuture<'_, Result<Drain, ApiError>> {
        unreachable!()
    }

    fn plan_rebalance(&self) -> BoxFuture<'_, Result<RebalancePlan, ApiError>> {
        unreachable!()
    }
}

impl AddApi for Pinset {
    fn add(
        &self,
        _: AddRequest,
        _: BoxStream<'static, Result<AddPiece, AddInputError>>,
    ) -> Result<BoxStream<'static, Result<AddReport, ApiError>>, ApiError> {
        unreachable!()
    }
}
