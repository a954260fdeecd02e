//! The swarm: a libp2p host, and the protocols that run on its streams.

use crate::{
    Trusted,
    bitswap::Bitswap,
    content::{ContentClient, ContentServer, Readers},
    host::{
        self, CONTENT_PROTOCOLS, Host, HostParts, InboundStreams, STREAM_PROTOCOLS,
        STREAM_PROTOCOLS_WITH_RAFT, SwarmConfig, SwarmError,
    },
    open_streams::BoxedStream,
    raft::{self, RaftClient, RaftServer},
    rpc::{self, RpcClient, RpcServer},
};
use cluster_core::{
    Metric, PeerId,
    ports::{
        BlockSource, Blocks, Broadcast, ContentExchange, ContentSource, Network, PeerCalls, RaftAnswers,
        RaftCalls, Rpc, SwarmListener,
        swarm::{PeerEvent, Verdict},
    },
};
use cluster_runtime::Tasks;
use libp2p::StreamProtocol;
use parking_lot::Mutex;
use std::sync::{Arc, OnceLock};
use tokio_util::sync::CancellationToken;

/// Maximum number of inbound RPCs queued before `Swarm::serve` is called. Further calls are dropped.
const MAX_EARLY: usize = 64;

/// The callbacks and peer lists needed to start a `Swarm`.
pub struct SwarmParts {
    /// Gets events about peers, and the heads and metrics that others broadcast.
    pub listener: Arc<dyn SwarmListener>,
    /// Where to read the blocks that other peers request.
    pub blocks: Arc<dyn BlockSource>,
    /// Decides whether a peer is trusted. Some RPC methods are restricted to trusted peers.
    pub trusted: Trusted,
    /// Peers whose connections are refused from the start, because they were removed from the cluster earlier.
    pub forgotten: Vec<PeerId>,
    /// Peers that are exempt from connection trimming.
    pub protected: Vec<PeerId>,
}

/// The running swarm. Clones are handles of the same swarm.
#[derive(Clone)]
pub struct Swarm {
    host: Host,
    bitswap: Arc<Bitswap>,
    rpc: Arc<RpcClient>,
    calls: Arc<Calls>,
    content: Arc<ContentServer>,
    content_client: ContentClient,
    raft: Raft,
    tasks: Tasks,
}

/// The client and the server for Raft requests.
#[derive(Clone)]
struct Raft {
    client: Arc<RaftClient>,
    server: Arc<RaftServer>,
}

impl Swarm {
    /// Starts the swarm: listens, and connects to the known peers in the background. Calls of other peers are answered
    /// only after [`Swarm::serve`].
    ///
    /// # Errors
    /// When an address cannot be listened on or a part of the transport cannot be set up. The error says which, and
    /// what to do about it.
    pub async fn start(config: SwarmConfig, parts: SwarmParts) -> Result<Self, SwarmError> {
        let tasks = Tasks::new();
        let local = config.keypair.public().to_peer_id();
        let opener = Arc::new(OnceLock::<Host>::new());
        let bitswap = Bitswap::new(opener.clone(), parts.blocks, tasks.stopping());
        let bitswap = Arc::new(bitswap.with_listener(parts.listener.clone()));
        let calls = Arc::new(Calls {
            trusted: parts.trusted.clone(),
            follower: config.follower,
            server: OnceLock::new(),
            early: Mutex::default(),
            stop: tasks.stopping(),
        });
        let raft = Raft {
            client: Arc::new(RaftClient::new(opener.clone(), local, tasks.stopping())),
            server: Arc::new(RaftServer::new(tasks.stopping())),
        };
        let content = Arc::new(ContentServer::new(tasks.stopping(), config.follower));
        let host = Host::start(
            config,
            HostParts {
                listener: Arc::new(EventDispatcher {
                    bitswap: bitswap.clone(),
                    raft: raft.clone(),
                    listener: parts.listener,
                }),
                inbound: Arc::new(Streams {
                    bitswap: bitswap.clone(),
                    calls: calls.clone(),
                    content: content.clone(),
                    raft: raft.server.clone(),
                }),
                trusted: parts.trusted,
                tasks: tasks.clone(),
                decode_metric: rpc::decode_metric,
                encode_metric: rpc::encode_metric,
            },
        )
        .await?;
        host.protect(parts.protected);
        for peer in parts.forgotten {
            host.forget(peer);
        }
        // Nothing else sets the opener, so this cannot fail.
        let _ = opener.set(host.clone());
        let rpc = Arc::new(RpcClient::new(opener, local).batching_uploads());
        let content_client = ContentClient::new(Arc::new(host.clone()));
        tokio::spawn(tasks.stopping().run_until_cancelled_owned(content_client.clone().close_idle()));
        Ok(Self { host, bitswap, rpc, calls, content, content_client, raft, tasks })
    }

