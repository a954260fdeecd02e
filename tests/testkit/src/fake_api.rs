//! A fake peer that records calls and returns results set by the test.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a panic fails the test")]

pub mod pinset;

use cid::multihash::Multihash;
use cluster_core::{
    Cid, Metric, Multiaddr, PeerId, Pin, PinKey, PinKind, PinKindFilter, StatusFilter, TrackerStatus,
    UnixMillis,
    metric::{PING, UnixNanos},
    pinset::{
        Change, ChangeKind, TrackedState,
        search::{FoundPins, PinSearch},
    },
    ports::{
        AddApi, BoxFuture, BoxStream, ClusterApi, ConsistencyApi, HealthApi, MembershipApi, PeerApi, PinApi,
        PinsetApi, StatusApi,
        add_api::{AddInputError, AddPiece, AddReport, AddRequest, AddedEntry},
        cluster_api::{
            Answer, ApiError, GlobalPinStatus, IpfsPath, OptionalPorts, Pages, PeerInfo, PinRequest,
            PinStatusOnPeer, RepoGc, Scope,
        },
        consensus::{CrdtHealth, Etag, Precondition, RaftHealth, RequestId},
        health_api::{Alert, ConnectGraph, NetworkHealth},
        ipfs_connector::{IpfsId, RepoStat},
        membership_api::{Removal, TrustReport},
        pinset_api::{Event, EventPage, EventPosition, EventStart},
        status_api::{FoundStatuses, Totals},
        swarm::Traffic,
    },
};
use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use pinset::Pinset;
use std::sync::{
    Arc, LazyLock,
    atomic::{AtomicBool, Ordering::Relaxed},
};

/// An arbitrary valid CID, shared by the tests.
pub const CID: &str = "bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy";
/// The CID that the fake peer returns when it resolves an IPFS path.
pub const RESOLVED: &str = "bafkqaaa";
/// A CID for which status lookups always fail.
pub const FAILING: &str = "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn";

/// The peer behind an HTTP API under test.
#[derive(Default)]
pub struct FakeApi {
    calls: Mutex<Vec<String>>,
    requests: Mutex<Vec<PinRequest>>,
    failure: Mutex<Option<fn() -> ApiError>>,
    pins: Mutex<Option<Pages<Pin>>>,
    statuses: Mutex<Option<Pages<GlobalPinStatus>>>,
    garbage: Mutex<Vec<RepoGc>>,
    metrics: Mutex<Vec<Metric>>,
    events_are_endless: AtomicBool,
    raft: Mutex<Option<RaftHealth>>,
    add_request: Mutex<Option<AddRequest>>,
    added: Arc<Mutex<Vec<AddPiece>>>,
    not_ready: AtomicBool,
    pinset: Option<Arc<Pinset>>,
    is_for_benchmark: bool,
}

impl FakeApi {
    /// Creates a peer that pins, unpins and searches in `pinset`, instead of giving canned answers.
    pub fn with_pinset(pinset: Arc<Pinset>) -> Self {
        Self { pinset: Some(pinset), ..Self::default() }
    }

    /// Creates a peer that accepts pins without the cost of recording them.
    pub fn for_benchmark() -> Self {
        Self { is_for_benchmark: true, ..Self::default() }
    }

    /// Returns the ports that the fake implements. A request for another gets 501.
    pub fn ports(self: &Arc<Self>) -> Arc<ClusterApi> {
        Arc::new(ClusterApi {
            consistency: self.clone(),
            peers: self.clone(),
            pins: self.clone(),
            pinset: self.clone(),
            statuses: self.clone(),
            uploads: self.clone(),
            optional: OptionalPorts {
                health: Some(self.clone()),
                membership: Some(self.clone()),
                ..OptionalPorts::default()
            },
        })
    }

    /// Makes every call fail from now on.
    pub fn fail_with(&self, failure: fn() -> ApiError) {
        *self.failure.lock() = Some(failure);
    }

    /// Sets the pages that the next pinset listing returns.
    pub fn stream_pins(
        &self,
        pages: impl futures_util::Stream<Item = Result<Vec<Pin>, ApiError>> + Send + 'static,
    ) {
        *self.pins.lock() = Some(pages.boxed());
    }

    /// Sets the pages that the next status listing returns.
    pub fn stream_statuses(&self, pages: Vec<Result<Vec<GlobalPinStatus>, ApiError>>) {
        *self.statuses.lock() = Some(stream::iter(pages).boxed());
    }

    /// Sets the result of collecting garbage.
    pub fn set_garbage(&self, outcomes: Vec<RepoGc>) {
        *self.garbage.lock() = outcomes;
    }

