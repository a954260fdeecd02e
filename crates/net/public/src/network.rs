//! Starts the parts of the public host, and is their handle.

mod swarm;

use crate::{
    AnnouncedKeys, Backlog, DhtRecords, Holdings, PublicConfig, PublicError,
    announcer::Announcer,
    dht::{Dht, Key, Service, StreamServers},
    holdings::Offered,
    host::{Host, Worker},
    joining::{Joining, by_peer},
    provider::Providers,
    router::Router,
    routing::Routing,
    session::Session,
};
use bytes::Bytes;
use cid::Cid;
use cluster_core::{
    Multiaddr, PeerId,
    ports::{Blocks, BoxFuture, BoxStream, ContentSource, content::SourceError, ipfs_connector::IpfsId},
};
use cluster_ipns::{Denylist, FoundPeer, IpnsRecord, PublicRouting};
use cluster_net_common::{addresses::split, bitswap::Bitswap, port_mapping};
use cluster_runtime::WorkerThread;
use cluster_unixfs::{LongCid, cid_format};
use libp2p::{identity::Keypair, multiaddr::Protocol};
use std::{fmt, net::IpAddr, sync::Arc};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    sync::oneshot,
};
use tokio_util::{compat::TokioAsyncReadCompatExt, sync::CancellationToken};

/// How many threads read and hash blocks for the public host.
const BLOCKING_THREADS: usize = 4;

/// The most origins of a pin that are tried.
const MAX_ORIGINS: usize = 32;

/// What the public host works with.
pub struct PublicParts {
    /// The key of the public host. It must not be that of its peer: see [`crate::public_key`].
    pub key: Keypair,
    /// The content.
    pub holdings: Arc<dyn Holdings>,
    /// What is neither served, nor announced, nor fetched.
    pub denylist: Denylist,
    /// The keys to announce.
    pub keys: Arc<AnnouncedKeys>,
    /// With these, the host serves the DHT.
    pub records: Option<Arc<DhtRecords>>,
    /// Stops the host.
    pub stop: CancellationToken,
}

/// The state of the public host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PublicFigures {
    /// Strangers that are connected.
    pub peers: usize,
    /// Servers in the table of the DHT.
    pub servers: usize,
    /// Addresses that strangers are told.
    pub addresses: usize,
    /// Blocks sent since the start.
    pub blocks_sent: u64,
    /// Wanted blocks that have arrived by Bitswap since the start.
    pub blocks_received: u64,
    /// Bytes of the records that it keeps for others.
    pub record_bytes: u64,
    /// What waits to be announced.
    pub backlog: Backlog,
}

/// The embedded node on the public IPFS network. Clones are handles of the same host.
#[derive(Clone)]
pub struct PublicNetwork {
    providers: Arc<Providers>,
    joining: Arc<Joining>,
    offered: Offered,
    keys: Arc<AnnouncedKeys>,
}

impl PublicNetwork {
    /// Binds the ports, and runs the host on one thread of its own. So whatever strangers do, they take about one core.
    ///
    /// # Errors
    /// When it cannot start. Nothing is left running.
    pub async fn start(
        config: PublicConfig,
        parts: PublicParts,
    ) -> Result<(Self, WorkerThread), PublicError> {
        let (started, network) = oneshot::channel();
        let thread = start_thread(config, parts, started)?;
        Ok((network.await.map_err(std::io::Error::other)??, thread))
    }

    /// Returns the host's ID and all its addresses, as an IPFS daemon does.
    pub fn id(&self) -> IpfsId {
        let host = &self.providers.host;
        let own = host.own_addresses().borrow().clone();
        let unannounced = own.listening.iter().filter(|address| !own.announced.contains(address));
        let all = own.announced.iter().chain(unannounced);
        IpfsId {
            id: host.id,
            addresses: all.map(|address| address.clone().with(Protocol::P2p(host.id))).collect(),
        }
    }

    /// Returns the strangers that are connected.
    pub fn peers(&self) -> Vec<PeerId> {
        self.providers.host.peers()
    }

    /// Returns a source for the blocks of one DAG, which tries `origins` first. It searches only once it is asked.
    pub fn session(&self, origins: &[Multiaddr]) -> Arc<dyn ContentSource> {
        let origins = by_peer(origins.iter().take(MAX_ORIGINS).filter_map(split));
        Arc::new(Session::new(self.providers.clone(), self.offered.denylist.clone(), origins))
    }

    /// Sends a root that was just pinned to those who have asked for it before.
    pub fn on_pinned(&self, root: Cid) {
        self.providers.bitswap.announce(root);
    }

    /// Takes over a connection to the port of HTTPS that asks for a WebSocket. Its request must still be unread.
    pub fn accept_web_socket(&self, socket: impl AsyncRead + AsyncWrite + Send + 'static, remote: IpAddr) {
        self.providers.host.accept_web_socket(Box::pin(socket.compat()), remote);
    }

    /// Announces these addresses of HTTPS and secure WebSocket, in place of those named before.
    pub async fn announce_secure(&self, addresses: Vec<Multiaddr>) {
        self.providers.host.announce_secure(addresses).await;
    }

    /// Returns the addresses of some servers of the DHT, through which another peer can join.
    pub fn servers(&self) -> Vec<Multiaddr> {
        self.joining.servers()
    }

    /// Remembers the [servers](Self::servers) of another peer.
    pub async fn add_servers(&self, addresses: Vec<Multiaddr>) {
        self.joining.add_servers(addresses).await;
    }

    /// Returns the addresses that other peers have tried to dial, and whether they got through.
    pub fn checked_addresses(&self) -> Vec<(Multiaddr, bool)> {
        self.providers.host.own_addresses().borrow().checked.clone()
    }

