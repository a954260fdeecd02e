//! Starts the configured consensus, Merkle-CRDT or Raft, and exposes it through traits common to both.

use super::{DaemonError, settings};
use cluster_admin::writer;
use cluster_config::{ConsensusConfig, Prepared};
use cluster_consensus::{
    CrdtConsensus, CrdtHistory, CrdtInbox, CrdtMessages, CrdtParts, CrdtWorker, RaftConsensus, WriterThread,
    crdt::{CrdtBackend, CrdtEngine, CrdtInput, CrdtOutput},
    raft::{RaftBackend, RaftConfig, RaftInput, RaftNode, RaftParts},
    start_crdt_writer, start_raft_writer,
};
use cluster_coordination::MetricsBoard;
use cluster_core::{
    PeerId,
    pinset::TrackerSignal,
    ports::{BoxFuture, Consensus, Datastore, HeadsExchange, Members},
    trust::TrustSet,
};
use cluster_net::{Swarm, Trusted};
use cluster_runtime::{Feed, Pinset, TrackerPort, WorkerThread, feed};
use std::sync::Arc;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// The consensus component before it is connected to the network. Its pinset writer thread is already running.
pub(super) struct OpenedConsensus {
    kind: Opened,
    /// The thread that commits pinset changes. Held here until [`Self::connect`] hands it to the caller.
    pub(super) writer: WorkerThread,
    tracker: Arc<dyn TrackerPort>,
    pub(super) tracker_feed: Feed<TrackerSignal>,
}

enum Opened {
    Crdt { pinset: Pinset<CrdtInput>, inbox: CrdtInbox, work: Box<CrdtWork> },
    Raft { pinset: Pinset<RaftInput>, settings: Box<RaftConfig> },
}

/// The parts needed to start the Merkle-CRDT worker.
struct CrdtWork {
    engine: CrdtEngine,
    feed: Feed<CrdtOutput>,
    messages: CrdtMessages,
    cluster_name: Arc<str>,
}

/// The consensus component after it has been connected to the network.
pub(super) struct RunningConsensus {
    pub(super) port: Arc<dyn Consensus>,
    pub(super) tracker: Arc<dyn TrackerPort>,
    pub(super) heads: Arc<dyn HeadsExchange>,
    pub(super) batches: watch::Receiver<u64>,
    /// Access to the Raft membership; `None` with CRDT consensus.
    pub(super) members: Option<Arc<dyn Members>>,
    /// Becomes `true` once this peer is ready to serve pinset reads.
    pub(super) ready: watch::Receiver<bool>,
    /// This peer's Raft node; `None` with the Merkle-CRDT.
    pub(super) raft: Option<Arc<RaftNode>>,
    work: Option<(Pinset<CrdtInput>, Box<CrdtWork>)>,
}

impl OpenedConsensus {
    /// Opens the configured consensus, and starts the thread that commits pinset changes to the store.
    pub(super) fn open(
        prepared: &Prepared,
        store: &Arc<dyn Datastore>,
        trusted: &Trusted,
    ) -> Result<Self, DaemonError> {
        let config = &prepared.config;
        let id = prepared.identity.id();
        let (signals, tracker_feed) = feed();
        match &config.consensus {
            ConsensusConfig::Crdt(crdt) => {
                let is_follower = config.cluster.follower_mode;
                let engine = CrdtEngine::new(settings::engine(crdt, is_follower));
                let backend = CrdtBackend::new(engine.packing()).follower(is_follower).in_run(rand::random());
                let writer = writer(store.clone(), config, id, backend)?;
                let (WriterThread { pinset, tracker, thread: writer }, feed) =
                    start_crdt_writer(writer, signals).map_err(DaemonError::Runtime)?;
                let cluster_name: Arc<str> = crdt.cluster_name.as_str().into();
                let (inbox, messages) = CrdtInbox::new(store.clone(), trusted.clone(), cluster_name.clone());
                let inbox = inbox.answering(is_follower, pinset.life());
                let work = Box::new(CrdtWork { engine, feed, messages, cluster_name });
                Ok(Self { kind: Opened::Crdt { pinset, inbox, work }, writer, tracker, tracker_feed })
            }
            ConsensusConfig::Raft(raft) => {
                let writer = writer(store.clone(), config, id, RaftBackend::default())?;
                let WriterThread { pinset, tracker, thread: writer } =
                    start_raft_writer(writer, signals).map_err(DaemonError::Runtime)?;
                let settings = Box::new(settings::raft(prepared, raft));
                Ok(Self { kind: Opened::Raft { pinset, settings }, writer, tracker, tracker_feed })
            }
        }
    }