    /// Sets the metrics to return. The fake also reports one alert per metric.
    pub fn set_metrics(&self, metrics: Vec<Metric>) {
        *self.metrics.lock() = metrics;
    }

    /// Makes the peer a member of a Raft cluster.
    pub fn set_raft(&self, health: RaftHealth) {
        *self.raft.lock() = Some(health);
    }

    /// Makes the peer report that its pinset is not ready to be read.
    pub fn unready(&self) {
        self.not_ready.store(true, Relaxed);
    }

    /// Makes the event stream stay open after its predefined events instead of ending.
    pub fn make_events_endless(&self) {
        self.events_are_endless.store(true, Relaxed);
    }

    /// Returns and clears the recorded calls.
    pub fn calls(&self) -> Vec<String> {
        std::mem::take(&mut self.calls.lock())
    }

    /// Removes and returns the most recent pin request that the fake peer received.
    pub fn pin_request(&self) -> PinRequest {
        self.requests.lock().pop().expect("a pin was requested")
    }

    /// Returns the last request to add content.
    pub fn add_request(&self) -> AddRequest {
        self.add_request.lock().take().expect("content was added")
    }

    /// Returns and clears the recorded upload pieces. Each file's content is merged into one piece.
    pub fn added(&self) -> Vec<AddPiece> {
        std::mem::take(&mut self.added.lock())
    }

    fn called(&self, call: String) -> Result<(), ApiError> {
        self.calls.lock().push(call);
        self.failure.lock().map_or(Ok(()), |failure| Err(failure()))
    }
}

/// Creates a peer ID from one byte. It is the same in every run.
pub fn peer(seed: u8) -> PeerId {
    let hash = Multihash::wrap(0, &[8, 1, 18, 4, seed, seed, seed, seed]).unwrap();
    PeerId::from_multihash(hash).unwrap()
}

/// Returns the status of a pin that one peer holds.
pub fn status_of(cid: Cid) -> GlobalPinStatus {
    GlobalPinStatus {
        shards: None,
        pin: Pin::new(cid),
        created: UnixMillis(1_769_854_830_000),
        peers: vec![PinStatusOnPeer {
            peer: peer(1),
            peername: "alpha".into(),
            ipfs_peer_id: None,
            ipfs_peer_addresses: [].into(),
            status: TrackerStatus::Pinned,
            timestamp: UnixMillis(1_769_854_830_000),
            error: String::new(),
            attempt_count: 0,
            priority_pin: false,
            surplus: String::new(),
            size: 0,
            verified: None,
            activity: None,
        }],
    }
}

/// Creates a valid metric of [`peer`]`(seed)`.
pub fn metric(name: &str, seed: u8) -> Metric {
    Metric {
        name: name.to_owned(),
        peer: peer(seed),
        value: "7".to_owned(),
        expires: UnixNanos(30_000_000_001),
        valid: true,
        weight: 7,
        partitionable: true,
        received_at: UnixNanos(5),
    }
}

/// Describes [`peer`]`(seed)`.
pub fn peer_info(seed: u8) -> PeerInfo {
    PeerInfo {
        id: peer(seed),
        addresses: Vec::new(),
        cluster_peers: vec![peer(seed)],
        cluster_peers_addresses: Vec::new(),
        version: "9.9.9".to_owned(),
        rpc_protocol_version: "/ipfscluster/1.0/rpc".to_owned(),
        peername: "alpha".to_owned(),
        ipfs: Ok(IpfsId { id: peer(seed), addresses: Vec::new() }),
        error: None,
    }
}

/// Returns the head of the fake CRDT.
pub fn head() -> Cid {
    "bafyreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy".parse().unwrap()
}

/// Returns the ETag of every pin.
pub fn etag() -> Etag {
    static ETAG: LazyLock<Etag> = LazyLock::new(|| Etag::of(b"value"));
    *ETAG
}

/// The fixed results of every search, as (CID, index) pairs. The fake peer returns at most two per page.
const FOUND: [(&str, u8); 3] = [(CID, 0), (RESOLVED, 1), (FAILING, 2)];

/// Returns the next page of `FOUND`. `after` is the one-byte index of the last entry already returned.
fn found(after: Option<Vec<u8>>, limit: usize) -> (Vec<Cid>, Option<Vec<u8>>) {
    let start = after.map_or(0, |after| usize::from(after[0]) + 1);
    let page: Vec<_> = FOUND.iter().skip(start).take(limit.min(2)).collect();
    let last = page.last().map_or(2, |(_, position)| *position);
    (page.into_iter().map(|(cid, _)| cid.parse().unwrap()).collect(), (last < 2).then(|| vec![last]))
}

