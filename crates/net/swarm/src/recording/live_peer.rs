//! A peer made only of this crate's parts. It records every stream and message.

use super::{tape::Tape, taped_stream::TapedStream};
use crate::{
    Bitswap, BoxedStream, Host, HostParts, InboundStreams, OpenError, OpenStreams, SwarmConfig, heads_topic,
    rpc::{self, RpcClient, RpcServer, fake_peer::FakePeer},
};
use cluster_consensus::crdt::{Block, BlockId, Broadcast as Heads};
use cluster_core::{
    Cid, ClusterSecret, Metric, Multiaddr, PeerId,
    ports::{
        BlockSource, Blocks, BoxFuture, Broadcast, Network, PeerCalls, Rpc, SwarmListener,
        swarm::{PeerEvent, Verdict},
    },
};
use cluster_runtime::Tasks;
use libp2p::{StreamProtocol, identity::Keypair};
use parking_lot::Mutex;
use std::{
    collections::HashMap,
    sync::{Arc, OnceLock},
    time::Duration,
};
use tokio::{sync::mpsc, time::timeout};

/// The cluster name, which is also Go's default.
const CLUSTER: &str = "ipfs-cluster";

/// Timeout when waiting for the Go peer, long enough to include its next periodic broadcast.
pub(super) const LIMIT: Duration = Duration::from_secs(60);

/// The payloads of received metrics. This is a global because the decoding callback is a plain `fn`, which cannot
/// capture the `Tape`.
static METRICS: Mutex<Vec<Vec<u8>>> = Mutex::new(Vec::new());

fn tap_metric(payload: &[u8]) -> Option<Metric> {
    METRICS.lock().push(payload.to_vec());
    rpc::decode_metric(payload)
}

/// A received gossip message or a connection event.
pub(super) enum Event {
    Heads(Vec<BlockId>),
    /// A metric with this name was received.
    Metric(String),
    Peer(PeerEvent),
}

pub(super) struct LivePeer {
    pub(super) tape: Tape,
    host: Host,
    bitswap: Arc<Bitswap>,
    rpc: RpcClient,
    tasks: Tasks,
    events: mpsc::UnboundedReceiver<Event>,
    blocks: Arc<Store>,
    /// The heads that were received or announced so far.
    known: Vec<BlockId>,
}

impl LivePeer {
    /// Starts the peer. `local` answers calls.
    pub(super) async fn start(
        keypair: Keypair,
        secret: ClusterSecret,
        listen: Multiaddr,
        local: FakePeer,
    ) -> Self {
        let tasks = Tasks::new();
        let tape = Tape::default();
        let own = keypair.public().to_peer_id();
        let opener = Arc::new(TapedOpener { tape: tape.clone(), host: OnceLock::new() });
        let blocks = Arc::<Store>::default();
        let bitswap = Arc::new(Bitswap::new(opener.clone(), blocks.clone(), tasks.stopping()));
        let (sender, events) = mpsc::unbounded_channel();
        let listener = TapedListener { tape: tape.clone(), bitswap: bitswap.clone(), events: sender };
        let server = Arc::new(RpcServer::new(Arc::new(local), Arc::new(|_| true), false));
        let inbound = TapedInbound { tape: tape.clone(), bitswap: bitswap.clone(), server };
        let config = SwarmConfig {
            listen: vec![listen],
            cluster_name: CLUSTER.to_owned(),
            agent_version: "recorder".to_owned(),
            ..SwarmConfig::on_loopback(keypair, Some(secret))
        };
        let parts = HostParts {
            trusted: Arc::new(|_| true),
            listener: Arc::new(listener),
            inbound: Arc::new(inbound),
            tasks: tasks.clone(),
            decode_metric: tap_metric,
            encode_metric: rpc::encode_metric,
        };
        let host = Host::start(config, parts).await.unwrap();
        assert!(opener.host.set(host.clone()).is_ok());
        let rpc = RpcClient::new(opener, own);
        Self { tape, host, bitswap, rpc, tasks, events, blocks, known: Vec::new() }
    }

    pub(super) async fn connect(&self, peer: PeerId, address: Multiaddr) {
        self.host.connect(peer, vec![address]).await.unwrap();
    }

    pub(super) fn calls_to(&self, peer: PeerId) -> Arc<dyn PeerCalls> {
        self.rpc.peer(peer)
    }

    pub(super) fn publish_metric(&self, metric: &Metric) {
        self.tape.on_gossip("monitor.metrics", metric.peer, &rpc::encode_metric(metric));
        self.host.publish_metric(metric);
    }

