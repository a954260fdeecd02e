//! The rows of the index (reference/embedded-node.md#files).
//!
//! The index is a store of its own, so the names that trees have in the pinset's store mean nothing here. Each tree was
//! chosen for how the engine treats it: `Elements` and `Pins` have Bloom filters, and `Blocks` suits long values.

use super::{Result, failed};
use cid::{Cid, multihash::Multihash};
use cluster_core::{
    pinset::{RowReader, RowWriter},
    ports::{
        datastore::Tree,
        ipfs_connector::{IpfsError, IpfsPinStatus},
    },
};
use cluster_unixfs::cid_format::RAW;

/// Multihash → [`Location`].
pub(super) const LOCATIONS: Tree = Tree::Elements;
/// Multihash of a block that could not be read → the [`Location`] that it had.
pub(super) const LOST: Tree = Tree::Tombstones;
/// Number of a pack → [`Pack`].
pub(super) const PACKS: Tree = Tree::Heads;
/// CID → [`NodePin`].
pub(super) const PINS: Tree = Tree::Pins;
/// Number of an upload → when it was last written to, and the multihash of its last block.
pub(super) const UPLOADS: Tree = Tree::Events;
/// Multihash of an upload's last block ‖ number of the upload → nothing.
pub(super) const UPLOADS_BY_ROOT: Tree = Tree::ByName;
/// Number of an upload ‖ number of a batch → the multihashes of the batch.
pub(super) const UPLOADED: Tree = Tree::Blocks;
/// One of the names below → its value.
pub(super) const META: Tree = Tree::Meta;

/// The number of the format.
pub(super) const FORMAT: &[u8] = b"node-format";
/// Exists from when a damaged block is dropped until the pins that lack it are found.
pub(super) const DAMAGE: &[u8] = b"damage";
/// The pack that was verified last, and when.
pub(super) const VERIFIED: &[u8] = b"verified";

/// The first byte of every value.
pub(super) const VERSION: u8 = 1;

/// Returns the key of a block. CIDs that differ only in version or codec name the same block.
pub(super) fn key_of(cid: &Cid) -> Vec<u8> {
    cid.hash().to_bytes()
}

/// Names a block whose codec is not known, as Kubo does.
pub(super) fn cid_of(key: &[u8]) -> Result<Cid> {
    Ok(Cid::new_v1(RAW, Multihash::from_bytes(key).map_err(failed)?))
}

/// Reads a value with `read`. An unreadable row is an error, because skipping it could make a collection delete content.
pub(super) fn decode<'a, T>(row: &'a [u8], read: impl FnOnce(&mut RowReader<'a>) -> Option<T>) -> Result<T> {
    let value = RowReader::new(row, VERSION).and_then(|mut reader| read(&mut reader));
    value.ok_or_else(unreadable)
}

/// Reads the number at the start of a key.
pub(super) fn number_in(key: &[u8]) -> Result<u64> {
    key.first_chunk().map(|bytes| u64::from_be_bytes(*bytes)).ok_or_else(unreadable)
}

fn unreadable() -> IpfsError {
    IpfsError::Storage { cause: "a row of its index cannot be read".to_owned() }
}

/// Where a block is. Locations sort in the order in which the blocks were written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(super) struct Location {
    pub(super) pack: u64,
    /// How many blocks were written to the pack before this one.
    pub(super) ordinal: u64,
    /// Where the block's record begins in the pack.
    pub(super) offset: u64,
    /// Length of the block.
    pub(super) length: u64,
    /// Whether the block is a dag-pb node without links. Nearly all bytes of a file with a CIDv0 are in such blocks, and
    /// a walk need not read them.
    pub(super) is_leaf: bool,
}

impl Location {
    pub(super) fn encode(self) -> Vec<u8> {
        let row = RowWriter::new(VERSION).int(self.pack).int(self.ordinal).int(self.offset).int(self.length);
        row.byte(self.is_leaf.into()).finish()
    }

    pub(super) fn decode(row: &[u8]) -> Result<Self> {
        decode(row, |row| {
            let (pack, ordinal, offset, length) = (row.int()?, row.int()?, row.int()?, row.int()?);
            Some(Self { pack, ordinal, offset, length, is_leaf: row.byte()? == 1 })
        })
    }
}

/// What was written to a pack, and how much of that the index still points to.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Pack {
    pub(super) blocks: u64,
    pub(super) bytes: u64,
    pub(super) live_blocks: u64,
    pub(super) live_bytes: u64,
}

impl Pack {
    pub(super) fn encode(self) -> Vec<u8> {
        RowWriter::new(VERSION)
            .int(self.blocks)
            .int(self.bytes)
            .int(self.live_blocks)
            .int(self.live_bytes)
            .finish()
    }

    pub(super) fn decode(row: &[u8]) -> Result<Self> {
        decode(row, |row| {
            Some(Self {
                blocks: row.int()?,
                bytes: row.int()?,
                live_blocks: row.int()?,
                live_bytes: row.int()?,
            })
        })
    }
}

/// A pin of the node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct NodePin {
    pub(crate) cid: Cid,
    /// Direct or recursive.
    pub(crate) status: IpfsPinStatus,
    /// Whether the pin has lost a block. It then counts as unpinned, but still protects its other blocks.
    pub(crate) is_broken: bool,
}

impl NodePin {
    pub(super) fn encode(self) -> Vec<u8> {
        RowWriter::new(VERSION)
            .byte((self.status == IpfsPinStatus::Recursive).into())
            .byte(self.is_broken.into())
            .finish()
    }

    pub(super) fn decode(key: &[u8], row: &[u8]) -> Result<Self> {
        decode(row, |row| {
            let status = if row.byte()? == 1 { IpfsPinStatus::Recursive } else { IpfsPinStatus::Direct };
            Some(Self { cid: Cid::try_from(key).ok()?, status, is_broken: row.byte()? == 1 })
        })
    }
}
