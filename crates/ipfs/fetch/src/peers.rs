//! The other peers, as sources of content.

use cluster_core::{
    Cid, PeerId, Pin, PinDepth, PinKey,
    peer_state::{PeerState, Ping, Reachability},
    pinset::{
        TrackedState,
        counters::{Counter, Counters},
        holder_sets::HolderSet,
        read,
    },
    ports::{
        BoxFuture, ContentExchange, ContentSource, Datastore, Network, content::Priority,
        datastore::Snapshot, ipfs_connector::PinHolders,
    },
    shards,
};
use cluster_runtime::blocking;
use cluster_unixfs::{LongCid, cid_format};
use futures_util::future::join_all;
use std::{sync::Arc, time::Duration};
use tokio::time::sleep;

/// Long enough to connect through a relay.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);
const CONNECT_POLL: Duration = Duration::from_millis(50);

/// What holds a peer's content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ContentHost {
    /// An IPFS daemon, which fetches from the public network by itself.
    Kubo,
    /// An embedded node that only the cluster reaches.
    Node,
    /// An embedded node on the public network.
    PublicNode,
}

/// Knows the state of each peer, and what holds its content.
pub trait ContentHosts: Send + Sync {
    /// Returns the ID of this peer.
    fn local(&self) -> PeerId;

    /// Returns the state of `peer`.
    fn state(&self, peer: &PeerId) -> PeerState;

    /// Returns what `peer` last said of itself; `None` if it has said nothing, or has no IPFS daemon.
    fn host_of(&self, peer: &PeerId) -> Option<ContentHost>;

    /// Returns whether `peer` is a follower that keeps a share.
    fn keeps_share(&self, peer: &PeerId) -> bool;
}

/// Why a block that no peer has sent may be pinned all the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outage {
    /// Some holders of its pin cannot be reached.
    SomeHolders,
    /// No other holder of its pin can be reached.
    AllHolders,
    /// Its root is no pin, but may be part of one that has no reachable holder.
    OtherPins,
}

/// What a read session needs to know about the other peers.
pub trait PeerDirectory: ContentExchange {
    /// Lists the peers that can be asked for content without a dial. With `only_nodes`, those with Kubo are left out.
    fn sources(&self, only_nodes: bool) -> Vec<PeerId>;

    /// Returns the allocations of `root`; none if it is no pin, or is pinned everywhere.
    fn allocations(&self, root: LongCid) -> BoxFuture<'_, Vec<PeerId>>;

    /// Returns the holders of the shard that has the block `root`, if that is a sharded root.
    fn top_shard_holders(&self, _root: LongCid) -> BoxFuture<'_, Option<Vec<PeerId>>> {
        Box::pin(std::future::ready(None))
    }

    /// Returns whether `peer` can be called.
    fn reachability(&self, _peer: &PeerId) -> Reachability {
        Reachability::Direct
    }

    /// Returns whether `peer` can be called, and its IPFS daemon answers.
    fn is_serving(&self, _peer: &PeerId) -> bool {
        true
    }

    /// If none of `holders` is connected, waits a few seconds for one that has not been tried yet, as just after a start.
    fn connect_to_any<'a>(&'a self, _holders: &'a [PeerId]) -> BoxFuture<'a, ()> {
        Box::pin(std::future::ready(()))
    }

    /// Finds out whether blocks below `root` may be on peers that cannot be reached.
    fn outage(&self, _root: LongCid) -> BoxFuture<'_, Option<Outage>> {
        Box::pin(std::future::ready(None))
    }

    /// Returns whether this peer is a follower that fetches from other followers first, to spare the host's uplink.
    fn prefers_followers(&self) -> bool {
        false
    }

    /// Returns whether `peer` is one of those.
    fn is_follower(&self, _peer: &PeerId) -> bool {
        false
    }
}

/// The peers of the swarm.
#[derive(Clone)]
pub struct ContentPeers {
    /// Knows who is connected.
    pub network: Arc<dyn Network>,
    /// Sends the requests.
    pub exchange: Arc<dyn ContentExchange>,
    /// Knows which peers have an embedded node.
    pub hosts: Arc<dyn ContentHosts>,
    /// Has the pinset.
    pub store: Arc<dyn Datastore>,
}

impl ContentPeers {
    /// Looks `root` up in the store. Also tries the CIDv0 of a CIDv1, which is what subdomains have.
    async fn look_up(&self, root: LongCid, find: fn(&dyn Snapshot, &PinKey) -> Option<Pin>) -> Option<Pin> {
        let store = self.store.clone();
        let cid = cid_format::shorten(&root)?;
        let v0 = Cid::new_v0(*cid.hash()).ok().filter(|v0| *v0 != cid && v0.codec() == cid.codec());
        let read = move || {
            let view = store.snapshot().ok()?;
            [cid].into_iter().chain(v0).find_map(|cid| find(&*view, &PinKey::from_cid(&cid)))
        };
        blocking(read).await.ok()?
    }

    /// A sharded root has none: the direct pin that a name makes of it says nothing about the other blocks.
    async fn pin_of(&self, root: LongCid) -> Option<Pin> {
        self.look_up(root, |view, key| {
            let pin = read::untagged_pin(view, key).ok()??;
            (pin.depth != PinDepth::DIRECT || top_shard(view, key).is_none()).then_some(pin)
        })
        .await
    }

