//! Runs swarms on free local ports, with a fake handler for Raft requests.
#![allow(clippy::unwrap_used)]

use crate::{swarm_host::reserved_address, waiting::eventually};
use cluster_core::{
    Cid, ClusterSecret, Metric, Multiaddr, PeerId,
    ports::{
        BlockSource, BoxFuture, RaftAnswers, SwarmListener,
        raft::RaftRefusal,
        swarm::{PeerEvent, Verdict},
    },
};
use cluster_net::{BoxedStream, InboundStreams, Swarm, SwarmConfig, SwarmParts};
use libp2p::{StreamProtocol, identity::Keypair, multiaddr::Protocol};
use parking_lot::Mutex;
use std::{
    collections::HashSet,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};
use tokio::sync::Semaphore;

/// A stub that ignores all swarm events and has no blocks.
pub struct Nothing;

impl SwarmListener for Nothing {
    fn on_heads(&self, _: PeerId, _: &[u8]) -> Verdict {
        Verdict::Accept
    }

    fn on_metric(&self, _: Metric) -> Verdict {
        Verdict::Accept
    }

    fn on_peer(&self, _: PeerEvent) {}
}

impl BlockSource for Nothing {
    fn block(&self, _: &Cid) -> Option<Vec<u8>> {
        None
    }
}

impl InboundStreams for Nothing {
    fn protocols(&self) -> &'static [StreamProtocol] {
        cluster_net::STREAM_PROTOCOLS
    }

    fn on_stream(&self, _: PeerId, _: StreamProtocol, _: BoxedStream) {}
}

/// Returns the settings of a swarm with a new identity.
pub fn config() -> SwarmConfig {
    SwarmConfig::on_loopback(Keypair::generate_ed25519(), Some(ClusterSecret::from_bytes([7; 32])))
}

/// A running swarm.
pub struct Peer {
    /// Its peer ID.
    pub id: PeerId,
    /// The swarm under test.
    pub swarm: Swarm,
    config: SwarmConfig,
}

impl Peer {
    /// Starts a swarm that does not serve Raft yet.
    pub async fn start() -> Self {
        Self::with(SwarmConfig { listen: vec![reserved_address()], ..config() }).await
    }

    async fn with(config: SwarmConfig) -> Self {
        let parts = SwarmParts {
            listener: Arc::new(Nothing),
            blocks: Arc::new(Nothing),
            trusted: Arc::new(|_| true),
            forgotten: Vec::new(),
            protected: Vec::new(),
        };
        let id = config.keypair.public().to_peer_id();
        let swarm = Swarm::start(config.clone(), parts).await.unwrap();
        Self { id, swarm, config }
    }

    /// Starts a swarm with `members` as its Raft request handler.
    pub async fn serving(members: &Arc<Members>) -> Self {
        let peer = Self::start().await;
        peer.swarm.serve_raft(members.clone());
        peer
    }

    /// Returns the swarm's listen address, without `/p2p/<id>`.
    pub fn address(&self) -> Multiaddr {
        let mut address = self.swarm.network().local_addresses()[0].clone();
        assert_eq!(address.pop(), Some(Protocol::P2p(self.id)));
        address
    }

    /// Connects to `other`.
    pub async fn meet(&self, other: &Self) {
        self.swarm.network().connect(other.id, vec![other.address()]).await.unwrap();
    }

    /// Stops the swarm and returns a config for restarting it at the same address.
    pub async fn stop(self) -> SwarmConfig {
        self.swarm.stop().await;
        self.config
    }

    /// Restarts a stopped swarm, first waiting for its old listener to close.
    pub async fn again(config: SwarmConfig) -> Self {
        eventually("the port is free", || {
            let mut address = config.listen[0].clone();
            let Some(Protocol::Tcp(port)) = address.pop() else { panic!("no port") };
            std::net::TcpListener::bind(("127.0.0.1", port)).is_ok()
        })
        .await;
        Self::with(config).await
    }

    /// Returns the counter labelled `what` in `Swarm::drops`.
    pub fn dropped(&self, what: &str) -> u64 {
        self.swarm.drops().into_iter().find(|(name, _)| *name == what).unwrap().1
    }
}

/// Largest answer in bytes.
const LONGEST_ANSWER: usize = 100_000;

/// A fake Raft handler that echoes each request. Requests that start with `slow` first wait for a permit.
pub struct Members {
    requests: Mutex<Vec<(PeerId, Vec<u8>)>>,
    /// Peers that are refused because they are not members.
    pub strangers: Mutex<HashSet<PeerId>>,
    /// Lets the test hold back responses: each request that starts with `slow` waits for a permit.
    pub slow: Semaphore,
    /// How many requests wait for a permit.
    pub waiting: AtomicUsize,
}

struct Waits<'a>(&'a AtomicUsize);

impl Drop for Waits<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Members {
    /// Creates a handler that admits every peer and has no permits.
    pub fn new() -> Arc<Self> {
        Arc::new(Self {
            requests: Mutex::default(),
            strangers: Mutex::default(),
            slow: Semaphore::new(0),
            waiting: AtomicUsize::new(0),
        })
    }

    /// Returns the requests received from `peer`, in order.
    pub fn requests_of(&self, peer: &PeerId) -> Vec<Vec<u8>> {
        let requests = self.requests.lock();
        requests.iter().filter(|(from, _)| from == peer).map(|(_, request)| request.clone()).collect()
    }
}

impl RaftAnswers for Members {
    fn admit(&self, from: &PeerId) -> Result<(), RaftRefusal> {
        if self.strangers.lock().contains(from) { Err(RaftRefusal::NotMember) } else { Ok(()) }
    }

    fn answer(&self, from: PeerId, request: Vec<u8>) -> BoxFuture<'_, Vec<u8>> {
        Box::pin(async move {
            // Record the request before any `.await`: the server starts these futures in the order of the requests, but
            // may resume them in any order.
            self.requests.lock().push((from, request.clone()));
            if request.starts_with(b"slow") {
                self.waiting.fetch_add(1, Ordering::Relaxed);
                let _waits = Waits(&self.waiting);
                self.slow.acquire().await.unwrap().forget();
            }
            let mut answer = request;
            answer.truncate(LONGEST_ANSWER);
            answer
        })
    }
}
