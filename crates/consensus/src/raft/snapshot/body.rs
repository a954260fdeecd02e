//! The content of a snapshot.

use super::{super::cluster_id::ClusterId, chunk_source::ChunkSource, spool::HeldSpool};
use cluster_core::UnixMillis;

/// The parts of a snapshot that are not in openraft's metadata: the latest entry timestamp, the cluster ID and the
/// chunks.
#[derive(Debug)]
pub struct SnapshotBody {
    pub(in super::super) clock: UnixMillis,
    pub(in super::super) cluster: Option<ClusterId>,
    pub(in super::super) chunks: Chunks,
}

/// The source of a snapshot's chunks.
#[derive(Debug)]
pub(in super::super) enum Chunks {
    /// An outgoing snapshot, whose chunks are generated on demand from the local store.
    View(ChunkSource),
    /// Received from another peer and staged in the store.
    Spooled(HeldSpool),
}
