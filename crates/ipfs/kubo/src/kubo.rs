//! The connector to a Kubo daemon.

mod block_get;
mod block_put;
mod describe;
mod garbage;
pub(crate) mod inventory;
mod mfs;
mod origins;
mod pin_add;
mod pin_ls;
mod pin_rm;
mod pin_update;
mod records;
mod resolve;
mod swarm;
mod verify;
mod volunteer;

use crate::{
    config::{KuboConfig, KuboConfigError},
    lanes::{Lane, Lanes},
    metrics::KuboMetrics,
    rpc::{Deadline, MAX_BODY, Rpc},
};
use block_put::{GivenUp, Records};
use bytes::Bytes;
use cid::Cid;
use cluster_core::ports::ipfs_connector::{DeniedBlocks, KeptDag, PinAuthor};
use cluster_core::shown_blocks::ShownBlocks;
use cluster_core::{
    PinDepth,
    ports::{
        BoxFuture, BoxStream, ContentBlocks, IpfsConnector, KeptBlocks,
        content::UploadMessage,
        ipfs_connector::{
            GcItem, IpfsError, IpfsId, IpfsPin, IpfsPinRequest, IpfsPinStatus, ProgressSink, RepoStat,
        },
    },
};
use cluster_unixfs::LongCid;
use libp2p_identity::PeerId;
use multiaddr::Multiaddr;
use serde::de::DeserializeOwned;
use std::{path::PathBuf, sync::atomic::AtomicBool, time::Duration};
use tokio::{
    sync::{Mutex, SemaphorePermit, broadcast},
    time::Instant,
};

/// A client for a Kubo daemon's HTTP RPC API (reference/behaviour.md#calls-to-ipfs).
///
/// Pins, unpins, queries, listings and `swarm/connect` calls each have their own connection quota, so that stuck pins
/// never delay a status check. Connections are opened lazily.
#[derive(Debug)]
pub struct Kubo {
    rpc: Rpc,
    lanes: Lanes,
    request_timeout: Duration,
    pin_timeout: Duration,
    unpin_timeout: Duration,
    repogc_timeout: Duration,
    unpin_disable: bool,
    /// The denylist that the peer writes for this daemon.
    takedowns: Option<std::path::PathBuf>,
    metrics: Option<KuboMetrics>,
    /// Tracks uploaded blocks that are protected from garbage collection until they are pinned.
    kept: Option<Records>,
    /// Set for a follower with a storage limit.
    given_up: Option<GivenUp>,
    /// Set for a follower.
    pin_name: Option<String>,
    /// Set for a volunteer.
    shown: Option<ShownBlocks>,
    /// Broadcasts the root CID of each finished upload, so that a `pin/add` waiting for that content can be restarted.
    stored_roots: broadcast::Sender<Cid>,
    /// The earliest time for the next removal of damaged blocks. Locked while one runs.
    next_verify: Mutex<Option<Instant>>,
    /// Whether the daemon's version has been accepted. A repository is only ever upgraded, so this lasts.
    is_supported: AtomicBool,
}

/// Capacity of the `stored_roots` channel. A pin whose receiver lags may have missed its own root, so it restarts
/// `pin/add`.
const STORED_ROOTS: usize = 64;

impl Kubo {
    /// Makes a connector; opens no connection yet.
    ///
    /// # Errors
    /// If the connector cannot use the address, or a setting can never work.
    pub fn new(config: KuboConfig) -> Result<Self, KuboConfigError> {
        let rpc = Rpc::new(&config)?;
        Ok(Self {
            rpc,
            lanes: Lanes::new(config.max_connections, config.concurrent_pins),
            request_timeout: config.ipfs_request_timeout,
            pin_timeout: config.pin_timeout,
            unpin_timeout: config.unpin_timeout,
            repogc_timeout: config.repogc_timeout,
            unpin_disable: config.unpin_disable,
            takedowns: None,
            metrics: None,
            kept: None,
            given_up: None,
            pin_name: None,
            shown: None,
            stored_roots: broadcast::Sender::new(STORED_ROOTS),
            next_verify: Mutex::default(),
            is_supported: AtomicBool::new(false),
        })
    }

    /// Makes the connector count its requests in `metrics`.
    #[must_use]
    pub fn with_metrics(mut self, metrics: KuboMetrics) -> Self {
        self.rpc.measure(metrics.clone());
        self.metrics = Some(metrics);
        self
    }

    /// Protects uploaded blocks from garbage collection until they are released. The bookkeeping files go into
    /// `folder`, which need not exist yet.
    #[must_use]
    pub fn keeping_blocks(mut self, folder: PathBuf) -> Self {
        self.kept = Some(Records::new(folder));
        self
    }

