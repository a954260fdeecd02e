//! The port through which users see and steer the embedded node on the public network.

use super::{BoxFuture, content::SourceError, swarm::Traffic};
use cid::Cid;
use libp2p_identity::PeerId;
use multiaddr::Multiaddr;

/// The connections and announcements of the public host.
///
/// # Contract
/// * Every call ends by itself, and may be repeated. Dropping a future is safe, but may not undo the call.
/// * Addresses have no `/p2p/<ID>` at their end.
pub trait PublicSwarm: Send + Sync + 'static {
    /// Lists the protocols by which strangers get content and records.
    fn protocols(&self) -> Vec<String>;

    /// Lists the peers that are connected without a relay.
    fn connections(&self) -> Vec<(PeerId, Multiaddr)>;

    /// Connects to a peer, also at a private address. Searches for the peer if there are no `addresses`.
    fn connect(&self, id: PeerId, addresses: Vec<Multiaddr>) -> BoxFuture<'_, Result<(), SourceError>>;

    /// Queues a stored block to be announced before all but the roots of new pins.
    fn announce(&self, cid: Cid) -> BoxFuture<'_, ()>;

    /// Returns the bytes of all streams since the start. The rates are averages since an earlier call.
    fn traffic(&self) -> Traffic;
}
