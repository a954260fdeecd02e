//! Lists the entries of a folder.

use super::{
    Place, ReadError, Step,
    content::parse,
    locate,
    shard::{Position, check_shard, split_name},
};
use crate::{
    Link, LongCid,
    node::{Kind, read_cid},
};
use bytes::Bytes;
use std::collections::VecDeque;

/// Lists a folder's entries, ordered by name, or by name hash if the folder is sharded.
#[derive(Debug)]
pub struct FolderReader {
    /// A stack of the blocks still to be read.
    blocks: Vec<(Bytes, Position)>,
    ready: VecDeque<Ready>,
}

/// A folder entry that has been decoded but not yet returned by `step`.
#[derive(Debug)]
struct Ready {
    name: Bytes,
    cid: Bytes,
    cumulative_size: u64,
}

/// An entry of a folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FolderEntry {
    /// The entry's name.
    pub name: Bytes,
    /// The link to the entry. Its size is taken from the folder's node and is not verified.
    pub link: Link,
}

impl FolderReader {
    /// Starts to list a folder.
    pub fn new(root: &LongCid) -> Self {
        Self { blocks: vec![(root.to_bytes().into(), Position::ROOT)], ready: VecDeque::new() }
    }

    /// Returns for how many entries and shards it holds memory.
    pub fn links_held(&self) -> usize {
        self.blocks.len() + self.ready.capacity()
    }

    /// Returns the next entry, or asks for the block needed to continue.
    ///
    /// # Errors
    /// If the root is not that of a folder, or a block of the folder is invalid.
    pub fn step(&mut self) -> Result<Step<FolderEntry>, ReadError> {
        loop {
            if let Some(Ready { name, cid, cumulative_size }) = self.ready.pop_front() {
                let cid = read_cid(&cid).ok_or(ReadError::NotNeeded)?;
                return Ok(Step::Ready(FolderEntry { name, link: Link { cid, cumulative_size } }));
            }
            let Some(cid) = self.blocks.last().and_then(|(cid, _)| read_cid(cid)) else {
                return Ok(Step::End);
            };
            match locate(&cid)? {
                Place::InCid(block) => self.supply(block)?,
                Place::Stored(cid) => return Ok(Step::Need(cid)),
            }
        }
    }

    /// Supplies the block that [`FolderReader::step`] asked for.
    ///
    /// # Errors
    /// If the block is invalid, or no block was needed.
    pub fn supply(&mut self, block: Bytes) -> Result<(), ReadError> {
        let (cid, position) = self.blocks.pop().ok_or(ReadError::NotNeeded)?;
        let cid = read_cid(&cid).ok_or(ReadError::NotNeeded)?;
        let (node, message) = parse(&cid, &block)?;
        let ready = |name, link: &crate::node::NodeLink<'_>| Ready {
            name: block.slice_ref(name),
            cid: block.slice_ref(link.cid),
            cumulative_size: link.cumulative_size,
        };
        match message.kind {
            Kind::Folder if position == Position::ROOT => {
                self.ready.extend(node.links.iter().map(|link| ready(link.name, link)));
            }
            Kind::Shard => {
                let fanout = check_shard(&cid, &node, &message, position)?;
                let first = self.blocks.len();
                for link in &node.links {
                    let (slot, name) = split_name(&cid, link.name, fanout)?;
                    if name.is_empty() {
                        self.blocks.push((block.slice_ref(link.cid), position.below(slot, fanout)));
                    } else if position.is_place_of(name, slot, fanout) {
                        self.ready.push_back(ready(name, link));
                    } else {
                        return Err(ReadError::malformed(&cid, "a name is in the wrong place for its hash"));
                    }
                }
                self.blocks[first..].reverse();
            }
            _ => return Err(ReadError::NotAFolder(cid.into())),
        }
        Ok(())
    }
}
