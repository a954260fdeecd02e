//! The rows that the Merkle-CRDT stores.

use super::BlockId;
use cluster_core::{
    PinKey, UnixMillis,
    pinset::{RowReader, RowWriter, counters::Counter, mutation::Mutation},
    ports::datastore::{Snapshot, StoreError, Tree},
};

const VERSION: u8 = 1;

/// Bits of the flag byte in the rows of elements and of merged blocks.
const HAS_VALUE: u8 = 1;
const IS_ABSENT: u8 = 1;
const HAS_RUN: u8 = 2;

/// Where a block stands in the history. With a run, this tells whether the block was pruned.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Stamp {
    /// The block's priority.
    pub priority: u64,
    /// The block's [run](super::Delta::run).
    pub run: Option<u64>,
}

impl Stamp {
    /// Encodes the value of the tombstone for an element with this stamp.
    pub fn to_tombstone(self) -> Vec<u8> {
        let encode = |run: u64| RowWriter::new(VERSION).int(self.priority).raw(&run.to_be_bytes()).finish();
        self.run.map(encode).unwrap_or_default()
    }

    /// Decodes the value of a tombstone. It has no stamp if its element has no run, or has not arrived.
    pub fn of_tombstone(row: &[u8]) -> Self {
        let decode =
            |mut row: RowReader<'_>| Some(Self { priority: row.int()?, run: read_run(&mut row, HAS_RUN)? });
        RowReader::new(row, VERSION).and_then(decode).unwrap_or_default()
    }

    /// Appends the flag byte, and the run if there is one.
    fn write_run(self, row: RowWriter, flags: u8) -> RowWriter {
        match self.run {
            Some(run) => row.byte(flags | HAS_RUN).raw(&run.to_be_bytes()),
            None => row.byte(flags),
        }
    }
}

/// Reads the run if `flags` say that one follows; `None` if the row ends early.
fn read_run(row: &mut RowReader<'_>, flags: u8) -> Option<Option<u64>> {
    if flags & HAS_RUN == 0 {
        return Some(None);
    }
    Some(Some(u64::from_be_bytes(row.fixed(8)?.try_into().ok()?)))
}

/// A live CRDT element: a version of a pin that a block added and no tombstone has removed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ElementRow {
    /// The stamp of the block that added the element.
    pub stamp: Stamp,
    /// The encoded pin; `None` for a key's winning element, whose value is stored in `Tree::Pins` instead.
    pub value: Option<Vec<u8>>,
}

impl ElementRow {
    /// Returns the key of the row: the pin's key, then the block.
    pub fn key(key: &PinKey, block: &BlockId) -> Vec<u8> {
        [key.as_bytes(), &block.0].concat()
    }

    /// Extracts the block ID from a row key.
    pub fn block_of(row_key: &[u8]) -> Option<BlockId> {
        BlockId::from_slice(row_key.get(row_key.len().checked_sub(32)?..)?)
    }

    /// Extracts the pin key from a row key.
    pub fn pin_of(row_key: &[u8]) -> Option<PinKey> {
        PinKey::from_bytes(row_key.get(..row_key.len().checked_sub(32)?)?).ok()
    }

    /// Encodes the row.
    pub fn encode(&self) -> Vec<u8> {
        let row = RowWriter::new(VERSION).int(self.stamp.priority);
        let row = self.stamp.write_run(row, if self.value.is_some() { HAS_VALUE } else { 0 });
        row.raw(self.value.as_deref().unwrap_or_default()).finish()
    }

    /// Decodes a row; `None` when it is malformed.
    pub fn decode(row: &[u8]) -> Option<Self> {
        let mut reader = RowReader::new(row, VERSION)?;
        let priority = reader.int()?;
        let flags = reader.byte()?;
        let stamp = Stamp { priority, run: read_run(&mut reader, flags)? };
        Some(Self { stamp, value: (flags & HAS_VALUE != 0).then(|| reader.rest().to_vec()) })
    }
}

/// The row recording that a block has been merged into the pinset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct MergedRow {
    /// The block's stamp.
    pub stamp: Stamp,
    /// The ID of the walk ([`WalkRow`]) that fetched the block; 0 if this peer wrote it. Until that walk finishes, the
    /// block's ancestors may be missing.
    pub walk: u64,
    /// Whether the store lacks the block's bytes, because they were pruned or its changes came by reconciliation.
    pub is_absent: bool,
}

impl MergedRow {
    /// Encodes the row.
    pub fn encode(&self) -> Vec<u8> {
        let row = RowWriter::new(VERSION).int(self.stamp.priority).int(self.walk);
        self.stamp.write_run(row, if self.is_absent { IS_ABSENT } else { 0 }).finish()
    }