/// Simulates adding content: records the upload in `kept`, and reports each file, folder or symlink as added without
/// waiting for its data.
fn added(
    pieces: BoxStream<'static, Result<AddPiece, AddInputError>>,
    kept: Arc<Mutex<Vec<AddPiece>>>,
) -> BoxStream<'static, Result<AddReport, ApiError>> {
    let reports = pieces.map(move |piece| {
        let piece = piece?;
        let mut kept = kept.lock();
        let path = match (&piece, kept.last_mut()) {
            (AddPiece::Bytes(next), Some(AddPiece::Bytes(bytes))) => {
                *bytes = [&bytes[..], next].concat().into();
                return Ok(None);
            }
            (AddPiece::Bytes(_), _) => None,
            (AddPiece::File { path, .. } | AddPiece::Folder { path, .. }, _) => Some(path.clone()),
            (AddPiece::Symlink { path, .. }, _) => Some(path.clone()),
        };
        kept.push(piece);
        Ok(path.map(|path| {
            let cid = CID.to_owned();
            let allocations = vec![peer(1)];
            AddReport::Added(AddedEntry {
                path,
                cid,
                size: 7,
                bytes: 0,
                allocations,
                ..AddedEntry::default()
            })
        }))
    });
    reports.filter_map(|report: Result<_, ApiError>| std::future::ready(report.transpose())).boxed()
}

impl AddApi for FakeApi {
    fn add(
        &self,
        request: AddRequest,
        pieces: BoxStream<'static, Result<AddPiece, AddInputError>>,
    ) -> Result<BoxStream<'static, Result<AddReport, ApiError>>, ApiError> {
        self.called("add".to_owned())?;
        *self.add_request.lock() = Some(request);
        Ok(added(pieces, self.added.clone()))
    }
}

impl PeerApi for FakeApi {
    fn why_not_ready(&self) -> Option<String> {
        self.raft_health().ok()?.outage
    }

    fn id(&self) -> BoxFuture<'_, PeerInfo> {
        self.called("id".to_owned()).ok();
        Box::pin(async { peer_info(1) })
    }

    fn peers(&self, _: bool) -> BoxStream<'static, Result<PeerInfo, ApiError>> {
        match self.called("peers".to_owned()) {
            Ok(()) => stream::iter([Ok(peer_info(1)), Ok(peer_info(2))]).boxed(),
            Err(error) => stream::iter([Err(error)]).boxed(),
        }
    }

    fn raft_health(&self) -> Result<RaftHealth, ApiError> {
        self.raft.lock().clone().ok_or(ApiError::Unsupported { what: "Raft" })
    }

    fn pings(&self) -> Vec<Metric> {
        self.metrics(PING)
    }
}

impl MembershipApi for FakeApi {
    fn trust(&self) -> Answer<'_, TrustReport> {
        let answer = self.called("trust".to_owned());
        Box::pin(async { answer.map(|()| TrustReport { is_restricted: false, peers: Vec::new() }) })
    }

    fn add_peer(&self, peer: PeerId, addresses: Vec<Multiaddr>) -> Answer<'_, PeerInfo> {
        let answer = self.called(format!("add_peer {peer} {addresses:?}"));
        Box::pin(async { answer.map(|()| peer_info(2)) })
    }

    fn remove_peer(&self, peer: PeerId, Removal { forget, force }: Removal) -> Answer<'_, ()> {
        let answer = self.called(format!("remove_peer {peer} {forget} {force}"));
        Box::pin(async { answer })
    }

    fn set_voter(&self, peer: PeerId, votes: bool) -> Answer<'_, ()> {
        let answer = self.called(format!("set_voter {peer} {votes}"));
        Box::pin(async { answer })
    }
}

