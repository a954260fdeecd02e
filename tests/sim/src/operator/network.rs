//! The connections between the machines, and all that travels over them but calls.

use super::{
    calls::Calls,
    model::{Link, Machine, RaftRequest, Running, World},
};
use cluster_consensus::{StoredBlocks, raft::RaftNode};
use cluster_core::{
    Cid, Metric, Multiaddr, PeerId,
    keyring::{KeyringRecord, KeyringStorage},
    peer_state::Connectivity,
    ports::{
        BlockSource, BoxFuture, Broadcast, ContentExchange, ContentSource, Network, PeerCalls, Rpc,
        raft::{RaftCallError, RaftCalls, RaftLane},
        swarm::{Blocks, ConnectError, FetchError, KnownPeer, PeerEvent, Traffic},
    },
    trust::{TrustRecord, TrustStorage},
};
use cluster_runtime::{simulation::spawn_on, spawn};
use std::{collections::BTreeSet, io, sync::Arc, task::Poll, time::Duration};
use tokio::{
    sync::{mpsc, oneshot},
    time::Instant,
};

type HasPath = fn(&World, &Machine, &Machine) -> bool;

/// Returns whether both accept one secret from each other.
fn shares_secret(one: &Running, other: &Machine) -> bool {
    let Some(other) = other.running() else { return false };
    let ours = one.keyring.accepted();
    let mut common = other.keyring.accepted().into_iter().filter(|secret| ours.contains(secret));
    common.any(|secret| {
        one.keyring.admits(secret.fingerprint(), &other.link.machine.id)
            && other.keyring.admits(secret.fingerprint(), &one.link.machine.id)
    })
}

fn can_connect(one: &Machine, other: &Machine) -> bool {
    let admits = |a: &Machine, b: &Machine| {
        a.running().is_some_and(|running| {
            !running.link.refused.lock().contains(&b.id)
                && (!running.link.world.setup.has_secrets || shares_secret(&running, b))
        })
    };
    let sides = [one, other].map(|machine| machine.state.lock().side);
    // Members find each other. A removed peer finds only those that it knew.
    let finds = |a: &Machine, b: &Machine| a.is_member() || a.state.lock().folder.peerstore.contains(&b.id);
    sides[0] == sides[1] && admits(one, other) && admits(other, one) && finds(one, other) && finds(other, one)
}

/// Closes the connections that have broken, and opens some of those that are possible.
pub(super) fn rewire(world: &World) {
    let all = world.all();
    let pairs = all.iter().flat_map(|one| all[one.number + 1..].iter().map(move |other| (one, other)));
    for (one, other) in pairs {
        let pair = (one.number, other.number);
        let is_possible = can_connect(one, other);
        let has_changed = match is_possible {
            true => {
                !world.links.lock().contains(&pair) && world.chance(50) && world.links.lock().insert(pair)
            }
            false => world.links.lock().remove(&pair),
        };
        if has_changed {
            on_link_changed(one, other, is_possible);
        }
    }
}

pub(super) fn on_link_changed(one: &Machine, other: &Machine, is_possible: bool) {
    for (machine, peer) in [(one, other.id), (other, one.id)] {
        let Some(running) = machine.running() else { continue };
        if is_possible {
            machine.state.lock().folder.peerstore.insert(peer);
            running.informers.on_peer(PeerEvent::ListensToMetrics(peer));
        }
        running.inbox.iter().for_each(|inbox| {
            if is_possible { inbox.on_rust_peer(peer) } else { inbox.on_disconnected(peer) }
        });
    }
}

impl World {
    pub(super) fn is_connected(&self, one: &Machine, other: &Machine) -> bool {
        let is_open =
            self.links.lock().contains(&(one.number.min(other.number), one.number.max(other.number)));
        is_open && can_connect(one, other)
    }
}

impl Link {
    pub(super) fn new(world: &Arc<World>, machine: &Arc<Machine>) -> Self {
        Self { world: world.clone(), machine: machine.clone(), refused: Arc::default(), raft: Arc::default() }
    }

    /// Finds `peer` if calls to it work.
    pub(super) fn reach(&self, peer: &PeerId) -> Option<Arc<Running>> {
        self.find(peer, World::can_call)
    }

    pub(super) fn find(&self, peer: &PeerId, has_path: HasPath) -> Option<Arc<Running>> {
        self.world.machine(peer).filter(|other| has_path(&self.world, &self.machine, other))?.running()
    }

    fn find_all(&self, has_path: HasPath) -> impl Iterator<Item = Arc<Running>> {
        let known = || {
            self.machine
                .state
                .lock()
                .folder
                .peerstore
                .iter()
                .filter_map(|id| self.world.machine(id))
                .collect()
        };
        let others = if self.world.setup.is_crowd { known() } else { self.world.all() };
        others
            .into_iter()
            .filter(move |other| has_path(&self.world, &self.machine, other))
            .filter_map(|other| other.running())
    }

    pub(super) async fn travel(&self) {
        self.world.pause(0..30).await;
    }

    /// Has each connected peer carry out `deliver` a little later, unless the message is lost.
    fn send_to_all(&self, has_path: HasPath, deliver: impl Fn(&Running) + Clone + Send + 'static) {
        for other in self.find_all(has_path).filter(|_| self.world.chance(95)) {
            let deliver = deliver.clone();
            drop(spawn_on(other.host, async move {
                other.link.travel().await;
                deliver(&other);
            }));
        }
    }

    /// Begins to answer each request in the order of arrival.
    pub(super) fn serve_raft(&self, node: Arc<RaftNode>) {
        let (sender, mut requests) = mpsc::unbounded_channel::<RaftRequest>();
        _ = self.raft.set(sender);
        spawn(async move {
            while let Some((from, request, reply)) = requests.recv().await {
                let node = node.clone();
                let mut work = Box::pin(async move { _ = reply.send(node.answer(from, &request).await) });
                if futures_util::poll!(work.as_mut()) == Poll::Pending {
                    spawn(work);
                }
            }
        });
    }
}

