//! Gets onto the DHT and stays there, also when all bootstrap peers are gone (reference/public-network.md#the-dht).

use crate::{
    dht::{COPIES, Dht, Key},
    host::{Host, NamedBy, of_stranger},
};
use cluster_core::{Backoff, Multiaddr, PeerId};
use cluster_ipns::FoundPeer;
use cluster_net_common::{
    addresses::{is_dnsaddr, split},
    dnsaddr,
};
use cluster_runtime::{READABLE, replace_file};
use futures_util::future::{join, join_all};
use libp2p::multiaddr::Protocol;
use parking_lot::Mutex;
use std::{fs, path::PathBuf, sync::Arc, time::Duration};
use tokio::{
    sync::Notify,
    time::{sleep, timeout},
};

/// How often the host looks up its own place, and so refreshes its table.
const REFRESH_EVERY: Duration = Duration::from_secs(600);

/// How often the table is looked at in between: it may have become empty, or be worth saving.
const LOOK_EVERY: Duration = Duration::from_secs(2);

/// The pauses while no server of the DHT answers.
const REJOINS: Backoff = Backoff { first: Duration::from_secs(1), max: Duration::from_secs(60) };

/// After this many vain attempts to join, the log says so.
const WARN_AFTER: u32 = 4;

/// The most spare servers. One lookup can try them all.
const MAX_SPARES: usize = 100;

/// A server fills so many of its far buckets by lookups. Those of its own place fill the near ones.
const FAR_BUCKETS: u32 = 10;

pub(crate) struct Joining {
    host: Host,
    dht: Arc<Dht>,
    bootstrap: Vec<Multiaddr>,
    is_server: bool,
    /// Servers that have answered this peer or another one, the newest first. Unlike the table, they outlast an outage.
    spares: Mutex<Vec<FoundPeer>>,
    file: Option<PathBuf>,
    has_new_spares: Notify,
}

impl Joining {
    pub(crate) fn new(
        host: Host,
        dht: Arc<Dht>,
        bootstrap: Vec<Multiaddr>,
        is_server: bool,
        file: Option<PathBuf>,
    ) -> Self {
        let text = file.iter().flat_map(fs::read_to_string).collect::<String>();
        let (spares, has_new_spares) = Default::default();
        let joining = Self { host, dht, bootstrap, is_server, spares, file, has_new_spares };
        joining.remember(of_strangers(text.lines().filter_map(|line| line.parse().ok())));
        joining
    }

    /// Returns addresses through which another peer can join.
    pub(crate) fn servers(&self) -> Vec<Multiaddr> {
        let own = (self.is_server && self.host.is_direct()).then(|| self.host.announced());
        own.iter()
            .chain(&self.dht.nearest(&rand::random::<[u8; 8]>(), COPIES))
            .flat_map(addresses_of)
            .collect()
    }

    /// Takes in what [`Joining::servers`] has returned on another peer.
    pub(crate) async fn add_servers(&self, addresses: Vec<Multiaddr>) {
        if self.remember(of_strangers(addresses.into_iter())) {
            self.has_new_spares.notify_one();
            self.save().await;
        }
    }

    /// Returns whether there were enough new ones to be worth a write.
    fn remember(&self, mut servers: Vec<FoundPeer>) -> bool {
        servers.retain(|server| server.id != self.host.id && !server.addresses.is_empty());
        servers.truncate(MAX_SPARES);
        let mut spares = self.spares.lock();
        let is_worth_it =
            8 * servers.iter().filter(|server| !spares.contains(server)).count() > servers.len();
        if is_worth_it {
            spares.retain(|spare| servers.iter().all(|server| server.id != spare.id));
            spares.splice(..0, servers);
            spares.truncate(MAX_SPARES);
        }
        self.dht.set_seeds([by_peer(self.bootstrap.iter().filter_map(split)), spares.clone()].concat());
        is_worth_it
    }