impl HealthApi for FakeApi {
    fn network_health(&self) -> BoxFuture<'_, NetworkHealth> {
        Box::pin(async { NetworkHealth::default() })
    }

    fn connect_graph(&self) -> Answer<'_, ConnectGraph> {
        let answer = self.called("connect_graph".to_owned()).map(|()| ConnectGraph {
            cluster_id: peer(1),
            peernames: [(peer(1), "alpha".to_owned())].into(),
            ipfs_links: [(peer(3), vec![peer(4)])].into(),
            cluster_links: [(peer(1), vec![])].into(),
            trust_links: [(peer(1), true)].into(),
            cluster_to_ipfs: [(peer(1), peer(3))].into(),
        });
        Box::pin(async { answer })
    }

    fn crdt_health(&self) -> Answer<'_, CrdtHealth> {
        let answer = self.called("crdt_health".to_owned()).map(|()| CrdtHealth {
            heads: vec![head()],
            height: 7,
            merged: 9,
            missing: 2,
            walks: 1,
            elements: 5,
            tombstones: 3,
            pending: 4,
            fingerprint: [0xab; 16],
            reconciling: None,
        });
        Box::pin(async { answer })
    }

    fn traffic(&self) -> Vec<(String, Traffic)> {
        self.called("traffic".to_owned()).ok();
        vec![("/a/1.0".to_owned(), Traffic { received: 1, sent: 2, rate_received: 0.5, rate_sent: 0.0 })]
    }

    fn alerts(&self) -> Vec<Alert> {
        self.called("alerts".to_owned()).ok();
        let alert = |metric: &Metric| Alert { metric: metric.clone(), triggered_at: UnixMillis(31_500) };
        self.metrics.lock().iter().map(alert).collect()
    }

    fn metric_names(&self) -> Vec<String> {
        self.called("metric_names".to_owned()).ok();
        self.metrics.lock().iter().map(|metric| metric.name.clone()).collect()
    }

    fn metrics(&self, name: &str) -> Vec<Metric> {
        if let Some(pinset) = &self.pinset {
            return pinset.metrics(name);
        }
        self.called(format!("metrics {name}")).ok();
        self.metrics.lock().iter().filter(|metric| metric.name == name).cloned().collect()
    }

    fn discard_unclaimed(&self, _: Scope) -> BoxFuture<'_, Vec<cluster_core::ports::health_api::Discarded>> {
        Box::pin(std::future::ready(Vec::new()))
    }

    fn collect_garbage(&self, scope: Scope) -> Answer<'_, Vec<RepoGc>> {
        let answer = self.called(format!("collect_garbage {scope:?}"));
        let outcomes = self.garbage.lock().clone();
        Box::pin(async { answer.map(|()| outcomes) })
    }
}

impl ConsistencyApi for FakeApi {
    fn check_readable(&self) -> Answer<'_, ()> {
        Box::pin(std::future::ready(if self.not_ready.load(Relaxed) {
            Err(ApiError::NotReady)
        } else {
            Ok(())
        }))
    }

    fn read_barrier(&self) -> Answer<'_, ()> {
        let answer = self.called("read_barrier".to_owned());
        Box::pin(async { answer })
    }
}

impl PinApi for FakeApi {
    fn pin(&self, request: PinRequest) -> Answer<'_, (Pin, Etag)> {
        if let Some(pinset) = &self.pinset {
            return pinset.pin(request);
        }
        if self.is_for_benchmark {
            return Box::pin(std::future::ready(Ok((request.pin, etag()))));
        }
        let answer = self.called(format!("pin {}", request.pin.cid)).map(|()| (request.pin.clone(), etag()));
        self.requests.lock().push(request);
        Box::pin(async { answer })
    }

    fn unpin(
        &self,
        key: PinKey,
        precondition: Precondition,
        request_id: Option<RequestId>,
        _: cluster_core::access::Caller,
    ) -> Answer<'_, Pin> {
        if let Some(pinset) = &self.pinset {
            return pinset.unpin(key);
        }
        let id = request_id.as_ref().map(RequestId::as_str);
        let answer =
            self.called(format!("unpin {key} {precondition:?} {id:?}")).map(|()| Pin::new(key.cid()));
        Box::pin(async { answer })
    }

    fn resolve(&self, path: IpfsPath) -> Answer<'_, Cid> {
        let answer = self.called(format!("resolve {}", path.as_str()));
        Box::pin(async { answer.map(|()| RESOLVED.parse().unwrap()) })
    }
}

