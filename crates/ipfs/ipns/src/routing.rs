//! The port through which the gateway and the resolver of names reach the public network.

use crate::IpnsRecord;
use cluster_core::{
    Cid, Multiaddr, PeerId,
    ports::{BoxFuture, BoxStream, ContentSource, content::SourceError},
};
use std::sync::Arc;

/// A peer of the public network.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundPeer {
    /// Its ID.
    pub id: PeerId,
    /// Its public addresses, without `/p2p/<ID>` at the end.
    pub addresses: Vec<Multiaddr>,
}

/// Finds providers, peers and IPNS records on the public network.
///
/// # Contract
/// * Every call ends by itself. Callers may give up earlier: dropping a future or stream is safe.
/// * Calls may come from any Tokio runtime. The gateway has its own.
pub trait PublicRouting: Send + Sync + 'static {
    /// Returns this peer as strangers know it.
    fn this_peer(&self) -> FoundPeer;

    /// Yields the peers that provide a block, as they are found.
    fn providers(&self, cid: Cid) -> BoxStream<'static, FoundPeer>;

    /// Finds the addresses of a peer.
    fn peer(&self, id: PeerId) -> BoxFuture<'_, Option<FoundPeer>>;

    /// Finds the newest record of a name: see [`IpnsRecord::verify`] and [`IpnsRecord::is_newer_than`].
    fn record(&self, name: PeerId) -> BoxFuture<'_, Option<IpnsRecord>>;

    /// Stores a record on the servers that are responsible for its name. Succeeds if one has taken it.
    fn publish(&self, record: IpnsRecord) -> BoxFuture<'_, Result<(), SourceError>>;

    /// Returns all strangers as one source of blocks.
    fn strangers(&self) -> Arc<dyn ContentSource>;
}