    /// Acquires a permit for one call in `lane`, waiting if the lane is at its concurrency limit.
    async fn enter(
        &self,
        lane: Lane,
        path: &str,
        deadline: Deadline,
    ) -> Result<SemaphorePermit<'_>, IpfsError> {
        self.lanes.enter(lane, deadline).await.ok_or_else(|| self.rpc.too_late(path, deadline))
    }

    /// Makes a call whose response is a single JSON object.
    async fn object<T: DeserializeOwned>(
        &self,
        lane: Lane,
        path: &str,
        deadline: Deadline,
    ) -> Result<T, IpfsError> {
        let _turn = self.enter(lane, path, deadline).await?;
        self.read_object(path, deadline, MAX_BODY).await
    }

    /// Makes a call whose response is a single JSON object of at most `limit` bytes. The caller must hold a permit from
    /// [`Kubo::enter`].
    async fn read_object<T: DeserializeOwned>(
        &self,
        path: &str,
        deadline: Deadline,
        limit: usize,
    ) -> Result<T, IpfsError> {
        let body = self.rpc.open(path, deadline).await?.whole(deadline, limit).await?;
        serde_json::from_slice(&body).map_err(|e| self.rpc.bad_answer(path, e.to_string()))
    }

    /// Makes a call with the ordinary request timeout, and parses the response as a single JSON object.
    async fn query<T: DeserializeOwned>(&self, path: &str) -> Result<T, IpfsError> {
        self.object(Lane::Query, path, Deadline::within(self.request_timeout)).await
    }
}

impl ContentBlocks for Kubo {
    fn has_block(&self, cid: LongCid) -> BoxFuture<'_, Result<bool, IpfsError>> {
        Box::pin(self.holds_block(cid))
    }

    fn get_block(&self, cid: LongCid) -> BoxFuture<'_, Result<Option<Bytes>, IpfsError>> {
        Box::pin(self.read_block(cid))
    }

    fn upload(&self, messages: BoxStream<'static, UploadMessage>) -> BoxFuture<'_, Result<(), IpfsError>> {
        Box::pin(async move {
            let put = self.put_and_note(messages).await;
            if let Some(metrics) = &self.metrics {
                metrics.blocks_put.inc();
                metrics.blocks_put_errors.inc_by(u64::from(put.is_err()));
            }
            put
        })
    }

    fn drop_damaged(&self, cid: LongCid) -> BoxFuture<'_, Result<(), IpfsError>> {
        Box::pin(self.remove_damaged(cid))
    }
}

impl IpfsConnector for Kubo {
    fn id(&self) -> BoxFuture<'_, Result<IpfsId, IpfsError>> {
        Box::pin(self.query_id())
    }

    fn pin(&self, request: IpfsPinRequest, progress: ProgressSink) -> BoxFuture<'_, Result<(), IpfsError>> {
        Box::pin(self.ensure_pin(request, progress))
    }

    fn keep_dag(&self, root: LongCid, denied: DeniedBlocks) -> BoxFuture<'_, Result<KeptDag, IpfsError>> {
        Box::pin(self.guard_dag(root, denied))
    }

    fn fetch_block(&self, cid: LongCid) -> BoxFuture<'_, Result<Bytes, IpfsError>> {
        Box::pin(self.search_block(cid))
    }

    fn unpin(&self, cid: Cid) -> BoxFuture<'_, Result<(), IpfsError>> {
        Box::pin(self.remove_pin(cid))
    }

    fn pin_status(&self, cid: Cid, depth: PinDepth) -> BoxFuture<'_, Result<IpfsPinStatus, IpfsError>> {
        Box::pin(self.query_pin_status(cid, depth, Deadline::within(self.request_timeout)))
    }

    fn pin_author(&self, cid: Cid) -> BoxFuture<'_, Result<PinAuthor, IpfsError>> {
        Box::pin(self.query_pin_author(cid))
    }

    fn held(&self, pins: Vec<IpfsPin>) -> BoxFuture<'_, Result<Vec<IpfsPin>, IpfsError>> {
        Box::pin(self.query_held(pins))
    }

    fn pin_ls(&self, kind: IpfsPinStatus) -> BoxStream<'_, Result<IpfsPin, IpfsError>> {
        self.list_pins(kind)
    }

    fn resolve(&self, path: String) -> BoxFuture<'_, Result<Cid, IpfsError>> {
        Box::pin(self.resolve_path(path))
    }

    fn swarm_connect(&self, address: Multiaddr) -> BoxFuture<'_, Result<(), IpfsError>> {
        Box::pin(self.connect_to(address))
    }

    fn swarm_peers(&self) -> BoxFuture<'_, Result<Vec<PeerId>, IpfsError>> {
        Box::pin(self.query_swarm_peers())
    }

    fn collect_garbage(&self) -> BoxStream<'_, Result<GcItem, IpfsError>> {
        self.stream_garbage()
    }

    fn denies(&self, cid: LongCid) -> BoxFuture<'_, bool> {
        Box::pin(self.denies(cid))
    }

    fn kept_blocks(&self) -> Option<&dyn KeptBlocks> {
        Some(self)
    }

    fn repo_stat(&self) -> BoxFuture<'_, Result<RepoStat, IpfsError>> {
        Box::pin(self.query_repo_stat())
    }

    fn config_value(&self, name: String) -> BoxFuture<'_, Result<Option<String>, IpfsError>> {
        Box::pin(self.query_config_value(name))
    }
}