    /// Waits for an event that `pick` accepts.
    pub(super) async fn wait_for<T>(&mut self, what: &str, mut pick: impl FnMut(Event) -> Option<T>) -> T {
        let picked = async {
            loop {
                if let Some(picked) = pick(self.events.recv().await.unwrap()) {
                    return picked;
                }
            }
        };
        timeout(LIMIT, picked).await.unwrap_or_else(|_| panic!("{what} did not come in time"))
    }

    /// Waits for an announcement of a single new CRDT head, then fetches that block from `author`.
    pub(super) async fn next_block(&mut self, author: PeerId) -> (BlockId, Block) {
        let known = self.known.clone();
        let heads = self.wait_for("heads", |event| match event {
            Event::Heads(heads) => heads.iter().any(|head| !known.contains(head)).then_some(heads),
            _ => None,
        });
        let heads = heads.await;
        assert_eq!(heads.len(), 1, "{heads:?}");
        let data = self.bitswap.fetch(heads[0].cid(), Some(author), LIMIT).await.unwrap();
        assert_eq!(BlockId::of(&data), heads[0]);
        self.known.extend(&heads);
        (heads[0], Block::decode(&data).unwrap())
    }

    /// Stores a block, so that others can fetch it, and announces it as the head.
    pub(super) fn publish_block(&mut self, block: &Block) -> BlockId {
        let data = block.encode();
        let id = BlockId::of(&data);
        self.known.push(id);
        self.blocks.0.lock().insert(id.cid(), data);
        self.bitswap.announce(id.cid());
        let payload = Heads { heads: vec![id] }.encode();
        self.tape.on_gossip(&heads_topic(CLUSTER), self.host.local_peer(), &payload);
        self.host.publish_heads(payload);
        id
    }

    /// Stops everything and returns the recording.
    pub(super) async fn stop(self) -> Tape {
        self.host.stop().await;
        assert!(self.tasks.stop(LIMIT).await);
        for payload in METRICS.lock().drain(..) {
            let author = rpc::decode_metric(&payload).unwrap().peer;
            self.tape.on_gossip("monitor.metrics", author, &payload);
        }
        self.tape
    }
}

/// The blocks that others can fetch from this peer.
#[derive(Default)]
struct Store(Mutex<HashMap<Cid, Vec<u8>>>);

impl BlockSource for Store {
    fn block(&self, cid: &Cid) -> Option<Vec<u8>> {
        self.0.lock().get(cid).cloned()
    }
}

struct TapedOpener {
    tape: Tape,
    host: OnceLock<Host>,
}

impl OpenStreams for TapedOpener {
    fn open(
        &self,
        peer: PeerId,
        protocols: &'static [StreamProtocol],
    ) -> BoxFuture<'_, Result<(StreamProtocol, BoxedStream), OpenError>> {
        Box::pin(async move {
            let host = self.host.get().ok_or(OpenError::Stopping)?;
            let (protocol, stream) = host.open(peer, protocols).await?;
            let stream = TapedStream::start(&self.tape, &protocol, true, stream);
            Ok((protocol, stream))
        })
    }
}

struct TapedInbound {
    tape: Tape,
    bitswap: Arc<Bitswap>,
    server: Arc<RpcServer>,
}

impl InboundStreams for TapedInbound {
    fn protocols(&self) -> &'static [StreamProtocol] {
        crate::STREAM_PROTOCOLS
    }

    fn on_stream(&self, peer: PeerId, protocol: StreamProtocol, stream: BoxedStream) {
        let stream = TapedStream::start(&self.tape, &protocol, false, stream);
        if rpc::PROTOCOLS.contains(&protocol) {
            let server = self.server.clone();
            tokio::spawn(async move { server.serve(peer, protocol, stream).await });
        } else {
            self.bitswap.on_stream(peer, stream);
        }
    }
}

struct TapedListener {
    tape: Tape,
    bitswap: Arc<Bitswap>,
    events: mpsc::UnboundedSender<Event>,
}

impl SwarmListener for TapedListener {
    fn on_heads(&self, author: PeerId, payload: &[u8]) -> Verdict {
        self.tape.on_gossip(&heads_topic(CLUSTER), author, payload);
        let _ = self.events.send(Event::Heads(Heads::decode(payload).unwrap().heads));
        Verdict::Accept
    }

    fn on_metric(&self, metric: Metric) -> Verdict {
        let _ = self.events.send(Event::Metric(metric.name));
        Verdict::Accept
    }

    fn on_peer(&self, event: PeerEvent) {
        self.bitswap.on_peer(&event);
        let _ = self.events.send(Event::Peer(event));
    }
}
