//! The root block of a shard.

use crate::{FormatError, named};
use cluster_unixfs::{
    Block, LongCid,
    cid_format::{DAG_PB, RAW},
    node::{DagNode, DagWriter},
};

/// The field `Data` of the block.
const MAGIC: &[u8] = b"ipfs-cluster-shard/1";

/// With the longest CIDs too, the block stays below the 2 MiB that Bitswap carries.
const MAX_ENTRIES: usize = 8192;

/// A block that a shard pins, with all blocks below it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Entry {
    /// Its CID.
    pub cid: LongCid,
    /// The bytes of those blocks.
    pub size: u64,
}

impl Entry {
    /// Makes the entry that pins a block without those below it: no daemon follows the links of a raw block.
    pub fn alone(block: &Block) -> Self {
        Self { cid: as_raw(&block.cid), size: block.data.len() as u64 }
    }
}

pub(crate) fn as_raw(cid: &LongCid) -> LongCid {
    LongCid::new_v1(RAW, *cid.hash())
}

/// The entries of a shard.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct List {
    entries: Vec<Entry>,
    bytes: u64,
}

impl FromIterator<Entry> for List {
    fn from_iter<I: IntoIterator<Item = Entry>>(entries: I) -> Self {
        let mut list = Self::default();
        entries.into_iter().for_each(|entry| list.push(entry));
        list
    }
}

/// Returns whether a shard with so many entries and bytes must end before `more` bytes.
pub(crate) fn is_full((entries, bytes): (usize, u64), more: u64, limit: u64) -> bool {
    entries >= MAX_ENTRIES || (entries > 0 && bytes.saturating_add(more) > limit)
}

impl List {
    /// Appends an entry.
    pub fn push(&mut self, entry: Entry) {
        self.bytes = self.bytes.saturating_add(entry.size);
        self.entries.push(entry);
    }

    /// Returns the entries in their order.
    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// Returns the sum of their sizes.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns whether `entry` must go into another shard.
    pub fn is_full_before(&self, entry: &Entry, limit: u64) -> bool {
        is_full((self.entries.len(), self.bytes), entry.size, limit)
    }

    /// Returns whether it is worth merging with another.
    pub fn is_small(&self, limit: u64) -> bool {
        self.bytes < limit / 4 && self.entries.len() < MAX_ENTRIES / 4
    }

    /// Returns the root block, and the size of the whole shard.
    pub fn encode(&self) -> (Block, u64) {
        let mut node = DagWriter::default();
        self.entries.iter().for_each(|entry| node.link(&[], &entry.cid.to_bytes(), entry.size));
        let (data, size) = node.finish(MAGIC);
        (named(DAG_PB, data), size)
    }

    /// Reads the root block.
    ///
    /// # Errors
    /// If it is something else.
    pub fn decode(block: &[u8]) -> Result<Self, FormatError> {
        const INVALID: FormatError = FormatError::Invalid("it is no shard");
        let node = DagNode::read(block).ok().filter(|node| node.data == MAGIC).ok_or(INVALID)?;
        let entries = node.links.iter().map(|link| {
            Ok(Entry { cid: LongCid::try_from(link.cid).map_err(|_| INVALID)?, size: link.cumulative_size })
        });
        entries.collect()
    }
}
