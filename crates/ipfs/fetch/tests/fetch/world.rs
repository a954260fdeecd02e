//! Peers behind links with a delay and a rate, in virtual time. They answer through the real `LocalSource`.

use bytes::Bytes;
use cluster_core::{
    PeerId,
    ports::{
        BoxFuture, BoxStream, ContentBlocks, ContentExchange, ContentSource,
        content::{BlockReply, BlockRequest, ContentBlock, LongCid, SourceError, UploadMessage},
        ipfs_connector::IpfsError,
    },
};
use cluster_fetch::{ContentReader, LocalSource, PeerDirectory, ReaderConfig};
use parking_lot::Mutex;
use std::{collections::HashMap, fmt, future::pending, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep, sleep_until};

#[derive(Clone, Default)]
pub(crate) struct State {
    pub(crate) blocks: HashMap<LongCid, Bytes>,
    pub(crate) round_trip: Duration,
    /// In bytes a second.
    pub(crate) rate: usize,
    pub(crate) is_allocated: bool,
    pub(crate) frozen_from: Option<Instant>,
    /// Requests and probes.
    pub(crate) messages: usize,
    pub(crate) sent: usize,
    busy_until: Option<Instant>,
}

#[derive(Clone)]
pub(crate) struct Machine(PeerId, pub(crate) Arc<Mutex<State>>);

impl Machine {
    /// It is allocated if it has any `blocks`.
    pub(crate) fn new(blocks: &[ContentBlock], round_trip_ms: u64, rate: usize) -> Self {
        let is_allocated = !blocks.is_empty();
        let round_trip = Duration::from_millis(round_trip_ms);
        let blocks = blocks.iter().map(|block| (block.cid, block.data.clone())).collect();
        Self(
            PeerId::random(),
            Arc::new(State { blocks, round_trip, rate, is_allocated, ..State::default() }.into()),
        )
    }

    pub(crate) fn with(self, change: impl FnOnce(&mut State)) -> Self {
        change(&mut self.1.lock());
        self
    }

    pub(crate) fn frozen_after(self, millis: u64) -> Self {
        self.with(|state| state.frozen_from = Some(Instant::now() + Duration::from_millis(millis)))
    }

    pub(crate) fn sent(&self) -> usize {
        self.1.lock().sent
    }

    async fn unless_frozen(&self) {
        if self.1.lock().frozen_from.is_some_and(|from| from <= Instant::now()) {
            pending().await
        }
    }

    async fn carry(&self, bytes: usize) {
        sleep(self.round_trip().unwrap()).await;
        let arrives = {
            let mut state = self.1.lock();
            state.messages += 1;
            state.sent += bytes;
            let end = state.busy_until.max(Some(Instant::now())).unwrap()
                + Duration::from_secs_f64(bytes as f64 / state.rate as f64);
            *state.busy_until.insert(end)
        };
        sleep_until(arrives).await;
        self.unless_frozen().await;
    }
}

impl ContentBlocks for Machine {
    fn has_block(&self, cid: LongCid) -> BoxFuture<'_, Result<bool, IpfsError>> {
        Box::pin(async move { Ok(self.get_block(cid).await?.is_some()) })
    }

    fn get_block(&self, cid: LongCid) -> BoxFuture<'_, Result<Option<Bytes>, IpfsError>> {
        Box::pin(async move {
            self.unless_frozen().await;
            Ok(self.1.lock().blocks.get(&cid).cloned())
        })
    }

    fn upload(&self, _: BoxStream<'static, UploadMessage>) -> BoxFuture<'_, Result<(), IpfsError>> {
        panic!("a session stores nothing")
    }
}

impl fmt::Display for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl ContentSource for Machine {
    fn fetch<'a>(&'a self, _: &'a [LongCid]) -> BoxFuture<'a, Result<Vec<Option<Bytes>>, SourceError>> {
        panic!("a session makes whole requests")
    }

    fn request<'a>(&'a self, request: &'a BlockRequest) -> BoxFuture<'a, Result<BlockReply, SourceError>> {
        Box::pin(async move {
            let reply = LocalSource(Arc::new(self.clone())).request(request).await?;
            self.carry(reply.bytes()).await;
            Ok(reply)
        })
    }

    fn probe<'a>(&'a self, cids: &'a [LongCid]) -> BoxFuture<'a, Result<Vec<bool>, SourceError>> {
        Box::pin(async move {
            self.carry(0).await;
            LocalSource(Arc::new(self.clone())).probe(cids).await
        })
    }

    fn round_trip(&self) -> Option<Duration> {
        Some(self.1.lock().round_trip)
    }
}

struct World(Vec<Machine>);

impl ContentExchange for World {
    fn source(&self, peer: PeerId) -> Box<dyn ContentSource> {
        Box::new(self.0.iter().find(|machine| machine.0 == peer).unwrap().clone())
    }
}

impl PeerDirectory for World {
    fn sources(&self, _: bool) -> Vec<PeerId> {
        self.0.iter().map(|machine| machine.0).collect()
    }

    fn allocations(&self, _: LongCid) -> BoxFuture<'_, Vec<PeerId>> {
        Box::pin(async {
            self.0.iter().filter(|machine| machine.1.lock().is_allocated).map(|machine| machine.0).collect()
        })
    }
}

pub(crate) fn reader(local: Option<Machine>, peers: &[Machine], config: ReaderConfig) -> Arc<ContentReader> {
    ContentReader::new(local.map(|local| Arc::new(local) as _), Some(Arc::new(World(peers.to_vec()))), config)
}
