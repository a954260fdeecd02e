//! Cuts a DAG into shards (reference/shards.md#formats). This crate does no I/O.
//!
//! A shard is a [`List`] of blocks to pin. The [`Cutter`] fills shards while the blocks of an upload arrive. Then [`Cover`]
//! walks the DAG from its root, and finds the entries that it needs and the blocks that no shard has. The [`Manifest`] names the
//! resulting shards.

mod cover;
mod cutter;
mod fingerprint;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod list;
mod manifest;
#[cfg(test)]
mod tests;

pub use cover::{Cover, Stray, ToRead};
pub use cutter::{Cut, Cutter};
pub use list::{Entry, List};
pub use manifest::{Manifest, ManifestHead, Shard};

use cluster_unixfs::{Block, HashFunction, cid_format};

/// A block is no shard or manifest that this release can read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FormatError {
    /// It is invalid.
    #[error("a block of sharded content is invalid: {0}")]
    Invalid(&'static str),
    /// It has a later format.
    #[error("the manifest has format {0}, which needs a later release")]
    Newer(u32),
}

/// Names a block with CIDv1 and sha2-256.
fn named(codec: u64, data: Vec<u8>) -> Block {
    // That fails only for hash functions that Kubo refuses.
    let cid = cid_format::of_block(codec, HashFunction::SHA2_256, None, &data).unwrap_or_default();
    Block { cid, data: data.into() }
}
