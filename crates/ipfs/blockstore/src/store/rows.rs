//! The rows of the index (reference/embedded-node.md#files).
//!
//! The index is a store of its own, so the names that trees have in the pinset's store mean nothing here. Each tree was
//! chosen for how the engine treats it: `Elements`, `Pins` and `Tracker` have Bloom filters, and `Blocks` suits long values.

use super::{Result, failed};
use cid::{Cid, CidGeneric, multihash::Multihash};
use cluster_core::{
    PinDepth,
    pinset::{RowReader, RowWriter},
    ports::{
        datastore::Tree,
        ipfs_connector::{IpfsError, IpfsPinStatus},
    },
};
use cluster_unixfs::{LongCid, cid_format::RAW};
use std::collections::BTreeMap;

/// Multihash → [`Location`].
pub(super) const LOCATIONS: Tree = Tree::Elements;
/// Multihash of a block that could not be read → the [`Location`] that it had.
pub(super) const LOST: Tree = Tree::Tombstones;
/// Number of a pack → [`Pack`].
pub(super) const PACKS: Tree = Tree::Heads;
/// Number of a pack ‖ number of a row → [entries](super::ledger::Entry) of consecutive blocks.
pub(super) const LEDGER: Tree = Tree::Tracker;
/// CID → [`NodePin`].
pub(super) const PINS: Tree = Tree::Pins;
/// CID of a pin that is not counted → nothing.
pub(super) const UNCOUNTED: Tree = Tree::ByPeer;
/// Stamp ‖ CID → a removed [`NodePin`] whose blocks the ledger does not show as unpinned yet.
pub(super) const UNPINS: Tree = Tree::ByExpiry;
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
/// The [`DiskTotals`] of all disks.
pub(super) const DISKS: &[u8] = b"disks";
/// The lowest number that a new pack may have.
pub(super) const NEXT_PACK: &[u8] = b"next-pack";
/// Exists while the ledger's counts cannot be relied on, as after the loss of a block.
pub(super) const RECOUNT: &[u8] = b"damage";
/// The stamp below which garbage is [old](super::old_garbage).
pub(super) const OLD_GARBAGE: &[u8] = b"old-garbage";
/// Exists from when packs were read at a start until the pinset has been walked.
pub(super) const PINS_UNKNOWN: &[u8] = b"pins-unknown";
/// Exists while the pins are unknown, if a pack that was read for the index is damaged.
pub(super) const READ_DAMAGE: &[u8] = b"read-damage";
/// Exists once the index has been compared with a pinset. Before format 5, it had the ID of that store.
pub(super) const HAS_ADOPTED: &[u8] = b"pinset";
/// The ID of the [foreign content](super::stamping) that the ledger knows of.
pub(super) const FOREIGN: &[u8] = b"foreign";
/// Followed by the ID of a disk: the revision in the last stamp of it that this index has seen.
pub(super) const LAST_STAMP: &[u8] = b"last-stamp/";
/// The ID of a pinset, and the batch of its change feed up to which its pins were [compared](super::wanted) with the blocks.
pub(super) const COMPARED: &[u8] = b"compared";
/// The pack that was verified last, and when.
pub(super) const VERIFIED: &[u8] = b"verified";

/// When the present round of verifying began, and when the last complete one did; 0 if that is not known.
pub(super) const ROUNDS: &[u8] = b"verify rounds";

/// The first byte of every value.
pub(super) const VERSION: u8 = 1;

/// Returns the key of a block. CIDs that differ only in version or codec name the same block.
pub(super) fn key_of<const S: usize>(cid: &CidGeneric<S>) -> Vec<u8> {
    cid.hash().to_bytes()
}

/// Names a block whose codec is not known, as Kubo does.
pub(super) fn cid_of(key: &[u8]) -> Result<LongCid> {
    Ok(LongCid::new_v1(RAW, Multihash::from_bytes(key).map_err(failed)?))
}

