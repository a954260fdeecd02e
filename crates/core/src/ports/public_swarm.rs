//! The port through which users see and steer the embedded node on the public network.

use super::{BoxFuture, content::SourceError, swarm::Traffic};
use cid::Cid;
use libp2p_identity::PeerId;
use multiaddr::Multiaddr;
use std::{sync::Arc, time::Duration};

/// What the public host knows of a connected peer.
#[derive(Debug, Clone)]
pub struct PublicConnection {
    /// The other end of its first connection.
    pub remote: Multiaddr,
    /// Whether the peer has opened that connection.
    pub is_incoming: bool,
    /// The round trip of the last ping that it has answered.
    pub latency: Option<Duration>,
    /// The public addresses at which it says that it listens.
    pub addresses: Vec<Multiaddr>,
    /// Empty until it has introduced itself.
    pub introduction: Arc<Introduction>,
}

/// What a peer says about itself. The texts may have any characters.
#[derive(Debug, Default)]
pub struct Introduction {
    /// Its key, as protobuf.
    pub public_key: Vec<u8>,
    /// Its program and version.
    pub agent: String,
    /// The protocols that it serves.
    pub protocols: Vec<String>,
}

/// The connections and announcements of the public host.
///
/// # Contract
/// * Every call ends by itself, and may be repeated. Dropping a future is safe, but may not undo the call.
/// * Addresses have no `/p2p/<ID>` at their end.
pub trait PublicSwarm: Send + Sync + 'static {
    /// Lists the protocols by which strangers get content and records.
    fn protocols(&self) -> Vec<String>;

    /// Lists the peers that are connected without a relay.
    fn connections(&self) -> Vec<(PeerId, PublicConnection)>;

    /// Connects to a peer, also at a private address. Searches for the peer if there are no `addresses`.
    fn connect(&self, id: PeerId, addresses: Vec<Multiaddr>) -> BoxFuture<'_, Result<(), SourceError>>;

    /// Queues a stored block to be announced before all but the roots of new pins.
    fn announce(&self, cid: Cid) -> BoxFuture<'_, ()>;

    /// Announces a block once, ahead of the queue. Fails unless a server of the DHT takes the record.
    fn announce_now(&self, cid: Cid) -> BoxFuture<'_, Result<(), SourceError>>;

    /// Returns the bytes of all streams since the start. The rates are averages since an earlier call.
    fn traffic(&self) -> Traffic;
}
