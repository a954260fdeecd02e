//! Interfaces to the cluster's private libp2p swarm: connections, broadcasts and block exchange.

use super::BoxFuture;
use crate::{metric::Metric, peer_state::Connectivity};
use cid::Cid;
use libp2p_identity::PeerId;
use multiaddr::Multiaddr;
use std::time::Duration;

/// The result of validating a gossip message. A rejection penalizes the peer that forwarded the message, who may not be
/// its author.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// The message is valid: forward it.
    Accept,
    /// The message was not validated, for instance because a queue is full: drop it without penalty.
    Ignore,
    /// The message is invalid: drop it and penalize the peer that forwarded it.
    Reject,
}

/// A change in the state of the connection to another peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PeerEvent {
    /// The first connection to a peer was opened.
    Connected(PeerId),
    /// The peer reported its supported protocols via libp2p identify.
    Identified {
        /// The peer.
        peer: PeerId,
        /// Whether the peer runs ipfs-cluster-rs. Unlike Go peers, such peers support extra RPC methods and stream
        /// their results in key order.
        is_rust_peer: bool,
    },
    /// The peer subscribed to metrics. It has missed all earlier broadcasts.
    ListensToMetrics(PeerId),
    /// The last connection to a peer was closed.
    Disconnected(PeerId),
}

/// Receives messages and events of the swarm. The methods run on the swarm's own task, so they must not block or take
/// long: put the work into a bounded queue, and drop what does not fit.
pub trait SwarmListener: Send + Sync + 'static {
    /// Called when a peer's signed announcement of its DAG heads arrives (internals/wire-protocol.md#announced-heads).
    fn on_heads(&self, author: PeerId, payload: &[u8]) -> Verdict;

    /// Called with an announcement that the connected peer `from` passed to [`Blocks::offer`]. It may be ignored, since
    /// the same heads follow by gossip.
    fn on_direct_heads(&self, _from: PeerId, _announcement: &[u8]) {}

    /// Called when a metric arrives. The metric was signed by the peer that it describes.
    fn on_metric(&self, metric: Metric) -> Verdict;

    /// Called when a peer connects, identifies itself or disconnects.
    fn on_peer(&self, event: PeerEvent);
}

/// Broadcasts to all peers without blocking. A message that cannot be sent immediately is dropped, which is safe
/// because metrics and heads are rebroadcast.
pub trait Broadcast: Send + Sync + 'static {
    /// Broadcasts a metric of this peer.
    fn publish_metric(&self, metric: &Metric);

    /// Broadcasts this peer's CRDT heads, encoded as in internals/wire-protocol.md#announced-heads.
    fn publish_heads(&self, payload: Vec<u8>);
}

/// Why a block was not fetched.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FetchError {
    /// No connected peer sent the block before the timeout.
    #[error("no connected peer served the block within {}s", after.as_secs_f32())]
    NotServed {
        /// The timeout that elapsed.
        after: Duration,
    },
    /// This peer is requesting too many blocks already.
    #[error("cannot request the block: too many block requests are already in progress")]
    Full,
    /// The swarm is stopping.
    #[error("the peer's networking is shutting down")]
    Stopping,
}

/// Gets blocks from other peers.
///
/// # Contract
/// * A returned block matches the requested CID and is at most 4 MiB.
/// * Several fetches of one CID share one request.
/// * **Cancel safety.** Dropping the future withdraws the request.
pub trait Blocks: Send + Sync + 'static {
    /// Fetches a block, timing out after `limit`. If the peer `first` is connected, it is asked before the others.
    fn fetch(
        &self,
        cid: Cid,
        first: Option<PeerId>,
        limit: Duration,
    ) -> BoxFuture<'_, Result<Vec<u8>, FetchError>>;

    /// Notifies the swarm that a block is now available locally, so that it is sent to the peers waiting for it.
    fn announce(&self, cid: Cid);

    /// Sends `announcement` directly to the connected ipfs-cluster-rs peers, which get it through
    /// [`SwarmListener::on_direct_heads`]. As many of the local `blocks` as fit are sent along, from the first on, saving
    /// those peers requests. Delivery is not guaranteed, and a later announcement replaces one that is not sent yet.
    /// Reads the blocks, so it may block.
    fn offer(&self, blocks: &[Cid], announcement: &[u8]);
}

/// Supplies the blocks that this peer serves to other peers. Implementations may perform blocking I/O.
pub trait BlockSource: Send + Sync + 'static {
    /// Reads a block; `None` when this peer lacks it or cannot read it now.
    fn block(&self, cid: &Cid) -> Option<Vec<u8>>;
}