/// Reads a value with `read`. An unreadable row is an error, because skipping it could make a collection delete content.
pub(super) fn decode<'a, T>(row: &'a [u8], read: impl FnOnce(&mut RowReader<'a>) -> Option<T>) -> Result<T> {
    let value = RowReader::new(row, VERSION).and_then(|mut reader| read(&mut reader));
    value.ok_or_else(unreadable)
}

/// Encodes a value that is one number.
pub(super) fn number_row(number: u64) -> Vec<u8> {
    RowWriter::new(VERSION).int(number).finish()
}

/// Reads the number at the start of a key.
pub(super) fn number_in(key: &[u8]) -> Result<u64> {
    key.first_chunk().map(|bytes| u64::from_be_bytes(*bytes)).ok_or_else(unreadable)
}

fn unreadable() -> IpfsError {
    IpfsError::Storage { cause: "a row of its index cannot be read".to_owned() }
}

/// Where a block is. The locations of a pack sort in the order in which the blocks were written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(super) struct Location {
    pub(super) pack: u64,
    /// See [`Place::ordinal`].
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
    pub(super) fn place(self) -> Place {
        Place { pack: self.pack, ordinal: self.ordinal }
    }

    pub(super) fn encode(self) -> Vec<u8> {
        let row = RowWriter::new(VERSION).int(self.pack).int(self.ordinal).int(self.offset).int(self.length);
        row.byte(self.is_leaf.into()).finish()
    }

    pub(super) fn decode(row: &[u8]) -> Result<Self> {
        decode(row, |row| {
            let pack = row.int()?;
            let ordinal = row.int()?;
            let offset = row.int()?;
            let length = row.int()?;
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
    /// The blocks that a counted pin needs.
    pub(super) pinned_blocks: u64,
    /// The bytes of the blocks that the ledger shows as unpinned, except the unclaimed ones.
    pub(super) unpinned_bytes: u64,
    pub(super) unclaimed_bytes: u64,
    /// The ID of the disk that it lies on.
    pub(super) disk: u64,
}

impl Pack {
    /// Returns the bytes that a compaction would give back.
    pub(super) fn dead_bytes(self) -> u64 {
        self.bytes.saturating_sub(self.live_bytes)
    }

    pub(super) fn encode(self) -> Vec<u8> {
        RowWriter::new(VERSION)
            .int(self.blocks)
            .int(self.bytes)
            .int(self.live_blocks)
            .int(self.live_bytes)
            .int(self.pinned_blocks)
            .int(self.unpinned_bytes)
            .int(self.disk)
            .int(self.unclaimed_bytes)
            .finish()
    }

    pub(super) fn decode(row: &[u8]) -> Result<Self> {
        decode(row, |row| {
            Some(Self {
                blocks: row.int()?,
                bytes: row.int()?,
                live_blocks: row.int()?,
                live_bytes: row.int()?,
                // Format 1 ends here.
                pinned_blocks: row.int().unwrap_or(0),
                unpinned_bytes: row.int().unwrap_or(0),
                // Format 3 ends here.
                disk: row.int().unwrap_or(super::disk::HOME),
                // Format 4 ends here.
                unclaimed_bytes: row.int().unwrap_or(0),
            })
        })
    }
}

/// The sums over the packs of one disk. With them, a start reads neither all rows of packs nor all files.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct DiskTotals {
    pub(super) packs: u64,
    pub(super) bytes: u64,
    pub(super) live_blocks: u64,
    pub(super) garbage_bytes: u64,
    pub(super) unclaimed_bytes: u64,
    /// At least the size of the largest pack.
    pub(super) largest: u64,
    /// The highest number that a pack has had. No other pack grows.
    pub(super) last: u64,
    /// The [version](super::pack_file::folder_version) of the folder when its packs were last known.
    pub(super) version: u64,
    /// Whether something else has changed the folder, so that the next start must list it.
    pub(super) is_dirty: bool,
}

impl DiskTotals {
    /// `sign` is 1 or -1.
    pub(super) fn add(&mut self, number: u64, pack: &Pack, sign: i64) {
        let add = |sum: &mut u64, amount: u64| *sum = sum.saturating_add_signed(sign * amount as i64);
        add(&mut self.packs, 1);
        add(&mut self.bytes, pack.bytes);
        add(&mut self.live_blocks, pack.live_blocks);
        add(&mut self.garbage_bytes, pack.unpinned_bytes + pack.dead_bytes());
        add(&mut self.unclaimed_bytes, pack.unclaimed_bytes);
        self.largest = self.largest.max(pack.bytes);
        self.last = self.last.max(number);
    }

    pub(super) fn encode(all: &BTreeMap<u64, Self>) -> Vec<u8> {
        let numbers = |(id, it): (&u64, &Self)| {
            [
                *id,
                it.packs,
                it.bytes,
                it.live_blocks,
                it.garbage_bytes,
                it.largest,
                it.last,
                it.version,
                it.is_dirty.into(),
                it.unclaimed_bytes,
            ]
        };
        all.iter()
            .filter(|(_, it)| it.packs > 0)
            .flat_map(numbers)
            .fold(RowWriter::new(VERSION), RowWriter::int)
            .finish()
    }

    pub(super) fn decode(row: &[u8]) -> Result<BTreeMap<u64, Self>> {
        let next = |row: &mut RowReader<'_>| {
            let id = row.int()?;
            let packs = row.int()?;
            let bytes = row.int()?;
            let live_blocks = row.int()?;
            let garbage_bytes = row.int()?;
            let largest = row.int()?;
            let last = row.int()?;
            let version = row.int()?;
            Some((
                id,
                Self {
                    packs,
                    bytes,
                    live_blocks,
                    garbage_bytes,
                    largest,
                    last,
                    version,
                    is_dirty: row.int()? == 1,
                    unclaimed_bytes: row.int()?,
                },
            ))
        };
        decode(row, |row| std::iter::from_fn(|| (!row.is_empty()).then(|| next(row))).collect())
    }
}

