//! The worker of the Merkle-CRDT: it reports events to the [engine](crate::crdt::engine) and carries out its decisions.

mod delayed_broadcast;
mod exchanges;

use crate::{
    crdt::{
        BlockId, Broadcast, CrdtEngine, CrdtInput, CrdtOutput, EngineInput, EngineOutput, WalkProgress,
        read_progress,
        reconcile::{Answer, HistoryInput, Question},
    },
    crdt_inbox::{CrdtMessage, CrdtMessages, ask, heads_payload, of_cluster, to_cluster},
};
use cluster_core::{
    PeerId,
    ports::{Blocks, BoxFuture, Broadcast as Gossip, Datastore, Rpc, history::Progress},
};
use cluster_runtime::{Feed, Pinset, WorkerThread, steady_now};
use delayed_broadcast::DelayedBroadcast;
use exchanges::Exchanges;
use futures_util::{FutureExt, StreamExt, stream::FuturesUnordered};
use std::{collections::VecDeque, io, sync::Arc, time::Duration};
use tokio::{sync::watch, time::Instant};
use tokio_util::sync::CancellationToken;

/// Delay before retrying when the pinset writer's queue is full.
const OFFER_AGAIN: Duration = Duration::from_millis(10);

/// The longest time for which reports of commits are gathered. It is short, because a walk requests more blocks only
/// when earlier ones are committed.
const GATHER_COMMITS: Duration = Duration::from_millis(10);

/// Delay between broadcasting heads by gossip and also sending them directly to ipfs-cluster-rs peers.
const EXCHANGE_DELAY: Duration = Duration::from_secs(1);

/// Maximum number of this peer's new blocks that are offered with their announcement.
const MAX_OFFERED: usize = 256;

/// How often to log progress while fetching the DAG.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// The parts needed to start a [`CrdtWorker`].
pub struct CrdtParts {
    /// The writer of the pinset.
    pub pinset: Pinset<CrdtInput>,
    /// The store of the pinset, which the engine reads.
    pub store: Arc<dyn Datastore>,
    /// Fetches blocks.
    pub blocks: Arc<dyn Blocks>,
    /// Broadcasts heads; `None` for a follower, which writes nothing and so has no heads of its own to announce.
    pub gossip: Option<Arc<dyn Gossip>>,
    /// Calls ipfs-cluster-rs peers.
    pub rpc: Arc<dyn Rpc>,
    /// The ID of this peer.
    pub local: PeerId,
    /// While this is false, what other peers announce waits: this peer may not know yet whom it must not trust.
    pub may_listen: watch::Receiver<bool>,
}

/// A completed job. The `Option` in each variant is `None` if the request failed.
enum Done {
    Fetched { id: BlockId, bytes: Option<Vec<u8>> },
    Exchanged { peer: PeerId, heads: Option<Vec<BlockId>> },
    Answered { number: u64, answer: Option<Answer> },
    Shrunk,
}

/// Runs the engine of the Merkle-CRDT.
pub struct CrdtWorker {
    engine: CrdtEngine,
    parts: CrdtParts,
    cluster_name: Arc<str>,
    trusted: Arc<dyn Fn(&PeerId) -> bool + Send + Sync>,
    fetch_limit: Duration,
    /// Inputs waiting to be sent to the pinset's writer. The queue stays short, because the engine limits the amount of
    /// uncommitted work.
    outbox: VecDeque<CrdtInput>,
    /// In-flight requests to other peers. The engine limits the block fetches, and [`Exchanges`] the head exchanges.
    jobs: FuturesUnordered<BoxFuture<'static, Done>>,
    exchanges: Exchanges,
    /// When to start the next round of direct head exchanges with other peers.
    next_round: Option<Instant>,
    /// The blocks that this peer has written since its last announcement, newest first.
    unannounced: VecDeque<BlockId>,
    delayed: DelayedBroadcast,
    /// Whether a Go peer is connected. It learns of heads only from broadcasts, so they are not delayed then.
    has_go_peers: bool,
    /// Whether the previous store access failed. Used to avoid logging the same failure repeatedly.
    was_failing: bool,
    /// Whether blocks were still being fetched when progress was last logged.
    was_walking: bool,
}

