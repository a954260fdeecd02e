//! A real [`Peer`] among fake ones, in one process, for tests of adding content.
#![allow(clippy::unwrap_used)]

mod fakes;

pub use fakes::{Behaviour, Pins, Receiver};

use cluster_coordination::{Informers, IpfsWatch, MetricsBoard, Peer, PeerConfig, PeerDeps, PlaceOn};
use cluster_core::{
    Metric, PeerId, Pin, ReplicationFactors,
    metric::UnixNanos,
    planner::PlannerConfig,
    ports::{
        IpfsConnector,
        add_api::{AddPiece, AddReport, AddRequest, AddedEntry, EntryAttributes},
        cluster_api::ApiError,
    },
    tracker::InFlight,
    trust::{Trust, TrustSet},
};
use cluster_datastore::MemoryStore;
use cluster_runtime::now;
use fakes::{Others, Unused};
use futures_util::{StreamExt, stream};
use std::{collections::HashMap, sync::Arc, time::Duration};
use tokio::sync::watch;

/// A test cluster: the peer under test and fake remote peers. Allocation prefers them in that order.
pub struct FakeCluster {
    /// The peer under test.
    pub peer: Arc<Peer>,
    /// The IDs of all peers.
    pub ids: Vec<PeerId>,
    /// Their IPFS daemons, in the same order.
    pub receivers: Vec<Arc<Receiver>>,
    /// The consensus.
    pub pins: Arc<Pins>,
    /// The pings and metrics that the peer has heard.
    pub metrics: MetricsBoard,
    _folder: tempfile::TempDir,
}

impl FakeCluster {
    /// Creates a cluster of `count` peers with fake IPFS daemons.
    pub fn of(count: usize) -> Self {
        let receivers: Vec<Arc<Receiver>> = (0..count).map(|_| Arc::default()).collect();
        Self::with_ipfs(receivers.clone(), receivers[0].clone())
    }

    /// Creates a cluster whose first peer handles the uploads and uses `ipfs` as its daemon.
    pub fn with_ipfs(receivers: Vec<Arc<Receiver>>, ipfs: Arc<dyn IpfsConnector>) -> Self {
        let ids: Vec<PeerId> = receivers.iter().map(|_| PeerId::random()).collect();
        let metrics = MetricsBoard::new(ids[0]);
        for (place, peer) in ids.iter().enumerate() {
            for name in ["ping", "freespace"] {
                let metric = Metric {
                    name: name.to_owned(),
                    peer: *peer,
                    value: "1".to_owned(),
                    expires: UnixNanos::from_millis(now().plus(Duration::from_secs(3600))),
                    valid: true,
                    weight: 100 - place as i64,
                    partitionable: false,
                    received_at: UnixNanos::default(),
                };
                if place == 0 {
                    metrics.on_own_metric(metric);
                } else {
                    metrics.on_metric(metric);
                }
            }
        }
        let folder = tempfile::tempdir().unwrap();
        let config = PeerConfig {
            storage_limit: None,
            id: ids[0],
            peername: String::new(),
            version: "",
            follower: false,
            replication: ReplicationFactors::EVERYWHERE,
            planner: PlannerConfig {
                local: ids[0],
                heals: false,
                grace_period: Duration::ZERO,
                turn_of_others: Duration::ZERO,
                ping_lifetime: Duration::ZERO,
                max_copies: 1,
                max_bytes: 1,
            },
            allocate_by: vec!["freespace".to_owned()],
            place_on: PlaceOn::All,
            ping_interval: Duration::from_secs(15),
            sync: Default::default(),
            tombstone_age: std::time::Duration::ZERO,
            scratch: folder.path().into(),
            operator: cluster_coordination::OperatorConfig {
                audit_folder: folder.path().into(),
                ..Default::default()
            },
        };
        let pins = Arc::new(Pins::default());
        let others = ids.iter().copied().zip(receivers.clone()).collect::<HashMap<_, _>>();
        let parts = PeerDeps {
            consensus: pins.clone(),
            members: None,
            ready: watch::channel(true).1,
            key: cluster_core::Keypair::generate_ed25519(),
            trust: Arc::new(TrustSet::fixed(ids[0], Trust::Everyone)),
            store: Arc::new(MemoryStore::new()),
            content: cluster_fetch::ContentReader::new(Some(ipfs.clone()), None, Default::default()),
            ipfs,
            names: Default::default(),
            watch: IpfsWatch::default(),
            tracker: Arc::new(Unused),
            in_flight: InFlight::default(),
            network: Arc::new(Unused),
            rpc: Arc::new(Others(others)),
            metrics: metrics.clone(),
            informers: Informers::new(0),
            heads: Arc::new(Unused),
            batches: watch::channel(0).1,
        };
        Self { peer: Peer::new(config, parts), ids, receivers, pins, metrics, _folder: folder }
    }

    /// Adds content, and returns all reports or the first error.
    pub async fn add(&self, request: AddRequest, pieces: Vec<AddPiece>) -> Result<Vec<AddReport>, ApiError> {
        let pieces = stream::iter(pieces.into_iter().map(Ok)).boxed();
        let reports: Vec<Result<AddReport, ApiError>> =
            self.peer.api.uploads.add(request, pieces)?.collect().await;
        reports.into_iter().collect()
    }

    /// Adds content, and returns the added entries. Panics on an error.
    pub async fn entries(&self, request: AddRequest, pieces: Vec<AddPiece>) -> Vec<AddedEntry> {
        let reports = self.add(request, pieces).await.unwrap();
        reports
            .into_iter()
            .filter_map(|report| match report {
                AddReport::Added(entry) => Some(entry),
                AddReport::Read { .. } => None,
            })
            .collect()
    }

    /// Returns the pins submitted so far.
    pub fn pinned(&self) -> Vec<Pin> {
        self.pins.pinned.lock().unwrap().clone()
    }
}

/// Returns the pieces that upload one file.
pub fn file(path: &str, content: impl Into<bytes::Bytes>) -> [AddPiece; 2] {
    let path = path.into();
    let attributes = EntryAttributes::default();
    [AddPiece::File { path, attributes }, AddPiece::Bytes(content.into())]
}

/// Generates a file whose chunks all differ, split into pieces like a client's upload.
pub fn long_file(mebibytes: usize) -> Vec<AddPiece> {
    let attributes = EntryAttributes::default();
    let pieces =
        (0..mebibytes * 16).map(|piece| AddPiece::Bytes((piece as u64).to_le_bytes().repeat(8192).into()));
    std::iter::once(AddPiece::File { path: b"long".into(), attributes }).chain(pieces).collect()
}