/// A pin of the node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct NodePin {
    pub(crate) cid: Cid,
    /// Direct or recursive.
    pub(crate) status: IpfsPinStatus,
    pub(super) health: Health,
    /// Whether the ledger's counts include this pin.
    pub(super) is_counted: bool,
}

/// Whether a pin has its blocks. Only a whole pin counts as pinned, but each keeps the blocks that it has. The numbers
/// are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Health {
    Whole = 0,
    /// It was whole, and has lost a block.
    Broken = 1,
    /// No attempt to make it has succeeded yet.
    Unfinished = 2,
}

impl NodePin {
    pub(super) fn unfinished(cid: Cid, depth: PinDepth) -> Self {
        let status = if depth == PinDepth::DIRECT { IpfsPinStatus::Direct } else { IpfsPinStatus::Recursive };
        Self { cid, status, health: Health::Unfinished, is_counted: false }
    }

    /// Returns the status that the node reports.
    pub(crate) fn reported_status(self) -> IpfsPinStatus {
        if self.health == Health::Whole { self.status } else { IpfsPinStatus::Unpinned }
    }

    pub(super) fn encode(self) -> Vec<u8> {
        RowWriter::new(VERSION)
            .byte((self.status == IpfsPinStatus::Recursive).into())
            .byte(self.health as u8)
            .byte(self.is_counted.into())
            .finish()
    }

    pub(super) fn decode(key: &[u8], row: &[u8]) -> Result<Self> {
        decode(row, |row| {
            let status = if row.byte()? == 1 { IpfsPinStatus::Recursive } else { IpfsPinStatus::Direct };
            let health =
                *[Health::Whole, Health::Broken, Health::Unfinished].get(usize::from(row.byte()?))?;
            // Format 1 lacks the last byte.
            Some(Self { cid: Cid::try_from(key).ok()?, status, health, is_counted: row.byte() == Some(1) })
        })
    }
}

/// Names a stored block. A block that is moved gets another place, and no place is used twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    pub(super) pack: u64,
    /// How many blocks of the pack were entered before this one.
    pub(super) ordinal: u64,
}
