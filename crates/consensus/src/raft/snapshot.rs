//! Snapshots. A snapshot is the state after one entry of the log, which is the same on every member.
//!
//! A snapshot is sent in chunks, each holding all rows in a range of keys. Chunk boundaries usually depend only on the
//! keys, so peers with similar pinsets share most chunks. The sender first lists each chunk's range and checksum, and
//! the receiver asks only for the chunks it lacks. Incoming chunks are kept in a staging area, the *spool*, and
//! installed once all have arrived.

mod body;
mod chunk;
mod chunk_source;
mod equal;
mod spool;

pub(super) use body::Chunks;
pub use body::SnapshotBody;
#[cfg(any(test, feature = "fuzzing"))]
pub(super) use chunk::sealed;
pub(super) use chunk::sum_of;
pub use chunk::{Chunk, ChunkError, ChunkName, Digest, MAX_CHUNK, Place, Section, Sum};
pub(super) use chunk_source::ChunkSource;
pub(super) use equal::make_equal;
pub(super) use spool::{HeldSpool, Parts, Spool};