    /// Starts serving RPCs from other peers, with `local` as the handler.
    pub fn serve(&self, local: Arc<dyn PeerCalls>) {
        self.calls.serve(local);
    }

    /// Starts sending `blocks` to the peers that ask for them, as far as `readers` allows it. Background traffic is capped at
    /// `send_rate` bytes a second, unless that is 0.
    pub fn serve_content(&self, blocks: Arc<dyn ContentSource>, readers: Readers, send_rate: u64) {
        self.content.serve(blocks, readers, send_rate);
    }

    /// Returns the trait object through which the rest of the peer gets content from other peers.
    pub fn content(&self) -> Arc<dyn ContentExchange> {
        Arc::new(self.content_client.clone())
    }

    /// Returns the trait object through which the rest of the peer manages connections.
    pub fn network(&self) -> Arc<dyn Network> {
        Arc::new(self.host.clone())
    }

    /// Returns the trait object through which the rest of the peer broadcasts to all peers.
    pub fn gossip(&self) -> Arc<dyn Broadcast> {
        Arc::new(self.host.clone())
    }

    /// Returns the trait object through which the rest of the peer exchanges blocks.
    pub fn blocks(&self) -> Arc<dyn Blocks> {
        self.bitswap.clone()
    }

    /// Returns the trait object through which the rest of the peer calls other peers.
    pub fn rpc(&self) -> Arc<dyn Rpc> {
        self.rpc.clone()
    }

    /// Returns the trait object through which Raft sends its requests to other members.
    pub fn raft_calls(&self) -> Arc<dyn RaftCalls> {
        self.raft.client.clone()
    }

    /// Starts serving Raft requests from other members. Until then, this peer does not advertise the Raft protocols.
    pub fn serve_raft(&self, answers: Arc<dyn RaftAnswers>) {
        self.raft.server.serve(answers);
    }

    /// Returns how many broadcasts of this peer could not be sent.
    pub fn dropped_broadcasts(&self) -> u64 {
        self.host.counters().dropped_publishes.get()
    }

    /// Returns the counters of refused or dropped traffic since startup, each with a label for logging.
    pub fn drops(&self) -> Vec<(&'static str, u64)> {
        let host = self.host.counters();
        let blocks = self.bitswap.counters();
        let calls = self.calls.server.get().map_or(0, |server| server.dropped_calls());
        let raft = self.raft.server.drops();
        vec![
            ("connections refused", host.refused_connections.get()),
            ("connections not accepted", host.failed_accepts.get()),
            ("surplus connections closed", host.trimmed_connections.get()),
            ("handshakes failed", host.handshake_failures.get()),
            ("streams refused", host.dropped_inbound_streams.get()),
            ("broadcasts of heads rejected", host.rejected_heads.get()),
            ("broadcasts of metrics rejected", host.rejected_metrics.get()),
            ("broadcasts ignored", host.ignored_gossip.get()),
            ("peers found by mDNS but ignored", host.dropped_discoveries.get()),
            ("calls refused", calls),
            ("block streams refused", blocks.streams_refused.get()),
            ("block streams with invalid data", blocks.streams_garbage.get()),
            ("block streams too slow", blocks.streams_slow.get()),
            ("blocks with an unknown kind of hash", blocks.blocks_foreign.get()),
            ("entries of block messages skipped", blocks.entries_skipped.get()),
            ("requests for blocks dropped", blocks.wants_dropped.get()),
            ("requests for content refused", self.content.refused.get()),
            ("Raft requests of peers that are not members", raft.refused.get()),
            ("Raft streams with invalid data", raft.garbage.get()),
            ("Raft streams too slow", raft.slow.get()),
        ]
    }

