//! Tests the CRDT worker with a real pinset writer thread: when it packs pending operations into a delta, and how it
//! catches up.

mod catching_up;

use cluster_consensus::{
    CrdtConsensus, CrdtHistory, CrdtInbox, CrdtParts, CrdtWorker,
    crdt::{Batching, Block, BlockId, CrdtBackend, CrdtEngine, CrdtOutput, EngineConfig},
};
use cluster_core::{
    Cid, PeerId, Pin, PinKey, ReplicationFactors,
    pinset::{TrackerSignal, Writer, WriterConfig, mutation::LaneRule, read},
    ports::{
        Blocks, BoxFuture, Consensus, Datastore, PeerCalls, Rpc,
        consensus::{AppliedOn, Operation, OperationKind},
        datastore::{Cursor, Tree},
        swarm::FetchError,
    },
    trust::{Trust, TrustSet},
};
use cluster_datastore::MemoryStore;
use cluster_runtime::{Effects, FeedSender, WorkerThread, feed, start_pinset};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio_util::sync::CancellationToken;

const LONG: Duration = Duration::from_secs(3600);

struct ToWorker(FeedSender<CrdtOutput>);

impl Effects<CrdtOutput> for ToWorker {
    fn tracked(&self, _: Vec<TrackerSignal>) {}

    fn committed(&self, outputs: Vec<CrdtOutput>) {
        self.0.push(outputs);
    }

    fn recovered(&self) {
        self.0.ask_to_reread();
    }
}

/// A network without other peers.
struct Nobody;

impl Blocks for Nobody {
    fn fetch(
        &self,
        _: Cid,
        _: Option<PeerId>,
        after: Duration,
    ) -> BoxFuture<'_, Result<Vec<u8>, FetchError>> {
        Box::pin(async move { Err(FetchError::NotServed { after }) })
    }

    fn announce(&self, _: Cid) {}

    fn offer(&self, _: &[Cid], _: &[u8]) {}
}

impl Rpc for Nobody {
    fn peer(&self, _: PeerId) -> Arc<dyn PeerCalls> {
        unreachable!("no peer of ours was met")
    }
}

struct Running {
    store: Arc<MemoryStore>,
    consensus: CrdtConsensus,
    inbox: CrdtInbox,
    stop: CancellationToken,
    threads: [WorkerThread; 2],
}

fn start(store: Arc<MemoryStore>, batching: Option<Batching>) -> Running {
    start_in(Arc::new(Nobody), store, EngineConfig { batching, ..EngineConfig::default() })
}

fn start_in(network: Arc<impl Blocks + Rpc>, store: Arc<MemoryStore>, config: EngineConfig) -> Running {
    let local = PeerId::random();
    let engine = CrdtEngine::new(config);
    let config = WriterConfig {
        local,
        replication: ReplicationFactors::EVERYWHERE,
        lanes: LaneRule { max_age: LONG, max_retries: 5 },
        applied_on: AppliedOn::Local,
    };
    let writer = Writer::open(store.clone(), CrdtBackend::new(engine.packing()), config).unwrap();
    let (sender, commits) = feed();
    let (pinset, writer) = start_pinset(writer, Arc::new(ToWorker(sender))).unwrap();
    let stop = CancellationToken::new();
    let (inbox, messages) = CrdtInbox::new(store.clone(), Arc::new(|_| true), "test".into());
    let parts = CrdtParts {
        pinset: pinset.clone(),
        store: store.clone(),
        blocks: network.clone(),
        gossip: None,
        rpc: network.clone(),
        local,
        may_listen: tokio::sync::watch::channel(true).1,
    };
    let worker = CrdtWorker::start(engine, parts, commits, messages, stop.clone()).unwrap();
    // Not that of the worker, which would call the peers that it hears of.
    let history = CrdtHistory {
        inbox: CrdtInbox::new(store.clone(), Arc::new(|_| true), "test".into()).0,
        pinset: pinset.clone(),
        store: store.clone(),
        rpc: network,
        local,
        cluster_name: "test".into(),
    };
    let consensus = CrdtConsensus::new(
        Arc::new(TrustSet::fixed(local, Trust::Everyone)),
        Arc::new(vec![local]),
        pinset,
        store.clone(),
    )
    .with_history(history);
    Running { store, consensus, inbox, stop, threads: [worker, writer] }
}