impl PinsetApi for FakeApi {
    fn allocation(&self, key: PinKey) -> Answer<'_, (Pin, Etag)> {
        if let Some(pinset) = &self.pinset {
            return pinset.allocation(key);
        }
        let answer = self.called(format!("allocation {key}")).map(|()| (Pin::new(key.cid()), etag()));
        Box::pin(async { answer })
    }

    fn allocations(&self, filter: PinKindFilter) -> Pages<Pin> {
        match self.called(format!("allocations {filter:?}")) {
            Ok(()) => self.pins.lock().take().unwrap_or_else(|| stream::empty().boxed()),
            Err(error) => stream::iter([Err(error)]).boxed(),
        }
    }

    fn search_pins(&self, search: PinSearch, after: Option<Vec<u8>>, limit: usize) -> Answer<'_, FoundPins> {
        if let Some(pinset) = &self.pinset {
            return pinset.search_pins(search, after, limit);
        }
        let named = search.name.clone().unwrap_or_default();
        let answer = self.called(format!("search_pins {named:?} {after:?} {limit}")).map(|()| {
            let (cids, next) = found(after, limit);
            FoundPins { pins: cids.into_iter().map(Pin::new).collect(), next }
        });
        Box::pin(async { answer })
    }

    fn pinset_at_once(&self, kinds: PinKindFilter) -> Pages<Pin> {
        self.called(format!("pinset_at_once {kinds:?}")).ok();
        self.pins.lock().take().unwrap_or_else(|| stream::empty().boxed())
    }

    fn events(
        &self,
        start: EventStart,
        follow: bool,
    ) -> Answer<'_, BoxStream<'static, Result<EventPage, ApiError>>> {
        let answer = self.called(format!("events {start:?} {follow}")).map(|()| {
            let key = PinKey::from_cid(&CID.parse().unwrap());
            let kinds =
                [ChangeKind::Pinned(etag()), ChangeKind::Status(TrackedState::Pinned), ChangeKind::Unpinned];
            let changes = (1..).zip(kinds).map(|(index, kind)| Event {
                position: EventPosition { history: 0x0a0b_0c0d, batch: 7, index },
                time: UnixMillis(1_769_854_830_000),
                change: Change { key: key.clone(), kind },
            });
            let pages = vec![
                Ok(EventPage::Changes(changes.collect())),
                Ok(EventPage::Quiet(EventPosition::end_of(0x0a0b_0c0d, 9))),
                Err(ApiError::Stopping),
            ];
            match self.events_are_endless.load(Relaxed) {
                true => stream::iter(pages).take(2).chain(stream::pending()).boxed(),
                false => stream::iter(pages).boxed(),
            }
        });
        Box::pin(async { answer })
    }
}

impl StatusApi for FakeApi {
    fn status(&self, key: PinKey, scope: Scope) -> Answer<'_, GlobalPinStatus> {
        if let Some(pinset) = &self.pinset {
            return pinset.status(key, scope);
        }
        let mut answer = self.called(format!("status {key} {scope:?}")).map(|()| status_of(key.cid()));
        if key.to_string() == FAILING {
            answer = Err(ApiError::Stopping);
        }
        Box::pin(async { answer })
    }

    fn status_all(&self, filter: StatusFilter, scope: Scope) -> Pages<GlobalPinStatus> {
        if let Some(pinset) = &self.pinset {
            return pinset.status_all(filter);
        }
        match self.called(format!("status_all {} {scope:?}", filter.bits())) {
            Ok(()) => self.statuses.lock().take().unwrap_or_else(|| stream::empty().boxed()),
            Err(error) => stream::iter([Err(error)]).boxed(),
        }
    }

    fn search_statuses(
        &self,
        search: PinSearch,
        statuses: StatusFilter,
        scope: Scope,
        after: Option<Vec<u8>>,
        limit: usize,
    ) -> Answer<'_, FoundStatuses> {
        let named = search.name.clone().unwrap_or_default();
        let bits = statuses.bits();
        let call = format!("search_statuses {named:?} {bits} {scope:?} {after:?} {limit}");
        let answer = self.called(call).map(|()| {
            let (cids, next) = found(after, limit);
            FoundStatuses { statuses: cids.into_iter().map(status_of).collect(), next }
        });
        Box::pin(async { answer })
    }

    fn recover(&self, key: PinKey, scope: Scope) -> Answer<'_, GlobalPinStatus> {
        let answer = self.called(format!("recover {key} {scope:?}")).map(|()| status_of(key.cid()));
        Box::pin(async { answer })
    }

    fn recover_all(&self, scope: Scope) -> Pages<GlobalPinStatus> {
        match self.called(format!("recover_all {scope:?}")) {
            Ok(()) => self.statuses.lock().take().unwrap_or_else(|| stream::empty().boxed()),
            Err(error) => stream::iter([Err(error)]).boxed(),
        }
    }

    fn totals(&self) -> Answer<'_, Totals> {
        if let Some(pinset) = &self.pinset {
            return pinset.totals();
        }
        let answer = self.called("totals".to_owned()).map(|()| Totals {
            kinds: vec![(PinKind::Data, 5), (PinKind::Meta, 2)],
            statuses: vec![(TrackerStatus::Pinned, 6), (TrackerStatus::PinError, 1)],
            peers: vec![(peer(1), 3)],
        });
        Box::pin(async { answer })
    }

    fn repo_stats(&self) -> BoxFuture<'_, Vec<RepoStat>> {
        self.called("repo_stats".to_owned()).ok();
        let of = |repo_size| RepoStat { repo_size, storage_max: 100 };
        Box::pin(async move { vec![of(1), of(2)] })
    }
}