    /// Tells the swarm that the peer is ready. Before that, [`Swarm::stop`] does not write the peerstore file.
    pub fn set_ready(&self) {
        self.host.mark_ready();
    }

    /// Waits until one of the swarm's essential tasks exits.
    pub fn ended(&self) -> impl Future<Output = ()> + Send + use<> {
        let tasks = self.tasks.clone();
        async move { tasks.failed().await }
    }

    /// Closes all connections, writes the peerstore file, and returns when that is done.
    pub async fn stop(&self) {
        self.host.stop().await;
        self.tasks.stop(host::STOP_LIMIT).await;
    }
}

/// Passes events about peers to the block exchange and to Raft, and then to the listener.
struct EventDispatcher {
    bitswap: Arc<Bitswap>,
    raft: Raft,
    listener: Arc<dyn SwarmListener>,
}

impl SwarmListener for EventDispatcher {
    fn on_heads(&self, author: PeerId, payload: &[u8]) -> Verdict {
        self.listener.on_heads(author, payload)
    }

    fn on_metric(&self, metric: Metric) -> Verdict {
        self.listener.on_metric(metric)
    }

    fn on_peer(&self, event: PeerEvent) {
        self.bitswap.on_peer(&event);
        match event {
            PeerEvent::Connected(peer) => self.raft.client.on_connected(peer),
            PeerEvent::Disconnected(peer) => {
                self.raft.client.on_disconnected(peer);
                self.raft.server.on_disconnected(peer);
            }
            PeerEvent::Identified { .. } | PeerEvent::ListensToMetrics(_) => {}
        }
        self.listener.on_peer(event);
    }
}

/// Passes inbound streams to the protocol that they belong to.
struct Streams {
    bitswap: Arc<Bitswap>,
    calls: Arc<Calls>,
    content: Arc<ContentServer>,
    raft: Arc<RaftServer>,
}

impl InboundStreams for Streams {
    fn protocols(&self) -> &'static [StreamProtocol] {
        if self.raft.is_serving() { STREAM_PROTOCOLS_WITH_RAFT } else { STREAM_PROTOCOLS }
    }

    fn on_stream(&self, peer: PeerId, protocol: StreamProtocol, stream: BoxedStream) {
        if rpc::PROTOCOLS.contains(&protocol) {
            self.calls.on_call(peer, protocol, stream);
        } else if CONTENT_PROTOCOLS.contains(&protocol) {
            self.content.on_stream(peer, stream);
        } else if let Some(lane) = raft::lane_of(&protocol) {
            self.raft.on_stream(peer, lane, stream);
        } else {
            self.bitswap.on_stream(peer, stream);
        }
    }
}

/// An inbound call.
type Call = (PeerId, StreamProtocol, BoxedStream);

/// Dispatches inbound RPCs. Up to [`MAX_EARLY`] calls that arrive before [`Swarm::serve`] are queued until then.
struct Calls {
    trusted: Trusted,
    follower: bool,
    server: OnceLock<Arc<RpcServer>>,
    early: Mutex<Vec<Call>>,
    stop: CancellationToken,
}

impl Calls {
    fn serve(&self, local: Arc<dyn PeerCalls>) {
        let mut early = self.early.lock();
        let server = RpcServer::new(local, self.trusted.clone(), self.follower);
        // This fails only if `serve` is called twice, which would be a bug.
        let _ = self.server.set(Arc::new(server));
        for call in early.drain(..) {
            self.answer(call);
        }
    }

    fn on_call(&self, peer: PeerId, protocol: StreamProtocol, stream: BoxedStream) {
        let mut early = self.early.lock();
        let call = (peer, protocol, stream);
        if self.server.get().is_some() {
            drop(early);
            self.answer(call);
        } else if early.len() < MAX_EARLY {
            early.push(call);
        }
    }

    /// Answers a call in its own task. The number of tasks is limited, because the host limits each peer's streams and
    /// the server limits each peer's calls.
    fn answer(&self, (peer, protocol, stream): Call) {
        let Some(server) = self.server.get().cloned() else { return };
        let stop = self.stop.clone();
        tokio::spawn(async move {
            stop.run_until_cancelled(server.serve(peer, protocol, stream)).await;
        });
    }
}