impl Running {
    async fn pin(&self, number: u8) {
        let key = PinKey::from_bytes(&[1, 0x55, 0, 1, number]).unwrap();
        let pin = Operation::new(OperationKind::Pin(Box::new(Pin::new(key.cid()))));
        self.consensus.submit(pin).await.unwrap();
        let shown = read::pin(&*self.store.snapshot().unwrap(), &key).unwrap();
        assert!(shown.is_some(), "an acknowledged pin is visible at once");
    }

    /// Returns the number of pins in each DAG block, oldest block first.
    fn deltas(&self) -> Vec<usize> {
        let rows = Cursor::all(Tree::Blocks).next_page(&*self.store, 100).unwrap();
        let mut blocks: Vec<Block> = rows.iter().map(|(_, bytes)| Block::decode(bytes).unwrap()).collect();
        assert!(rows.iter().all(|(key, bytes)| BlockId::from_slice(key) == Some(BlockId::of(bytes))));
        blocks.sort_by_key(|block| block.delta.priority);
        blocks.iter().map(|block| block.delta.elements.len()).collect()
    }

    async fn until_deltas(&self, wanted: &[usize]) {
        let deadline = Instant::now() + Duration::from_secs(60);
        while self.deltas() != wanted {
            assert!(Instant::now() < deadline, "{:?} and not {wanted:?}", self.deltas());
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    /// Shuts down the peer's components in the same order as the daemon does, and returns the store.
    fn stop(self) -> Arc<MemoryStore> {
        let Self { store, consensus, stop, threads, .. } = self;
        stop.cancel();
        drop(consensus);
        assert!(threads.into_iter().all(WorkerThread::join));
        store
    }
}

#[tokio::test]
async fn without_batching_every_batch_has_its_delta() {
    let running = start(Arc::new(MemoryStore::new()), None);
    running.pin(1).await;
    assert_eq!(running.deltas(), [1]);
    running.pin(2).await;
    assert_eq!(running.deltas(), [1, 1]);
    running.stop();
}

#[tokio::test]
async fn batching_waits_for_its_number() {
    let running = start(Arc::new(MemoryStore::new()), Batching::new(3, LONG));
    running.pin(1).await;
    running.pin(2).await;
    assert_eq!(running.deltas(), [0; 0]);
    running.pin(3).await;
    running.until_deltas(&[3]).await;
    running.stop();
}

#[tokio::test]
async fn settled_heads_cover_a_batched_pin_and_only_a_peer_with_that_pin_has_them() {
    let author = start(Arc::new(MemoryStore::new()), Batching::new(1000, LONG));
    let peer = PeerId::random();
    author.pin(1).await;
    let heads = author.consensus.history().unwrap().settled_heads().await.unwrap().unwrap();
    assert_eq!(author.deltas(), [1]);
    assert_eq!(author.consensus.history().unwrap().catch_up_to(peer, heads.clone()).await, Ok(true));
    let other = start(Arc::new(MemoryStore::new()), None);
    let history = other.consensus.history().unwrap();
    assert_eq!(history.catch_up_to(peer, heads).await, Ok(false));
    assert!(history.catch_up_to(peer, vec![0xff]).await.is_err());
    author.stop();
    other.stop();
}

#[tokio::test]
async fn batching_waits_for_its_time_also_for_what_an_earlier_process_left() {
    let running = start(Arc::new(MemoryStore::new()), Batching::new(1000, LONG));
    running.pin(1).await;
    let left = Arc::new(running.store.power_cut());
    running.stop();
    let running = start(left, Batching::new(1000, Duration::from_millis(50)));
    running.until_deltas(&[1]).await;
    running.pin(2).await;
    running.until_deltas(&[1, 1]).await;
    running.stop();
}

#[tokio::test]
async fn an_orderly_stop_packs_what_waits() {
    let running = start(Arc::new(MemoryStore::new()), Batching::new(1000, LONG));
    running.pin(1).await;
    running.pin(2).await;
    let store = running.stop();
    let blocks = Cursor::all(Tree::Blocks).next_page(&*store, 100).unwrap();
    assert_eq!(blocks.len(), 1);
    assert!(Cursor::all(Tree::Pending).next_page(&*store, 100).unwrap().is_empty());
}