    /// Returns the inbox for Merkle-CRDT heads announced by other peers; `None` with Raft.
    pub(super) fn inbox(&self) -> Option<CrdtInbox> {
        match &self.kind {
            Opened::Crdt { inbox, .. } => Some(inbox.clone()),
            Opened::Raft { .. } => None,
        }
    }

    /// Connects the consensus to the network. Also returns the pinset writer thread, and the feed that notifies the pin
    /// tracker of commits.
    pub(super) async fn connect(
        self,
        store: &Arc<dyn Datastore>,
        swarm: &Swarm,
        (trust, board): (&Arc<TrustSet>, &MetricsBoard),
    ) -> Result<(RunningConsensus, WorkerThread, Feed<TrackerSignal>), DaemonError> {
        let Self { kind, writer, tracker, tracker_feed } = self;
        let running = match kind {
            Opened::Crdt { pinset, inbox, work } => {
                let history = CrdtHistory {
                    inbox: inbox.clone(),
                    pinset: pinset.clone(),
                    store: store.clone(),
                    rpc: swarm.rpc(),
                    local: board.me(),
                    cluster_name: work.cluster_name.clone(),
                };
                let board = Arc::new(board.clone());
                let port = CrdtConsensus::new(trust.clone(), board, pinset.clone(), store.clone());
                RunningConsensus {
                    port: Arc::new(port.with_history(history)),
                    tracker,
                    heads: Arc::new(inbox),
                    batches: pinset.batches(),
                    members: None,
                    ready: watch::channel(true).1,
                    raft: None,
                    work: Some((pinset, work)),
                }
            }
            Opened::Raft { pinset, settings } => {
                let parts =
                    RaftParts { store: store.clone(), pinset: pinset.clone(), calls: swarm.raft_calls() };
                let node = RaftNode::start(*settings, parts).await?;
                swarm.serve_raft(node.clone());
                let port = RaftConsensus::new(node.clone());
                RunningConsensus {
                    port: Arc::new(port.clone()),
                    members: Some(Arc::new(port)),
                    tracker,
                    heads: Arc::new(NoHeads),
                    batches: pinset.batches(),
                    ready: node.ready(),
                    raft: Some(node),
                    work: None,
                }
            }
        };
        Ok((running, writer, tracker_feed))
    }
}

impl RunningConsensus {
    /// Starts the CRDT worker, which exchanges heads and blocks with other peers. Does nothing with Raft.
    pub(super) fn start_worker(
        &mut self,
        prepared: &Prepared,
        store: &Arc<dyn Datastore>,
        swarm: &Swarm,
        may_listen: watch::Receiver<bool>,
        stop: CancellationToken,
    ) -> Result<Option<WorkerThread>, DaemonError> {
        let Some((pinset, work)) = self.work.take() else { return Ok(None) };
        let CrdtWork { engine, feed, messages, .. } = *work;
        let parts = CrdtParts {
            pinset,
            store: store.clone(),
            blocks: swarm.blocks(),
            gossip: (!prepared.config.cluster.follower_mode).then(|| swarm.gossip()),
            rpc: swarm.rpc(),
            local: prepared.identity.id(),
            may_listen,
        };
        let worker = CrdtWorker::start(engine, parts, feed, messages, stop).map_err(DaemonError::Runtime)?;
        Ok(Some(worker))
    }
}

/// A no-op stand-in for exchanging Merkle-CRDT heads, used when the consensus is Raft.
struct NoHeads;

impl HeadsExchange for NoHeads {
    fn exchange_heads(&self, _: PeerId, _: Vec<u8>) -> BoxFuture<'_, Vec<u8>> {
        Box::pin(std::future::ready(Vec::new()))
    }
}