    async fn save(&self) {
        let addresses = Vec::from_iter(self.spares.lock().iter().flat_map(addresses_of));
        let text = String::from_iter(addresses.iter().map(|address| format!("{address}\n")));
        let Some(file) = self.file.clone().filter(|_| !text.is_empty()) else { return };
        if let Ok(Err(error)) =
            cluster_runtime::blocking(move || replace_file(&file, READABLE, text.as_bytes())).await
        {
            tracing::warn!(target: "public", %error, "cannot save the servers of the DHT");
        }
    }

    /// Keeps the table filled, and stays connected to the closest servers: others ask those for this host's addresses.
    pub(crate) async fn run(self: Arc<Self>) {
        let joining = async {
            let mut failures = 0;
            loop {
                let closest = self.join().await;
                failures = if closest.is_empty() { failures + 1 } else { 0 };
                // The first server of a group has nobody to ask.
                if failures == WARN_AFTER && !(self.is_server && self.bootstrap.is_empty()) {
                    tracing::warn!(
                        target: "public",
                        "cannot reach the public IPFS network, so content is not announced; check the connection, and \
                         ipfs_connector.embedded.public_bootstrap"
                    );
                }
                self.host.keep(closest.iter().map(|server| server.id).collect()).await;
                if failures > 0 {
                    _ = timeout(REJOINS.after(failures), self.has_new_spares.notified()).await;
                } else {
                    _ = timeout(REFRESH_EVERY, self.while_joined()).await;
                }
            }
        };
        let saving = async {
            loop {
                if self.remember(self.dht.nearest(&self.host.id.to_bytes(), MAX_SPARES)) {
                    self.save().await;
                }
                sleep(LOOK_EVERY).await;
            }
        };
        join(joining, saving).await;
    }

    /// Returns the closest servers.
    async fn join(&self) -> Vec<FoundPeer> {
        if self.dht.known() >= COPIES {
            return self.dht.join(Vec::new()).await.servers;
        }
        // The spares do not wait for DNS, nor for dead bootstrap peers.
        let spares = self.spares.lock().clone();
        let by_bootstrap = async {
            let mut named: Vec<_> = self.bootstrap.iter().filter_map(split).collect();
            for domain in
                self.bootstrap.iter().filter(|address| is_dnsaddr(address) && split(address).is_none())
            {
                named.extend(dnsaddr::look_up(domain).await.unwrap_or_default());
            }
            let peers = by_peer(named.into_iter());
            let connected = join_all(peers.iter().map(|peer| self.host.connect(peer, NamedBy::User)));
            join(connected, self.dht.join(peers.clone())).await.1
        };
        let (first, second) = join(self.dht.join(spares), by_bootstrap).await;
        std::cmp::max_by_key(first.servers, second.servers, Vec::len)
    }

    async fn while_joined(&self) {
        // Others rely on a server to know the way to every key.
        for bit in (0..FAR_BUCKETS).filter(|_| self.is_server && self.dht.known() >= COPIES) {
            self.dht.closest(Key::of_peer(&self.host.id).flipped(bit).aim(bit + 1)).await;
        }
        sleep(LOOK_EVERY).await;
        while self.dht.known() > 0 {
            sleep(LOOK_EVERY).await;
        }
    }
}

fn addresses_of(peer: &FoundPeer) -> impl Iterator<Item = Multiaddr> {
    peer.addresses.iter().map(|address| address.clone().with(Protocol::P2p(peer.id)))
}

fn of_strangers(addresses: impl Iterator<Item = Multiaddr>) -> Vec<FoundPeer> {
    let named = by_peer(addresses.take(12 * MAX_SPARES).filter_map(|address| split(&address)));
    named.into_iter().map(|peer| of_stranger(peer.id, peer.addresses.into_iter())).collect()
}

pub(crate) fn by_peer(addresses: impl Iterator<Item = (PeerId, Multiaddr)>) -> Vec<FoundPeer> {
    let mut peers: Vec<FoundPeer> = Vec::new();
    for (id, address) in addresses {
        match peers.iter_mut().find(|peer| peer.id == id) {
            Some(peer) => peer.addresses.push(address),
            None => peers.push(FoundPeer { id, addresses: vec![address] }),
        }
    }
    peers
}
