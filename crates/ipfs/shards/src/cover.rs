//! Proves that shards cover a DAG: walks down from the root, and stops at their entries.

use crate::{
    Entry, List,
    fingerprint::{Fingerprint, Fingerprints},
    list::as_raw,
};
use cluster_unixfs::{
    Block, LongCid, cid_format,
    links::{entries, may_link},
    read::ReadError,
};
use std::collections::HashMap;

/// Blocks that the DAG needs, and that no known shard lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stray {
    /// The entry that a new shard must have.
    pub entry: Entry,
    /// Whether that is a block whose children are elsewhere.
    pub is_interior: bool,
}

/// A block that the walk needs.
#[derive(Debug, Clone, Copy)]
pub struct ToRead {
    /// Its CID.
    pub cid: LongCid,
    /// The number of the shard that has it, if one does.
    pub shard: Option<usize>,
}

#[derive(Debug, Clone, Copy)]
struct Listed {
    /// `None` for a block that the walk has dealt with, and that no shard lists under its CID.
    shard: Option<u32>,
    is_used: bool,
}

/// The state of the walk. Its memory follows the number of entries, not that of the blocks.
#[derive(Debug)]
pub struct Cover {
    max_subtree: u64,
    fingerprints: Fingerprints,
    listed: HashMap<Fingerprint, Listed>,
    /// For each shard, how many of its entries are needed.
    used: Vec<usize>,
    /// The next one is last. There may be very many, so the CIDs are encoded.
    open: Vec<(Box<[u8]>, Option<usize>)>,
    strays: Vec<Stray>,
}

impl Cover {
    /// An unlisted subtree that states up to `max_subtree` bytes becomes one entry, and is not read.
    pub fn new(max_subtree: u64) -> Self {
        let (fingerprints, listed, used, open, strays) = Default::default();
        Self { max_subtree, fingerprints, listed, used, open, strays }
    }

    /// Adds the shard with the next number. Of two that list the same entry, the earlier one is used.
    pub fn add_shard(&mut self, list: &List) {
        let listed = Listed { shard: Some(self.used.len() as u32), is_used: false };
        for entry in list.entries() {
            self.listed.entry(self.fingerprints.of(&entry.cid)).or_insert(listed);
        }
        self.used.push(0);
    }

    /// Begins the walk.
    ///
    /// # Errors
    /// If the root is inlined, and invalid.
    pub fn start(&mut self, root: LongCid) -> Result<(), ReadError> {
        self.visit(Entry { cid: root, size: 0 })
    }

    /// Takes up to `count` blocks, each of which is to be given to [`Cover::on_block`]. The walk ends when there is none.
    pub fn next_reads(&mut self, count: usize) -> Vec<ToRead> {
        let next = self.open.drain(self.open.len().saturating_sub(count)..).rev();
        next.map(|(cid, shard)| ToRead { cid: LongCid::try_from(&*cid).unwrap_or_default(), shard }).collect()
    }

    /// Follows the links of a block.
    ///
    /// # Errors
    /// If they cannot be read.
    pub fn on_block(&mut self, block: &Block, is_in_shard: bool) -> Result<(), ReadError> {
        let links = entries(&block.cid, &block.data)?;
        let before = self.open.len();
        if !is_in_shard {
            let is_interior = !links.is_empty();
            let cid = if is_interior { as_raw(&block.cid) } else { block.cid };
            self.strays.push(Stray { entry: Entry { cid, size: block.data.len() as u64 }, is_interior });
        }
        for link in links.into_iter().map(|entry| entry.link) {
            self.visit(Entry { cid: link.cid, size: link.cumulative_size })?;
        }
        self.open[before..].reverse();
        Ok(())
    }

    /// Takes the strays that were found since the last call.
    pub fn take_strays(&mut self) -> Vec<Stray> {
        std::mem::take(&mut self.strays)
    }

    /// Returns how many entries of a shard the DAG needs.
    pub fn used_count(&self, shard: usize) -> usize {
        self.used.get(shard).copied().unwrap_or(0)
    }

    /// Returns those entries of `list`, which is that of `shard`.
    pub fn used_entries(&self, shard: usize, list: &List) -> List {
        let is_used = |entry: &&Entry| {
            let listed = self.listed.get(&self.fingerprints.of(&entry.cid));
            listed.is_some_and(|listed| listed.is_used && listed.shard == Some(shard as u32))
        };
        list.entries().iter().filter(is_used).copied().collect()
    }

    /// Marks `cid` as needed; `None` if it is not listed.
    fn mark(&mut self, cid: &LongCid) -> Option<Option<usize>> {
        let listed = self.listed.get_mut(&self.fingerprints.of(cid))?;
        let shard = listed.shard.map(|shard| shard as usize);
        if let Some(shard) = shard.filter(|_| !std::mem::replace(&mut listed.is_used, true)) {
            self.used[shard] += 1;
        }
        Some(shard)
    }

    fn visit(&mut self, link: Entry) -> Result<(), ReadError> {
        if let Some(inlined) = cid_format::inlined(&link.cid) {
            return self.on_block(&Block { cid: link.cid, data: inlined.to_vec().into() }, true);
        }
        if self.mark(&link.cid).is_some() {
            return Ok(());
        }
        let shard = self.mark(&as_raw(&link.cid)).flatten();
        self.listed.insert(self.fingerprints.of(&link.cid), Listed { shard: None, is_used: true });
        let is_whole = link.size > 0 && (link.size <= self.max_subtree || !may_link(&link.cid));
        match shard {
            None if is_whole => self.strays.push(Stray { entry: link, is_interior: false }),
            _ => self.open.push((link.cid.to_bytes().into(), shard)),
        }
        Ok(())
    }
}