impl CrdtWorker {
    /// Starts the worker on a dedicated thread, because the engine does blocking reads of the store. When `stop` is
    /// cancelled, the worker sends its remaining commands to the pinset writer, asks the writer to pack all pending
    /// operations, and exits.
    ///
    /// # Errors
    /// When the thread cannot be spawned.
    pub fn start(
        engine: CrdtEngine,
        parts: CrdtParts,
        commits: Feed<CrdtOutput>,
        messages: CrdtMessages,
        stop: CancellationToken,
    ) -> io::Result<WorkerThread> {
        let worker = Self {
            fetch_limit: engine.fetch_timeout(),
            engine,
            parts,
            cluster_name: messages.cluster_name.clone(),
            trusted: messages.trusted.clone(),
            outbox: VecDeque::new(),
            jobs: FuturesUnordered::new(),
            exchanges: Exchanges::default(),
            next_round: None,
            unannounced: VecDeque::new(),
            delayed: DelayedBroadcast::default(),
            has_go_peers: false,
            was_failing: false,
            was_walking: false,
        };
        WorkerThread::start("crdt", move || worker.run(commits, messages, stop))
    }

    async fn run(
        mut self,
        mut commits: Feed<CrdtOutput>,
        mut messages: CrdtMessages,
        stop: CancellationToken,
    ) {
        commits.gather_up_to(GATHER_COMMITS);
        self.handle(EngineInput::Start { random: cluster_runtime::random() });
        let mut progress = tokio::time::interval(PROGRESS_INTERVAL);
        progress.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            let mut wait = self.engine.deadline().since(steady_now());
            if !self.outbox.is_empty() {
                wait = wait.min(OFFER_AGAIN);
            }
            for due in self.next_round.into_iter().chain(self.delayed.due()) {
                wait = wait.min(due.saturating_duration_since(Instant::now()));
            }
            let may_listen = *self.parts.may_listen.borrow_and_update();
            cluster_runtime::select! {
                () = stop.cancelled() => break,
                news = commits.next() => {
                    let Some(news) = news else { break };
                    if news.items.iter().any(|output| matches!(output, CrdtOutput::Taken(_))) {
                        messages.merging.end();
                    }
                    // Report the commits as one, so that their newest block is announced, not their oldest.
                    if !news.items.is_empty() {
                        self.on_committed(news.items);
                    }
                    if news.missed {
                        self.handle(EngineInput::CommitFailed);
                        // A failed commit may have lost merged blocks. Exchange heads now, to fetch those blocks from
                        // other peers again.
                        self.exchange_now();
                    }
                }
                Some(message) = messages.queue.recv(), if may_listen => self.on_message(message),
                Ok(()) = self.parts.may_listen.changed() => {}
                Some(done) = self.jobs.next() => self.on_done(done),
                _ = progress.tick() => {
                    self.log_progress();
                    for peer in messages.take_newly_trusted() {
                        self.on_message(CrdtMessage::PeerConnected(peer));
                    }
                }
                () = tokio::time::sleep(wait) => {}
            }
            // Blocks that came with their announcement are fetched without waiting. Take them all before the writer is
            // woken.
            while self.outbox.len() < MAX_OFFERED
                && let Some(done) = self.jobs.next().now_or_never().flatten()
            {
                self.on_done(done);
            }
            if self.engine.deadline() <= steady_now() {
                self.handle(EngineInput::Tick { random: cluster_runtime::random() });
            }
            if self.delayed.due().is_some_and(|due| due <= Instant::now()) {
                self.broadcast_delayed();
            }
            if self.next_round.is_some_and(|round| round <= Instant::now()) {
                self.next_round = None;
                self.exchanges.begin_round();
                self.exchange();
            }
            self.offer();
            messages.note_dropped_heads(self.engine.dropped_heads());
        }
        self.broadcast_delayed();
        for input in self.outbox.drain(..).chain([CrdtInput::Pack]) {
            self.parts.pinset.backend(input).await;
        }
    }

    /// Logs progress while the DAG is being fetched, and a final message when the fetch completes.
    fn log_progress(&mut self) {
        let read = self.parts.store.snapshot().and_then(|view| read_progress(&*view));
        // Ignore a failed store read here: `Self::handle` also reads the store and logs such errors.
        let Ok(WalkProgress { walks, merged, missing, reconciling, .. }) = read else { return };
        if let Some(Progress { done, total }) = reconciling {
            tracing::info!(target: "crdt", done, total, "receiving the pinset from another peer; the figures count its rows");
        } else if walks > 0 {
            tracing::info!(
                target: "crdt", walks, merged, missing,
                "fetching missing blocks of the pinset's history from other peers; more may be discovered along \
                 the way"
            );
        } else if self.was_walking {
            tracing::info!(target: "crdt", merged, "fetched all missing blocks of the pinset's history");
        }
        self.was_walking = walks > 0;
    }

    fn on_committed(&mut self, done: Vec<CrdtOutput>) {
        for output in &done {
            if let CrdtOutput::Announce(id) | CrdtOutput::Taken(id) = output {
                self.parts.blocks.announce(id.cid());
            }
            if let CrdtOutput::Announce(id) = output {
                self.unannounced.push_front(*id);
                self.unannounced.truncate(MAX_OFFERED);
            }
        }
        self.handle(EngineInput::Committed(done));
    }

    fn on_message(&mut self, message: CrdtMessage) {
        match message {
            CrdtMessage::Heads { author, heads } => self.on_heads(author, heads),
            CrdtMessage::SlowPeers(connected) => {
                self.has_go_peers = connected;
                self.handle(EngineInput::SlowPeers(connected));
            }
            CrdtMessage::PeerConnected(peer) => {
                self.handle(EngineInput::Partner(peer));
                self.exchanges.on_connected(peer);
                self.exchange();
            }
            CrdtMessage::HasPruned(peer) => self.handle(EngineInput::Partner(peer)),
            CrdtMessage::PeerDisconnected(peer) => {
                self.handle(EngineInput::PartnerGone(peer));
                self.exchanges.on_disconnected(&peer);
            }
        }
    }

    /// All heads pass here, however they came. Their author may have lost its trust since it connected or spoke.
    fn on_heads(&mut self, author: PeerId, heads: Vec<BlockId>) {
        if (self.trusted)(&author) && *self.parts.may_listen.borrow() {
            self.handle(EngineInput::HeadsHeard { author, heads });
        }
    }

    fn on_done(&mut self, done: Done) {
        match done {
            Done::Fetched { id, bytes: Some(bytes) } => self.handle(EngineInput::BlockReceived { id, bytes }),
            Done::Fetched { id, bytes: None } => self.handle(EngineInput::FetchFailed(id)),
            Done::Answered { number, answer } => self.handle(EngineInput::Answered(number, answer)),
            Done::Shrunk => self.handle(EngineInput::Shrunk),
            Done::Exchanged { peer, heads } => {
                self.exchanges.ended(&peer, heads.is_some());
                self.exchange();
                if let Some(heads) = heads {
                    self.on_heads(peer, heads);
                }
            }
        }
    }

    fn exchange_now(&mut self) {
        self.exchanges.announced();
        self.next_round = Some(Instant::now());
    }

    /// Sends our heads to each peer that is due for an exchange. The peer replies with its own heads.
    fn exchange(&mut self) {
        while let Some(peer) = self.exchanges.next() {
            // Skip the exchange if our heads cannot be read. We still get the peer's heads when it calls us.
            let Ok(heads) = heads_payload(&*self.parts.store) else {
                return self.exchanges.ended(&peer, false);
            };
            let name = self.cluster_name.clone();
            let payload = to_cluster(&name, &heads);
            let calls = self.parts.rpc.peer(peer);
            let local = self.parts.local;
            self.jobs.push(Box::pin(async move {
                let heads = match calls.exchange_heads(local, payload).await {
                    Ok(answer) => of_cluster(&name, &answer)
                        .and_then(|heads| Broadcast::decode(heads).map(|broadcast| broadcast.heads).ok()),
                    Err(error) => {
                        tracing::debug!(
                            target: "crdt", %peer, %error,
                            "cannot check another peer for new pinset changes (exchange of CRDT heads)"
                        );
                        None
                    }
                };
                Done::Exchanged { peer, heads }
            }));
        }
    }

    /// Passes an input to the engine and carries out its outputs.
    fn handle(&mut self, input: EngineInput) {
        let result =
            self.parts.store.snapshot().and_then(|view| self.engine.handle(input, steady_now(), &*view));
        if let Err(error) = &result
            && !self.was_failing
        {
            tracing::error!(target: "crdt", %error, "cannot read the pinset from the datastore; trying again later");
        }
        self.was_failing = result.is_err();
        for output in result.unwrap_or_default() {
            match output {
                EngineOutput::Stage(input) => {
                    log_input(&input);
                    // A reconciliation drops the open walks, and its source may lack their heads. Nobody would announce
                    // those again before the next periodic broadcast.
                    if let CrdtInput::History(_, input) = &input
                        && matches!(**input, HistoryInput::Finish { .. } | HistoryInput::Abort)
                    {
                        self.exchange_now();
                    }
                    self.outbox.push_back(input);
                }
                EngineOutput::Fetch { id, from } => self.fetch(id, from),
                EngineOutput::Announce(heads) => self.announce(heads),
                EngineOutput::Ask { peer, number, question } => self.ask(peer, number, *question),
                EngineOutput::Shrink { is_last } => self.shrink(is_last),
            }
        }
    }

    fn ask(&mut self, peer: PeerId, number: u64, question: Question) {
        let calls = self.parts.rpc.peer(peer);
        let local = self.parts.local;
        let name = self.cluster_name.clone();
        let trusted = self.trusted.clone();
        self.jobs.push(Box::pin(async move {
            let answer = ask(&*calls, (local, &name), &question).await;
            let answer = answer.inspect_err(
                |error| tracing::debug!(target: "crdt", %peer, %error, "cannot ask a peer about its pinset"),
            );
            Done::Answered { number, answer: answer.ok().filter(|_| trusted(&peer)) }
        }));
    }

    fn shrink(&mut self, is_last: bool) {
        let store = self.parts.store.clone();
        let (sender, shrunk) = tokio::sync::oneshot::channel();
        // Not a blocking task, for which a stopping peer would have to wait.
        _ = WorkerThread::start("shrink", move || async move {
            _ = sender.send(if is_last { store.tidy() } else { store.shrink() });
        });
        self.jobs.push(Box::pin(async move {
            match shrunk.await {
                Ok(Ok(())) if is_last => tracing::info!(target: "crdt", "pruned the pinset's history"),
                Ok(Ok(())) | Err(_) => {}
                Ok(Err(error)) => {
                    tracing::warn!(target: "crdt", %error, "cannot give back the space of the pruned history")
                }
            }
            Done::Shrunk
        }));
    }

    /// Announces heads by gossip. A block that this peer has just written first goes directly to the connected
    /// ipfs-cluster-rs peers, with the blocks written before it.
    fn announce(&mut self, heads: Vec<BlockId>) {
        let Some(gossip) = self.parts.gossip.clone() else { return };
        tracing::trace!(target: "crdt", heads = heads.len(), "announcing heads");
        let is_new = self.unannounced.front().is_some_and(|newest| heads == [*newest]);
        let payload = Broadcast { heads }.encode();
        if is_new {
            let blocks: Vec<_> = self.unannounced.drain(..).map(|id| id.cid()).collect();
            self.parts.blocks.offer(&blocks, &to_cluster(&self.cluster_name, &payload));
        }
        if is_new && !self.has_go_peers {
            self.delayed.put(payload, Instant::now());
        } else {
            self.broadcast_delayed();
            gossip.publish_heads(payload);
        }
        self.exchanges.announced();
        self.next_round.get_or_insert_with(|| Instant::now() + EXCHANGE_DELAY);
    }

    fn broadcast_delayed(&mut self) {
        if let (Some(gossip), Some(payload)) = (&self.parts.gossip, self.delayed.take(Instant::now())) {
            gossip.publish_heads(payload);
        }
    }

    fn fetch(&mut self, id: BlockId, from: Option<PeerId>) {
        let blocks = self.parts.blocks.clone();
        let limit = self.fetch_limit;
        self.jobs.push(Box::pin(async move {
            let fetched = blocks.fetch(id.cid(), from, limit).await;
            if let Err(error) = &fetched {
                tracing::debug!(target: "crdt", block = %id, %error, "cannot fetch a block of the pinset's history");
            }
            Done::Fetched { id, bytes: fetched.ok() }
        }));
    }

    /// Sends commands from `outbox` to the pinset writer until the writer's queue is full.
    fn offer(&mut self) {
        while let Some(input) = self.outbox.pop_front() {
            if let Err(input) = self.parts.pinset.try_backend(input) {
                return self.outbox.push_front(input);
            }
        }
    }
}