    /// Returns the root of a pin that strangers may have, if there is one. Blocks.
    pub fn some_root(&self) -> Option<Cid> {
        let Offered { holdings, denylist } = &self.offered;
        let is_offered = |root: &Cid| cid_format::inlined(root).is_none() && !denylist.denies_block(root);
        holdings.roots_after(None).ok()?.into_iter().find(is_offered)
    }

    /// Fetches a block from one address of another peer. A connection that is open already would be used instead.
    ///
    /// # Errors
    /// Why that fails, in words.
    pub async fn try_address(&self, id: PeerId, address: Multiaddr, cid: Cid) -> Result<(), String> {
        self.providers.try_address(id, address, cid).await
    }

    /// Returns the state of the host. Does not block.
    pub fn figures(&self) -> PublicFigures {
        let Providers { host, bitswap, routing, .. } = &*self.providers;
        PublicFigures {
            peers: host.peers().len(),
            servers: routing.dht.known(),
            addresses: host.announced().addresses.len(),
            blocks_sent: bitswap.counters().blocks_sent.get(),
            blocks_received: bitswap.counters().blocks_received.get(),
            record_bytes: routing.service.as_ref().map_or(0, |service| service.records.bytes()),
            backlog: self.keys.backlog(cluster_runtime::now()),
        }
    }
}

fn start_thread(
    config: PublicConfig,
    parts: PublicParts,
    started: oneshot::Sender<Result<PublicNetwork, PublicError>>,
) -> std::io::Result<WorkerThread> {
    WorkerThread::start_with_io("public", BLOCKING_THREADS, move || run(config, parts, started))
}

async fn run(
    config: PublicConfig,
    parts: PublicParts,
    started: oneshot::Sender<Result<PublicNetwork, PublicError>>,
) {
    let PublicParts { key, holdings, denylist, keys, records, stop } = parts;
    let offered = Offered { holdings, denylist };
    let (host, inbox) = Host::new(key.public().to_peer_id());
    let bitswap = Bitswap::among_strangers(
        Arc::new(host.clone()),
        Arc::new(offered.clone()),
        config.upload_max,
        stop.clone(),
    );
    let servers = |dials| Arc::new(StreamServers(host.with_own_dials(dials)));
    let dials = config.dht_dials();
    let dht = Arc::new(Dht::new(host.id, servers(dials / 2)));
    let service =
        records.map(|records| Arc::new(Service::new(host.clone(), dht.clone(), records, offered.clone())));
    let worker = match Worker::new(&key, &config, (host.clone(), inbox), bitswap.clone(), service.clone()) {
        Ok(worker) => worker,
        Err(error) => return drop(started.send(Err(error))),
    };
    let routers = config.routers.into_iter().filter_map(Router::new).collect();
    let routing = Arc::new(Routing::new(dht.clone(), service.clone(), routers));
    let providers = Arc::new(Providers::new(host.clone(), bitswap, routing));
    let joining = Arc::new(Joining::new(
        host.clone(),
        dht.clone(),
        config.bootstrap,
        service.is_some(),
        config.servers_file,
    ));
    _ = started.send(Ok(PublicNetwork {
        providers,
        joining: joining.clone(),
        offered: offered.clone(),
        keys: keys.clone(),
    }));
    tracing::info!(target: "public", id = %host.id, "joining the public IPFS network; all content of this peer is public");

    let own = Key::of_peer(&host.id);
    let clock = Box::new(cluster_runtime::now);
    let announcer =
        Announcer { dht: Arc::new(dht.through(servers(dials))), dials, keys, offered, own, clock };
    let mut tasks = tokio::task::JoinSet::new();
    tasks.spawn(worker.run());
    tasks.spawn(announcer.run());
    tasks.spawn(joining.run());
    service.into_iter().for_each(|service| _ = tasks.spawn(service.sweep(stop.clone())));
    let changes = host.own_addresses();
    let mapping = config.port_mapping.then(|| tokio::spawn(port_mapping::run(host, changes, stop.clone())));
    // A task ends only by a panic. Then the thread ends, which stops the peer.
    if stop.run_until_cancelled(tasks.join_next()).await.is_none()
        && let Some(mapping) = mapping
    {
        _ = mapping.await;
    }
}

impl PublicRouting for PublicNetwork {
    fn this_peer(&self) -> FoundPeer {
        self.providers.host.announced()
    }

    fn providers(&self, cid: Cid) -> BoxStream<'static, FoundPeer> {
        self.providers.routing.clone().providers(cid)
    }

    fn peer(&self, id: PeerId) -> BoxFuture<'_, Option<FoundPeer>> {
        Box::pin(self.providers.routing.peer(id))
    }

    fn record(&self, name: PeerId) -> BoxFuture<'_, Option<IpnsRecord>> {
        Box::pin(self.providers.routing.record(name))
    }

    fn publish(&self, record: IpnsRecord) -> BoxFuture<'_, Result<(), SourceError>> {
        Box::pin(async {
            let is_taken = self.providers.routing.publish(record).await;
            is_taken.then_some(()).ok_or_else(|| SourceError("no server has taken the record".to_owned()))
        })
    }

    fn strangers(&self) -> Arc<dyn ContentSource> {
        Arc::new(self.clone())
    }
}

impl fmt::Display for PublicNetwork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the public IPFS network")
    }
}

/// Each request is a session of its own. The recent providers carry over from one to the next.
impl ContentSource for PublicNetwork {
    fn fetch<'a>(&'a self, cids: &'a [LongCid]) -> BoxFuture<'a, Result<Vec<Option<Bytes>>, SourceError>> {
        Box::pin(async { self.session(&[]).fetch(cids).await })
    }
}