    /// Returns whether some pin may be complete only on peers that cannot be reached.
    async fn has_unreachable_pins(&self) -> bool {
        let Self { store, hosts, network, .. } = self.clone();
        let search = move || {
            let view = store.snapshot().ok()?;
            let local = hosts.local();
            let counters = Counters::load(&*view).ok()?;
            let everywhere = counters.get(Counter::Everywhere);
            let lacks_pins = counters.get(Counter::State(TrackedState::Pinned))
                < counters.get(Counter::Peer(local)) + everywhere;
            let is_absent = |peer: &PeerId| {
                let state = hosts.state(peer);
                state.ping != Ping::Missing && !state.is_reachable() && !hosts.keeps_share(peer)
            };
            if lacks_pins && everywhere > 0 && network.known_peers().iter().any(|known| is_absent(&known.id))
            {
                return Some(true);
            }
            let unreachable = Vec::from_iter(counters.iter().filter_map(|(counter, _)| match counter {
                Counter::Peer(peer) if !hosts.state(&peer).is_reachable() => Some(peer),
                _ => None,
            }));
            let is_unreachable = |peer: &PeerId| unreachable.contains(peer);
            let is_affected = |(set, pins): &(HolderSet, u64)| {
                let is_no_source = |peer: &PeerId| is_unreachable(peer) || (lacks_pins && *peer == local);
                *pins > 0 && set.peers.iter().any(is_unreachable) && set.peers.iter().all(is_no_source)
            };
            Some(!unreachable.is_empty() && HolderSet::load_all(&*view).ok()?.iter().any(is_affected))
        };
        matches!(blocking(search).await, Ok(Some(true)))
    }

    /// Judges how urgent this peer's copy of a pin is, by how many other holders run.
    pub(crate) fn priority_of(&self, PinHolders { allocations, replication }: &PinHolders) -> Priority {
        let holders = if allocations.is_empty() { &self.sources(false) } else { allocations };
        let others = holders.iter().filter(|peer| **peer != self.hosts.local());
        let running = others.filter(|peer| self.reachability(peer).is_reachable()).count();
        if !allocations.is_empty() && usize::try_from(replication.max).is_ok_and(|max| running >= max) {
            Priority::Maintenance
        } else if running < replication.needed().max(2) {
            Priority::AtRisk
        } else {
            Priority::Repair
        }
    }
}

fn top_shard(view: &dyn Snapshot, root: &PinKey) -> Option<Pin> {
    let layout = shards::read::of_root(view, root)
        .ok()?
        .into_iter()
        .find_map(|it| it.layout.filter(|_| it.is_live()))?;
    read::untagged_pin(view, &PinKey::from_cid(&layout.top)).ok()?
}

impl ContentExchange for ContentPeers {
    fn source(&self, peer: PeerId) -> Box<dyn ContentSource> {
        self.exchange.source(peer)
    }
}

impl PeerDirectory for ContentPeers {
    fn prefers_followers(&self) -> bool {
        self.is_follower(&self.hosts.local())
    }

    fn is_follower(&self, peer: &PeerId) -> bool {
        self.hosts.keeps_share(peer)
    }

    fn sources(&self, only_nodes: bool) -> Vec<PeerId> {
        let has_node = |peer: &PeerId| self.hosts.host_of(peer).is_some_and(|host| host != ContentHost::Kubo);
        // The Kubo of a volunteer may be out of reach of the others.
        let is_wanted = |peer: &PeerId| !only_nodes || has_node(peer) || self.is_follower(peer);
        let known = self.network.known_peers().into_iter().map(|known| known.id);
        known.filter(|peer| self.network.is_rust_peer(peer) == Some(true) && is_wanted(peer)).collect()
    }

    fn allocations(&self, root: LongCid) -> BoxFuture<'_, Vec<PeerId>> {
        Box::pin(async move { self.pin_of(root).await.map(|pin| pin.allocations).unwrap_or_default() })
    }

    fn top_shard_holders(&self, root: LongCid) -> BoxFuture<'_, Option<Vec<PeerId>>> {
        Box::pin(async move { Some(self.look_up(root, top_shard).await?.allocations) })
    }

    fn reachability(&self, peer: &PeerId) -> Reachability {
        self.hosts.state(peer).reachability()
    }

    fn is_serving(&self, peer: &PeerId) -> bool {
        let state = self.hosts.state(peer);
        state.is_reachable() && !state.is_stalled()
    }

    fn connect_to_any<'a>(&'a self, holders: &'a [PeerId]) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let others = || holders.iter().filter(|peer| **peer != self.hosts.local());
            let is_untried = |peer: &&PeerId| self.reachability(peer) == Reachability::Unknown;
            // A new connection is of use only once the peer has identified itself.
            let identified = async {
                while others().all(|peer| self.network.is_rust_peer(peer).is_none())
                    && others().any(|peer| !self.reachability(peer).is_cut())
                {
                    sleep(CONNECT_POLL).await;
                }
            };
            let dials = async {
                join_all(others().filter(is_untried).map(|peer| self.network.connect(*peer, Vec::new())))
                    .await;
                // A writer goes on dialling by itself, and a relay may be yet to connect.
                std::future::pending().await
            };
            tokio::select! {
                biased;
                () = identified => {}
                () = dials => {}
                () = sleep(CONNECT_TIMEOUT) => {}
            }
        })
    }

    fn outage(&self, root: LongCid) -> BoxFuture<'_, Option<Outage>> {
        Box::pin(async move {
            let Some(Pin { allocations: mut holders, .. }) = self.pin_of(root).await else {
                return self.has_unreachable_pins().await.then_some(Outage::OtherPins);
            };
            if holders.is_empty() {
                holders.extend(self.network.known_peers().into_iter().map(|known| known.id));
            }
            holders.retain(|peer| *peer != self.hosts.local());
            match holders.iter().filter(|peer| !self.is_serving(peer)).count() {
                0 => None,
                count if count == holders.len() => Some(Outage::AllHolders),
                _ => Some(Outage::SomeHolders),
            }
        })
    }
}