pub(crate) fn warn_of_fork(pins: usize) {
    tracing::warn!(
        target: "crdt", pins,
        "this peer seems to have been put back to a snapshot. It publishes again the pins that no other peer was known to \
         have; one of them that was removed meanwhile may come back"
    );
}

/// Logs the inputs for the writer that an operator should know of.
fn log_input(input: &CrdtInput) {
    match input {
        CrdtInput::FetchMissing { lost, holes } => {
            let lost = lost.len();
            let holes = holes.len();
            tracing::warn!(
                target: "crdt", lost, holes,
                "blocks of the pinset's history are missing from the store ({lost} were lost, {holes} never arrived); \
                 fetching them from other peers"
            );
        }
        CrdtInput::ClearMark => tracing::info!(
            target: "crdt",
            "applied the one-time request from `state crdt mark-dirty` or `mark-clean`; the next start will not repeat it"
        ),
        CrdtInput::History(_, input) => match **input {
            HistoryInput::Begin { total, .. } => {
                tracing::info!(target: "crdt", rows = total, "comparing the pinset with that of another peer");
            }
            HistoryInput::Rows { ref forked, .. } if !forked.is_empty() => warn_of_fork(forked.len()),
            HistoryInput::Finish { .. } => {
                tracing::info!(target: "crdt", "the pinset has all that the other peer had")
            }
            HistoryInput::Reset { .. } => tracing::warn!(
                target: "crdt",
                "the host no longer has this follower's history, as after a restore. Syncing anew; pins that the host has lost stay"
            ),
            HistoryInput::Abort => {
                tracing::info!(target: "crdt", "the comparison was interrupted; it goes on with the next peer that answers");
            }
            _ => {}
        },
        _ => {}
    }
}