    /// Decodes a row; `None` when it is malformed.
    pub fn decode(row: &[u8]) -> Option<Self> {
        let mut reader = RowReader::new(row, VERSION)?;
        // Up to format 7 the row has no flags.
        let priority = reader.int()?;
        let walk = reader.int()?;
        let flags = reader.byte().unwrap_or(0);
        let stamp = Stamp { priority, run: read_run(&mut reader, flags)? };
        Some(Self { stamp, walk, is_absent: flags & IS_ABSENT != 0 })
    }

    /// Stages the row for a block that has none, and the block's `bytes` if they are at hand.
    pub(super) fn add(
        mutation: &mut Mutation<'_>,
        id: BlockId,
        stamp: Stamp,
        walk: u64,
        bytes: Option<Vec<u8>>,
    ) {
        let row = Self { stamp, walk, is_absent: bytes.is_none() };
        mutation.staged.put(Tree::Merged, id.0.to_vec(), row.encode());
        mutation.counters.add(Counter::Merged, 1);
        match bytes {
            Some(bytes) => {
                mutation.counters.add(Counter::BlockBytes, bytes.len() as u64);
                mutation.staged.put(Tree::Blocks, id.0.to_vec(), bytes);
            }
            None => mutation.counters.add(Counter::AbsentBlocks, 1),
        }
    }

    /// Stages the removal of this row, and of the block's bytes.
    pub(super) fn remove(self, mutation: &mut Mutation<'_>, id: BlockId) -> Result<(), StoreError> {
        mutation.staged.delete(Tree::Merged, id.0.to_vec());
        mutation.counters.sub(Counter::Merged, 1);
        if self.is_absent {
            mutation.counters.sub(Counter::AbsentBlocks, 1);
        } else if let Some(bytes) = mutation.staged.get(Tree::Blocks, &id.0)? {
            mutation.counters.sub(Counter::BlockBytes, bytes.len() as u64);
            mutation.staged.delete(Tree::Blocks, id.0.to_vec());
        }
        Ok(())
    }
}

/// An accepted operation that is not yet in a delta.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PendingRow {
    /// An add. The new pin itself is stored in `Tree::Pins`.
    Add {
        /// When the operation was accepted.
        since: UnixMillis,
    },
    /// A removal.
    Remove {
        /// When the operation was accepted.
        since: UnixMillis,
        /// The blocks known to have added this pin when the removal was accepted. Their elements get tombstones.
        observed: Vec<BlockId>,
        /// The heads known when the unpin was accepted. An unpin during the initial fetch of the DAG also removes any
        /// elements of the pin that are later found in ancestors of these heads.
        heads: Vec<BlockId>,
    },
}

impl PendingRow {
    /// Returns when the first operation that the row stands for was accepted.
    pub fn since(&self) -> UnixMillis {
        let (Self::Add { since } | Self::Remove { since, .. }) = self;
        *since
    }

    /// Encodes the row.
    pub fn encode(&self) -> Vec<u8> {
        match self {
            Self::Add { since } => RowWriter::new(VERSION).byte(1).int(since.0).finish(),
            Self::Remove { since, observed, heads } => {
                let mut row = RowWriter::new(VERSION).byte(2).int(since.0).int(observed.len() as u64);
                for id in observed {
                    row = row.raw(&id.0);
                }
                row = row.int(heads.len() as u64);
                for id in heads {
                    row = row.raw(&id.0);
                }
                row.finish()
            }
        }
    }

    /// Decodes a row; `None` when it is malformed.
    pub fn decode(row: &[u8]) -> Option<Self> {
        let mut reader = RowReader::new(row, VERSION)?;
        let kind = reader.byte()?;
        let since = UnixMillis(reader.int()?);
        if kind == 1 {
            return Some(Self::Add { since });
        }
        let mut ids = || {
            let count = reader.int()?;
            (0..count).map(|_| BlockId::from_slice(reader.fixed(32)?)).collect::<Option<Vec<_>>>()
        };
        Some(Self::Remove { since, observed: ids()?, heads: ids()? })
    }
}

/// The stored state of an unfinished walk. A walk fetches one block (the root) and all its missing ancestors.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct WalkRow {
    /// The block that the walk started from.
    pub root: Option<BlockId>,
    /// Number of known blocks that this walk has yet to fetch.
    pub missing: u64,
    /// The IDs of other walks that are fetching blocks this walk needs. This walk cannot finish before they do.
    pub waits_for: Vec<u64>,
    /// Current heads and roots of other walks that turned out to be ancestors of `root`. They are removed from the set
    /// of heads when this walk finishes.
    pub covers: Vec<BlockId>,
    /// Whether this walk is part of the initial fetch of the DAG, meaning that it started before this peer had any
    /// heads.
    pub first: bool,
    /// Whether merged blocks link to the root. If so, the root never becomes a head.
    pub has_followers: bool,
}

/// An unpin that was packed into a delta during the initial fetch of the DAG ([`WalkRow::first`]). It also applies to
/// elements of the pin that the fetch finds later.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenRemovalRow {
    /// The heads known when the removal was accepted.
    pub heads: Vec<BlockId>,
}