/// Another peer in the swarm, and its connection state.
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
    #[error(
        "no address of peer {peer} is known: specify its full multiaddress, or connect to another cluster member \
         first to discover the address"
    )]
    NoAddress {
        /// The peer.
        peer: PeerId,
    },
    /// The `/dnsaddr` lookup found no peers.
    #[error("cannot find peers through the domain {domain}: {cause}")]
    NobodyNamed {
        /// The domain, as `/dnsaddr/<domain>`.
        domain: Multiaddr,
        /// The result of the DNS lookup.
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
    /// The address was reachable, but the handshake failed, as it does when the cluster secrets differ.
    #[error(
        "cannot connect to peer {peer}: the handshake failed ({cause}); most likely its cluster secret differs \
         from the local one (setting cluster.secret)"
    )]
    Secret {
        /// The peer.
        peer: PeerId,
        /// The handshake's error message.
        cause: String,
    },
    /// The peer was banned with `peers rm --forget`.
    #[error(
        "cannot connect to peer {peer}: it was removed with `peers rm --forget`. To allow connections, add it \
         again"
    )]
    Forgotten {
        /// The peer.
        peer: PeerId,
    },
    /// The swarm is stopping.
    #[error("the peer's networking is shutting down")]
    Stopping,
}

/// Bandwidth statistics for one libp2p protocol.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Traffic {
    /// Bytes received.
    pub received: u64,
    /// Bytes sent.
    pub sent: u64,
    /// Recent receive rate, in bytes per second.
    pub rate_received: f64,
    /// Recent send rate, in bytes per second.
    pub rate_sent: f64,
}

/// Manages this peer's connections to other cluster peers.
pub trait Network: Send + Sync + 'static {
    /// Returns the traffic since startup: one entry per stream protocol that ipfs-cluster-rs implements itself, plus
    /// one for all other traffic.
    fn traffic(&self) -> Vec<(String, Traffic)>;

    /// Returns the addresses this peer announces to others, each ending in `/p2p/<id>`.
    fn local_addresses(&self) -> Vec<Multiaddr>;

    /// Returns addresses at which this peer can be reached through public relays, the nearest first. They end in
    /// `/p2p-circuit`.
    fn circuit_addresses(&self) -> Vec<Multiaddr> {
        Vec::new()
    }

    /// Returns those local addresses that other peers have only seen this peer dial from. They may be a router's.
    fn unconfirmed_addresses(&self) -> Vec<Multiaddr> {
        Vec::new()
    }

    /// Returns the network's input to the [state](crate::peer_state::PeerState) of `peer`.
    fn connectivity(&self, peer: &PeerId) -> Connectivity;

    /// Keeps a working connection to each of `writers`, through a relay if need be. This replaces the previous list.
    fn keep_connected(&self, _writers: Vec<PeerId>) {}

    /// Closes the connections that the keyring no longer admits.
    fn enforce_keyring(&self) {}

    /// Returns whether `peer` has connected with the current secret.
    fn uses_current_secret(&self, _peer: &PeerId) -> bool {
        false
    }

    /// Lists every peer that is connected or has a known address, sorted by binary peer ID.
    fn known_peers(&self) -> Vec<KnownPeer>;

    /// Returns whether `peer` runs ipfs-cluster-rs; `None` if it is not connected or has not identified itself yet.
    fn is_rust_peer(&self, peer: &PeerId) -> Option<bool>;

    /// Returns the known addresses of `peer`, each ending in `/p2p/<id>`. If there are DNS addresses, returns only
    /// those.
    fn addresses_of(&self, peer: &PeerId) -> Vec<Multiaddr>;

    /// Stores `addresses` and connects to `peer` unless already connected. If `addresses` is empty, dials previously
    /// known or discovered addresses.
    fn connect(&self, peer: PeerId, addresses: Vec<Multiaddr>) -> BoxFuture<'_, Result<(), ConnectError>>;

    /// Resolves `/dnsaddr/<domain>` to peer IDs, excluding the local peer. The domain is remembered, and resolved again
    /// whenever its peers are unreachable.
    fn peers_at(&self, domain: Multiaddr) -> BoxFuture<'_, Result<Vec<PeerId>, ConnectError>>;

    /// Writes the known addresses to the peerstore file, and returns when they are on disk. A failure is only logged.
    fn save_addresses(&self) -> BoxFuture<'_, ()>;

    /// Closes all connections to a peer, drops its addresses, and refuses its connections until [`Network::allow`].
    fn forget(&self, peer: PeerId);

    /// Undoes [`Network::forget`].
    fn allow(&self, peer: PeerId);

    /// Exempts the connections to `peers` from being closed when idle.
    fn protect(&self, peers: Vec<PeerId>);
}

/// Exchanges CRDT DAG heads directly with another ipfs-cluster-rs peer.
pub trait HeadsExchange: Send + Sync + 'static {
    /// Handles the DAG heads that peer `from` sent in `payload`, and returns this peer's heads in reply. Heads from
    /// untrusted peers are ignored (internals/wire-protocol.md#announced-heads).
    fn exchange_heads(&self, from: PeerId, payload: Vec<u8>) -> BoxFuture<'_, Vec<u8>>;

    /// Answers a question of `from` about this peer's state (internals/wire-protocol.md#reconciliation). The answer is
    /// empty if there is none.
    fn reconcile(&self, _from: PeerId, _question: Vec<u8>) -> BoxFuture<'_, Vec<u8>> {
        Box::pin(std::future::ready(Vec::new()))
    }

    /// Waits until the blocks that another peer has just sent are merged, for a few milliseconds at most.
    fn until_merged(&self) -> BoxFuture<'_, ()> {
        Box::pin(std::future::ready(()))
    }
}
