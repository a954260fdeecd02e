//! Fills shards with blocks as they arrive.

use crate::{
    Entry, List,
    fingerprint::{Fingerprint, Fingerprints},
    list::is_full,
};
use cluster_unixfs::{Block, LongCid, links::links, read::ReadError};
use hashlink::LinkedHashMap;
use std::collections::HashSet;

/// Bounds the memory for a shard of tiny blocks.
const MAX_BLOCKS: usize = 1 << 17;

/// What is to be done next.
#[derive(Debug, PartialEq, Eq)]
pub enum Cut {
    /// This block belongs to the open shard.
    Data(Block),
    /// This block links to others outside the open shard, and belongs to an interior shard.
    Interior(Block),
    /// The open shard ends, and has these entries.
    End(List),
}

/// Blocks may come in any order. If children come first, a parent replaces their entries, which keeps the lists short.
#[derive(Debug)]
pub struct Cutter {
    limit: u64,
    fingerprints: Fingerprints,
    entries: LinkedHashMap<Fingerprint, Entry>,
    /// All blocks of the open shard.
    blocks: HashSet<Fingerprint>,
    bytes: u64,
    /// The size of the subtree that was just completed. The next one is probably as large, and should not be cut in two.
    last_subtree: u64,
    /// An import makes a parent only after the first leaf of the next one, so each leaf waits for the next block.
    leaf: Option<Block>,
}

impl Cutter {
    /// Makes shards of up to about `limit` bytes.
    pub fn new(limit: u64) -> Self {
        let (fingerprints, entries, blocks) = Default::default();
        Self { limit, fingerprints, entries, blocks, bytes: 0, last_subtree: 0, leaf: None }
    }

    /// Takes the next block.
    ///
    /// # Errors
    /// If its links cannot be read.
    pub fn push(&mut self, block: Block) -> Result<Vec<Cut>, ReadError> {
        let mut cuts = Vec::new();
        let links = links(&block.cid, &block.data)?;
        if let Some(leaf) = self.leaf.take_if(|leaf| links.is_empty() || links.contains(&leaf.cid)) {
            self.add_leaf(leaf, &mut cuts);
        }
        match links.is_empty() {
            true => self.leaf = Some(block),
            false => cuts.extend(self.add_parent(block, &links)),
        }
        Ok(cuts)
    }

    /// Returns the bytes of the open shard, with those of the leaf that waits.
    pub fn pending_bytes(&self) -> u64 {
        self.bytes + self.leaf.as_ref().map_or(0, |leaf| leaf.data.len() as u64)
    }

    /// Ends the open shard. If more blocks follow, they begin a new one.
    pub fn finish(&mut self) -> Vec<Cut> {
        let mut cuts = Vec::new();
        self.leaf.take().into_iter().for_each(|leaf| self.add_leaf(leaf, &mut cuts));
        cuts.extend(self.end_shard());
        cuts
    }

    fn add_leaf(&mut self, block: Block, cuts: &mut Vec<Cut>) {
        if self.blocks.contains(&self.fingerprints.of(&block.cid)) {
            return;
        }
        let expected = std::mem::take(&mut self.last_subtree).max(block.data.len() as u64);
        if is_full((self.entries.len(), self.bytes), expected, self.limit) || self.blocks.len() >= MAX_BLOCKS
        {
            cuts.extend(self.end_shard());
        }
        cuts.push(self.add(block, 0));
    }

    fn add_parent(&mut self, block: Block, links: &[LongCid]) -> Option<Cut> {
        if self.blocks.contains(&self.fingerprints.of(&block.cid)) {
            return None;
        }
        let children = Vec::from_iter(links.iter().map(|link| self.fingerprints.of(link)));
        // A chain of parents has no leaf at which the shard could end.
        let has_room = self.bytes <= self.limit + self.limit / 8
            && self.blocks.len() < 2 * MAX_BLOCKS
            && (children.iter().any(|child| self.entries.contains_key(child))
                || !is_full((self.entries.len(), 0), 0, self.limit));
        if !has_room || !children.iter().all(|child| self.blocks.contains(child)) {
            return Some(Cut::Interior(block));
        }
        self.last_subtree = children.iter().filter_map(|child| Some(self.entries.remove(child)?.size)).sum();
        Some(self.add(block, self.last_subtree))
    }

    fn add(&mut self, block: Block, below: u64) -> Cut {
        let key = self.fingerprints.of(&block.cid);
        let length = block.data.len() as u64;
        self.bytes += length;
        self.blocks.insert(key);
        self.entries.insert(key, Entry { cid: block.cid, size: below + length });
        Cut::Data(block)
    }

    fn end_shard(&mut self) -> Option<Cut> {
        self.blocks.clear();
        self.bytes = 0;
        (!self.entries.is_empty()).then(|| Cut::End(self.entries.drain().map(|(_, entry)| entry).collect()))
    }
}
