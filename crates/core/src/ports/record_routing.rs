//! The port through which IPNS records reach the DHT and the routers.

use bytes::Bytes;

use super::{BoxFuture, content::SourceError};
use crate::PeerId;

/// The IPFS network, as Kubo or a public node sees it. Every call ends by itself, and may be dropped earlier.
pub trait RecordRouting: Send + Sync + 'static {
    /// Finds the newest record of a key. The caller verifies it.
    fn find(&self, key: PeerId) -> BoxFuture<'_, Option<Bytes>>;

    /// Stores a record. Succeeds if anybody has taken it.
    fn put(&self, key: PeerId, record: Bytes) -> BoxFuture<'_, Result<(), SourceError>>;
}
