//! Errors for invalid import options, which Kubo rejects too.

use crate::{ChunkerError, long_cid::MAX_INLINED};

/// Invalid import options. The messages match Kubo's, where it has an equivalent.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OptionsError {
    /// The chunker is invalid.
    #[error(transparent)]
    Chunker(#[from] ChunkerError),
    /// No hash function has this name.
    #[error("unrecognized hash function: {0:?}")]
    UnknownHash(String),
    /// The hash function is in the multihash table, but Kubo does not implement it.
    #[error("unknown multihash code {0} ({0:#x}): no such hash registered")]
    HashNotBuiltIn(u64),
    /// The hash function is too weak for content addressing.
    #[error("potentially insecure hash functions not allowed")]
    InsecureHash,
    /// CIDs of version 0 allow only sha2-256.
    #[error("CIDv0 only supports sha2-256")]
    HashNeedsVersion1,
    /// There is no such CID version.
    #[error("unknown CID version: {0}")]
    CidVersion(i64),
    /// Permissions and times cannot be stored in raw leaves.
    #[error("raw-leaves can't be used with UnixFS metadata like mode or modification time")]
    RawLeavesWithAttributes,
    /// The inline limit exceeds `MAX_INLINED`.
    #[error("inline-limit {0} exceeds maximum allowed size of {MAX_INLINED} bytes")]
    InlineLimit(usize),
    /// `--max-file-links` is less than 2.
    #[error("max-file-links must be at least 2, got {0}")]
    FileLinks(usize),
    /// The HAMT fanout is less than 8, or not a power of two.
    #[error("HAMT fanout must be a positive power of 2 and multiple of 8: {0}")]
    Fanout(usize),
    /// The HAMT fanout exceeds 1024.
    #[error("hamt width ({0}) exceed maximum allowed (1024)")]
    WideFanout(usize),
}
