//! The ports of the private swarm: connections, broadcasts, and the exchange of blocks.

use super::BoxFuture;
use crate::metric::Metric;
use cid::Cid;
use libp2p_identity::PeerId;
use multiaddr::Multiaddr;
use std::time::Duration;

/// What to do with a gossip message. The blame for an invalid message falls on the peer that passed it on, even if
/// another peer wrote it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// Valid: pass it on.
    Accept,
    /// Not judged, for instance because a queue is full: do not pass it on, and blame nobody.
    Ignore,
    /// Invalid: do not pass it on, and blame the peer that it came from.
    Reject,
}

/// A change of the connections.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PeerEvent {
    /// The first connection to a peer was opened.
    Connected(PeerId),
    /// The peer said which protocols it speaks.
    Identified {
        /// The peer.
        peer: PeerId,
        /// Whether it runs ipfs-cluster-rs. Then it answers calls that Go peers do not know, and its streams are in key
        /// order.
        runs_this_suite: bool,
    },
    /// The peer receives metrics from now on. It missed everything that was broadcast before.
    ListensToMetrics(PeerId),
    /// The last connection to a peer was closed.
    Disconnected(PeerId),
}

/// Receives messages and events of the swarm. The methods run on the swarm's own task, so they must not block or take
/// long: put the work into a bounded queue, and drop what does not fit.
pub trait SwarmListener: Send + Sync + 'static {
    /// A signed list of heads arrived (reference/wire-protocol.md#announced-heads).
    fn on_heads(&self, author: PeerId, payload: &[u8]) -> Verdict;

    /// A metric arrived, signed by the peer that it is about.
    fn on_metric(&self, metric: Metric) -> Verdict;

    /// Connections changed.
    fn on_peer(&self, event: PeerEvent);
}

/// Broadcasts to all peers. The methods do not wait. What cannot be sent now is dropped, since everything is broadcast
/// again later.
pub trait Broadcast: Send + Sync + 'static {
    /// Broadcasts a metric of this peer.
    fn publish_metric(&self, metric: &Metric);

    /// Broadcasts heads; the payload is that of reference/wire-protocol.md#announced-heads.
    fn publish_heads(&self, payload: Vec<u8>);
}

/// Why a block was not fetched.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FetchError {
    /// No connected peer sent it in time.
    #[error("no connected peer served the block within {}s", after.as_secs_f32())]
    NotServed {
        /// Time waited.
        after: Duration,
    },
    /// This peer is requesting too many blocks already.
    #[error("this peer is requesting too many blocks already: the block was not requested")]
    Full,
    /// The swarm is stopping.
    #[error("the swarm is stopping")]
    Stopping,
}

/// Gets blocks from other peers.
///
/// # Contract
/// * What is returned hashes to the CID requested and is at most 4 MiB large.
/// * Several fetches of one CID share one request.
/// * **Cancel safety.** Dropping the future withdraws the request.
pub trait Blocks: Send + Sync + 'static {
    /// Fetches a block within `limit`. `first`, if connected, is asked before the others.
    fn fetch(
        &self,
        cid: Cid,
        first: Option<PeerId>,
        limit: Duration,
    ) -> BoxFuture<'_, Result<Vec<u8>, FetchError>>;

    /// Says that this peer has a block now. Peers that requested it earlier get it.
    fn announce(&self, cid: Cid);

    /// Says that a block of this peer is being announced now. If it is small, connected peers of ipfs-cluster-rs get it
    /// at once, without a request.
    fn offer(&self, cid: Cid);
}

/// Serves blocks to other peers. Called on threads that may block.
pub trait BlockSource: Send + Sync + 'static {
    /// Reads a block; `None` when this peer lacks it or cannot read it now.
    fn block(&self, cid: &Cid) -> Option<Vec<u8>>;
}

/// What this peer knows of another peer of the swarm.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownPeer {
    /// ID of the peer.
    pub id: PeerId,
    /// Whether a connection is open.
    pub connected: bool,
}