impl RaftCalls for Link {
    fn call(
        &self,
        peer: PeerId,
        _: RaftLane,
        request: Vec<u8>,
    ) -> BoxFuture<'_, Result<Vec<u8>, RaftCallError>> {
        Box::pin(async move {
            let (reply, answer) = oneshot::channel();
            let sent = self
                .find(&peer, World::delivers)
                .and_then(|other| other.link.raft.get()?.send((self.machine.id, request, reply)).ok());
            let answer = answer.await.ok();
            self.travel().await;
            sent.ok_or_else(|| RaftCallError::NotSent { cause: "no connection".to_owned() })?;
            answer
                .filter(|_| self.reach(&peer).is_some())
                .ok_or_else(|| RaftCallError::NotAnswered { cause: "it broke".to_owned() })
        })
    }
}

impl Broadcast for Link {
    fn publish_metric(&self, metric: &Metric) {
        let metric = metric.clone();
        self.send_to_all(World::gossips, move |other| {
            other.link.world.meter(&other.link.machine, "metrics", metric.name.len() + metric.value.len());
            if !other.trust.is_forgotten(&metric.peer) {
                other.board.on_metric(metric.clone());
            }
        });
    }

    fn publish_heads(&self, payload: Vec<u8>) {
        let author = self.machine.id;
        self.send_to_all(World::gossips, move |other| {
            other.inbox.iter().for_each(|inbox| _ = inbox.on_heads(author, &payload))
        });
    }
}

impl Blocks for Link {
    fn fetch(
        &self,
        cid: Cid,
        _: Option<PeerId>,
        limit: Duration,
    ) -> BoxFuture<'_, Result<Vec<u8>, FetchError>> {
        Box::pin(async move {
            let began = Instant::now();
            while began.elapsed() < limit {
                self.travel().await;
                let stored =
                    |other: Arc<Running>| StoredBlocks::new(Arc::new(other.link.machine.store())).block(&cid);
                if let Some(block) = self.find_all(World::can_call).find_map(stored) {
                    return Ok(block);
                }
                self.world.pause(100..500).await;
            }
            Err(FetchError::NotServed { after: limit })
        })
    }

    fn announce(&self, _: Cid) {}

    fn offer(&self, _: &[Cid], announcement: &[u8]) {
        let from = self.machine.id;
        let announcement = announcement.to_vec();
        self.send_to_all(World::delivers, move |other| {
            other.inbox.iter().for_each(|inbox| inbox.on_direct_heads(from, &announcement))
        });
    }
}

impl Network for Link {
    fn traffic(&self) -> Vec<(String, Traffic)> {
        Vec::new()
    }

    fn local_addresses(&self) -> Vec<Multiaddr> {
        Vec::from_iter("/ip4/127.0.0.1/tcp/1".parse().ok())
    }

    fn connectivity(&self, peer: &PeerId) -> Connectivity {
        self.world
            .machine(peer)
            .map(|other| self.world.connectivity(&self.machine, &other))
            .unwrap_or_default()
    }

    fn known_peers(&self) -> Vec<KnownPeer> {
        let known = self.machine.state.lock().folder.peerstore.clone();
        known
            .into_iter()
            .map(|id| KnownPeer { id, connected: self.find(&id, World::is_connected).is_some() })
            .collect()
    }

    fn is_rust_peer(&self, peer: &PeerId) -> Option<bool> {
        self.find(peer, World::is_connected).map(|_| true)
    }

    fn addresses_of(&self, _: &PeerId) -> Vec<Multiaddr> {
        Vec::new()
    }

    fn connect(&self, peer: PeerId, _: Vec<Multiaddr>) -> BoxFuture<'_, Result<(), ConnectError>> {
        Box::pin(async move {
            self.world.pause(200..600).await;
            self.reach(&peer).map(drop).ok_or(ConnectError::NoAddress { peer })
        })
    }

    fn peers_at(&self, _: Multiaddr) -> BoxFuture<'_, Result<Vec<PeerId>, ConnectError>> {
        Box::pin(std::future::ready(Ok(Vec::new())))
    }

    fn save_addresses(&self) -> BoxFuture<'_, ()> {
        Box::pin(std::future::ready(()))
    }

    fn forget(&self, peer: PeerId) {
        self.refused.lock().insert(peer);
        self.machine.state.lock().folder.peerstore.remove(&peer);
    }

    fn allow(&self, peer: PeerId) {
        self.refused.lock().remove(&peer);
    }

    fn protect(&self, _: Vec<PeerId>) {}
}

impl KeyringStorage for Link {
    fn save(&self, record: &KeyringRecord) -> io::Result<()> {
        self.machine.state.lock().folder.keyring.clone_from(record);
        Ok(())
    }
}

impl TrustStorage for Link {
    fn save_record(&self, record: &TrustRecord) -> io::Result<()> {
        self.machine.state.lock().folder.trust = Some(record.clone());
        Ok(())
    }

    fn save_forgotten(&self, peers: &BTreeSet<PeerId>) -> io::Result<()> {
        self.machine.state.lock().folder.forgotten.clone_from(peers);
        Ok(())
    }
}

impl Rpc for Link {
    fn peer(&self, peer: PeerId) -> Arc<dyn PeerCalls> {
        Arc::new(Calls { link: self.clone(), peer })
    }
}

impl ContentExchange for Link {
    fn source(&self, peer: PeerId) -> Box<dyn ContentSource> {
        Box::new(Calls { link: self.clone(), peer })
    }
}
