//! Starts the parts of the public host, and is their handle.

use crate::{
    AnnouncedKeys, Backlog, Holdings, PublicConfig, PublicError,
    announcer::Announcer,
    config::public_key,
    dht::{Dht, Key, StreamServers},
    holdings::Offered,
    host::{Host, NamedBy, Worker},
    provider::Providers,
    router::Router,
    routing::Routing,
    session::Session,
};
use bytes::Bytes;
use cid::Cid;
use cluster_core::{
    Backoff, Multiaddr, PeerId,
    ports::{Blocks, BoxFuture, BoxStream, ContentSource, content::SourceError, ipfs_connector::IpfsId},
};
use cluster_names::{Denylist, FoundPeer, IpnsRecord, PublicRouting};
use cluster_net_common::{
    addresses::{is_dnsaddr, split},
    dnsaddr, port_mapping,
};
use cluster_runtime::WorkerThread;
use cluster_unixfs::LongCid;
use futures_util::future::join_all;
use libp2p::{identity::Keypair, multiaddr::Protocol};
use std::{fmt, sync::Arc, time::Duration};
use tokio::{sync::oneshot, time::sleep};
use tokio_util::sync::CancellationToken;

/// How many threads read and hash blocks for the public host.
const BLOCKING_THREADS: usize = 4;

/// How often the host looks up its own place, and so refreshes its table.
const REFRESH_EVERY: Duration = Duration::from_secs(600);

/// The pauses while no server of the DHT answers.
const REJOINS: Backoff = Backoff { first: Duration::from_secs(1), max: Duration::from_secs(60) };

/// After this many vain attempts to join, the log says so.
const WARN_AFTER: u32 = 4;

/// The most origins of a pin that are tried.
const MAX_ORIGINS: usize = 32;

/// What the public host works with.
pub struct PublicParts {
    /// The key of the peer. The host derives its own from it.
    pub peer_key: Keypair,
    /// The content.
    pub holdings: Arc<dyn Holdings>,
    /// What is neither served, nor announced, nor fetched.
    pub denylist: Denylist,
    /// The keys to announce.
    pub keys: Arc<AnnouncedKeys>,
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
    /// What waits to be announced.
    pub backlog: Backlog,
}

/// The embedded node on the public IPFS network. Clones are handles of the same host.
#[derive(Clone)]
pub struct PublicNetwork {
    providers: Arc<Providers>,
    denylist: Denylist,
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
        let thread =
            WorkerThread::start_with_io("public", BLOCKING_THREADS, move || run(config, parts, started))?;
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
        Arc::new(Session::new(self.providers.clone(), self.denylist.clone(), origins))
    }

    /// Sends a root that was just pinned to those who have asked for it before.
    pub fn on_pinned(&self, root: Cid) {
        self.providers.bitswap.announce(root);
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
            backlog: self.keys.backlog(cluster_runtime::now()),
        }
    }
}

async fn run(
    config: PublicConfig,
    parts: PublicParts,
    started: oneshot::Sender<Result<PublicNetwork, PublicError>>,
) {
    let PublicParts { peer_key, holdings, denylist, keys, stop } = parts;
    let offered = Offered { holdings, denylist: denylist.clone() };
    let worker = match public_key(&peer_key)
        .and_then(|key| Worker::new(&key, &config, offered.clone(), stop.clone()))
    {
        Ok(worker) => worker,
        Err(error) => return drop(started.send(Err(error))),
    };
    let host = worker.host.clone();
    let dht = Arc::new(Dht::new(host.id, Arc::new(StreamServers(host.clone()))));
    let routers = config.routers.into_iter().filter_map(|url| {
        let client = url.client();
        let client =
            client.inspect_err(|error| tracing::warn!(target: "public", %url, %error, "cannot use a router"));
        Some(Router { client: client.ok()?, url })
    });
    let routing = Arc::new(Routing::new(dht.clone(), routers.collect()));
    let providers = Arc::new(Providers::new(host.clone(), worker.bitswap.clone(), routing));
    _ = started.send(Ok(PublicNetwork { providers, denylist, keys: keys.clone() }));
    tracing::info!(target: "public", id = %host.id, "joining the public IPFS network; all content of this peer is public");

    let (own, clock) = (Key::of_peer(&host.id), Box::new(cluster_runtime::now));
    let announcer = Announcer { dht: dht.clone(), keys, offered, own, clock };
    let mut tasks = tokio::task::JoinSet::new();
    tasks.spawn(worker.run());
    tasks.spawn(announcer.run());
    tasks.spawn(stay_joined(host.clone(), dht, config.bootstrap));
    let changes = host.own_addresses();
    let mapping = config.port_mapping.then(|| tokio::spawn(port_mapping::run(host, changes, stop.clone())));
    // A task ends only by a panic. Then the thread ends, which stops the peer.
    if stop.run_until_cancelled(tasks.join_next()).await.is_none()
        && let Some(mapping) = mapping
    {
        _ = mapping.await;
    }
}

/// Keeps the table filled, and stays connected to the closest servers: others ask those for this host's addresses.
async fn stay_joined(host: Host, dht: Arc<Dht>, bootstrap: Vec<Multiaddr>) {
    let mut failures = 0;
    loop {
        let mut named: Vec<_> = bootstrap.iter().filter_map(split).collect();
        for domain in bootstrap.iter().filter(|address| is_dnsaddr(address) && split(address).is_none()) {
            named.extend(dnsaddr::look_up(domain).await.unwrap_or_default());
        }
        let seeds = by_peer(named.into_iter());
        dht.set_seeds(seeds.clone());
        if dht.known() == 0 {
            join_all(seeds.iter().map(|seed| host.connect(seed, NamedBy::User))).await;
        }
        let closest = dht.closest(host.id.to_bytes()).await.servers;
        failures = if closest.is_empty() { failures + 1 } else { 0 };
        if failures == WARN_AFTER {
            tracing::warn!(
                target: "public",
                "cannot reach the public IPFS network, so content is not announced; check the connection, and \
                 ipfs_connector.embedded.public_bootstrap"
            );
        }
        host.keep(closest.iter().map(|server| server.id).collect()).await;
        sleep(if failures == 0 { REFRESH_EVERY } else { REJOINS.after(failures) }).await;
    }
}

fn by_peer(addresses: impl Iterator<Item = (PeerId, Multiaddr)>) -> Vec<FoundPeer> {
    let mut peers: Vec<FoundPeer> = Vec::new();
    for (id, address) in addresses {
        match peers.iter_mut().find(|peer| peer.id == id) {
            Some(peer) => peer.addresses.push(address),
            None => peers.push(FoundPeer { id, addresses: vec![address] }),
        }
    }
    peers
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