/// Why a connection failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConnectError {
    /// No address of the peer is known.
    #[error("no address of peer {peer} is known: give one, or connect to a peer that knows it")]
    NoAddress {
        /// The peer.
        peer: PeerId,
    },
    /// The domain names no peers at the moment.
    #[error("cannot find peers through the domain {domain}: {cause}")]
    NobodyNamed {
        /// The domain, as `/dnsaddr/<domain>`.
        domain: Multiaddr,
        /// What the domain's name servers said.
        cause: String,
    },
    /// No address of the peer could be reached.
    #[error("cannot connect to peer {peer}: {cause}")]
    Failed {
        /// The peer.
        peer: PeerId,
        /// What went wrong with each address.
        cause: String,
    },
    /// Somebody answered, but the handshake broke. That happens when the cluster secrets differ.
    #[error(
        "cannot connect to peer {peer}: the handshake broke ({cause}); most likely its cluster secret differs from ours (cluster.secret)"
    )]
    Secret {
        /// The peer.
        peer: PeerId,
        /// How the handshake broke.
        cause: String,
    },
    /// The peer was removed with `forget`.
    #[error("peer {peer} was removed with `peers rm --forget`: add it again to connect to it")]
    Forgotten {
        /// The peer.
        peer: PeerId,
    },
    /// The swarm is stopping.
    #[error("the swarm is stopping")]
    Stopping,
}

/// Traffic of a protocol.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Traffic {
    /// Bytes received.
    pub received: u64,
    /// Bytes sent.
    pub sent: u64,
    /// Bytes received per second, lately.
    pub rate_received: f64,
    /// Bytes sent per second, lately.
    pub rate_sent: f64,
}

/// The connections of this peer.
pub trait Network: Send + Sync + 'static {
    /// Returns the traffic since the start: one entry for each protocol of ipfs-cluster-rs's own streams, and one for
    /// all the rest.
    fn traffic(&self) -> Vec<(String, Traffic)>;

    /// Returns the addresses this peer announces to others, each ending in `/p2p/<id>`.
    fn local_addresses(&self) -> Vec<Multiaddr>;

    /// Lists the peers that are connected or of which an address is known, sorted by binary ID.
    fn known_peers(&self) -> Vec<KnownPeer>;

    /// Says whether a connected peer runs ipfs-cluster-rs; `None` when it is not connected or has not said yet.
    fn runs_this_suite(&self, peer: &PeerId) -> Option<bool>;

    /// Returns the known addresses of a peer, each ending in `/p2p/<id>`; when it has DNS addresses, only those.
    fn addresses_of(&self, peer: &PeerId) -> Vec<Multiaddr>;

    /// Remembers the addresses of a peer, and connects to it unless it is connected. Without `addresses`, it tries
    /// known ones and those that the swarm finds.
    fn connect(&self, peer: PeerId, addresses: Vec<Multiaddr>) -> BoxFuture<'_, Result<(), ConnectError>>;

    /// Looks up the peers that a domain (`/dnsaddr/<domain>`) names now, except this one. The domain is remembered, and
    /// looked up again whenever those peers cannot be reached.
    fn peers_at(&self, domain: Multiaddr) -> BoxFuture<'_, Result<Vec<PeerId>, ConnectError>>;

    /// Closes all connections to a peer, drops its addresses, and refuses its connections until [`Network::allow`].
    fn forget(&self, peer: PeerId);

    /// Undoes [`Network::forget`].
    fn allow(&self, peer: PeerId);

    /// From now on, keeps the connections to these peers when idle ones are closed.
    fn protect(&self, peers: Vec<PeerId>);
}

/// Exchanges heads with a peer of ipfs-cluster-rs.
pub trait HeadsExchange: Send + Sync + 'static {
    /// Processes the heads of `from`, if it is trusted, and returns this peer's own
    /// (reference/wire-protocol.md#announced-heads).
    fn exchange_heads(&self, from: PeerId, payload: Vec<u8>) -> BoxFuture<'_, Vec<u8>>;
}