impl OpenRemovalRow {
    /// The key prefix of these rows.
    pub const PREFIX: &[u8] = b"u";

    /// Returns the key of the row.
    pub fn key(pin: &PinKey) -> Vec<u8> {
        [Self::PREFIX, pin.as_bytes()].concat()
    }

    /// Encodes the row.
    pub fn encode(&self) -> Vec<u8> {
        self.heads.iter().fold(RowWriter::new(VERSION), |row, head| row.raw(&head.0)).finish()
    }

    /// Decodes a row; `None` when it is malformed.
    pub fn decode(row: &[u8]) -> Option<Self> {
        Some(Self { heads: block_ids(RowReader::new(row, VERSION)?.rest()).collect() })
    }
}

impl WalkRow {
    /// The key prefix of walk rows.
    pub const PREFIX: &[u8] = b"w";

    /// The key prefix of missing-block rows.
    pub const MISSING_PREFIX: &[u8] = b"m";

    /// Returns the key of the row.
    pub fn key(walk: u64) -> Vec<u8> {
        [Self::PREFIX, &walk.to_be_bytes()].concat()
    }

    /// Returns the key of the row that marks `block` as missing. The row's value is the ID of the walk responsible for
    /// fetching the block ([`WalkRow::encode_owner`]).
    pub fn missing_key(block: &BlockId) -> Vec<u8> {
        [Self::MISSING_PREFIX, &block.0].concat()
    }

    /// Encodes the ID of the walk responsible for fetching a missing block, as stored under [`WalkRow::missing_key`].
    pub fn encode_owner(walk: u64) -> Vec<u8> {
        RowWriter::new(VERSION).int(walk).finish()
    }

    /// Decodes a walk ID encoded by [`WalkRow::encode_owner`].
    pub fn decode_owner(row: &[u8]) -> Option<u64> {
        RowReader::new(row, VERSION)?.int()
    }

    /// Encodes the row.
    pub fn encode(&self) -> Vec<u8> {
        let mut row = RowWriter::new(VERSION)
            .byte(u8::from(self.first) | u8::from(self.has_followers) << 1)
            .bytes(self.root.as_ref().map_or(&[], |r| r.0.as_slice()))
            .int(self.missing)
            .int(self.waits_for.len() as u64);
        for walk in &self.waits_for {
            row = row.int(*walk);
        }
        for head in &self.covers {
            row = row.raw(&head.0);
        }
        row.finish()
    }

    /// Decodes a row; `None` when it is malformed.
    pub fn decode(row: &[u8]) -> Option<Self> {
        let mut reader = RowReader::new(row, VERSION)?;
        let flags = reader.byte()?;
        let first = flags & 1 != 0;
        let has_followers = flags & 2 != 0;
        let root = BlockId::from_slice(reader.bytes()?);
        let missing = reader.int()?;
        let count = reader.int()?;
        let waits_for = (0..count).map(|_| reader.int()).collect::<Option<Vec<_>>>()?;
        let covers = block_ids(reader.rest()).collect();
        Some(Self { root, missing, waits_for, covers, first, has_followers })
    }
}

/// Encodes a head's height in the DAG as a row value.
pub fn encode_height(height: u64) -> Vec<u8> {
    RowWriter::new(VERSION).int(height).finish()
}

/// Decodes the height from a head's row; `None` when the row is malformed.
pub fn decode_height(row: &[u8]) -> Option<u64> {
    RowReader::new(row, VERSION)?.int()
}

/// Maximum number of walks in progress. A *walk* fetches another peer's head and all its missing ancestors. At this
/// limit, new heads are ignored; peers will announce them again later.
pub const MAX_OPEN_WALKS: usize = 1024;

/// Key of the row in `Tree::Meta` with the greatest priority of a block that this peer has seen.
pub(super) const MAX_PRIORITY_KEY: &[u8] = b"crdt/max-priority";

/// Key of the row in `Tree::Meta` with the number that the next walk gets.
pub(super) const NEXT_WALK_KEY: &[u8] = b"crdt/next-walk";

fn decode_int(row: &[u8]) -> Option<u64> {
    RowReader::new(row, VERSION).and_then(|mut r| r.int())
}

/// Reads the highest priority (DAG height) of any block seen so far, or 0 if the DAG is empty.
pub(super) fn max_priority(view: &dyn Snapshot) -> Result<u64, StoreError> {
    Ok(view.get(Tree::Meta, MAX_PRIORITY_KEY)?.as_deref().and_then(decode_int).unwrap_or(0))
}

/// Reads the number that the next walk gets.
pub(super) fn next_walk(view: &dyn Snapshot) -> Result<u64, StoreError> {
    Ok(view.get(Tree::Meta, NEXT_WALK_KEY)?.as_deref().and_then(decode_int).unwrap_or(1))
}

fn block_ids(bytes: &[u8]) -> impl Iterator<Item = BlockId> {
    bytes.as_chunks::<32>().0.iter().filter_map(|id| BlockId::from_slice(id))
}
