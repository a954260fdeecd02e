//! API operations that only sharded roots have (reference/shards.md).

use super::{
    cluster_api::{Answer, Pages, PinRequest},
    consensus::Etag,
};
use crate::{PeerId, Pin, PinKey, shards::Part};

/// A shard or a manifest, and where it lies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartCopies {
    /// The part.
    pub part: Part,
    /// The peers that should hold it.
    pub holders: Vec<PeerId>,
    /// The peers that have a complete copy, which may be a surplus one.
    pub pinned: Vec<PeerId>,
}

/// Chooses the form of a pin, and lists shards.
pub trait ShardApi: Send + Sync + 'static {
    /// Pins a CID as shards, or whole. A pin in the other form stays until the new one has its copies.
    fn pin_as(&self, request: PinRequest, is_sharded: bool) -> Answer<'_, (Pin, Etag)>;

    /// Streams the parts of a root.
    fn parts(&self, root: PinKey) -> Answer<'_, Pages<PartCopies>>;
}
