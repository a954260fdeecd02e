//! Visits the blocks of a DAG, depth first. The caller gets the blocks, from wherever it has them.

use crate::{
    LongCid, cid_format,
    links::{links, may_link},
    read::ReadError,
};
use std::collections::HashSet;

/// A walk over the blocks below a root. As an iterator, it gives the blocks that are known so far; [`Walk::follow`] adds
/// those that a block links to. Inlined blocks are left out, but for the root.
#[derive(Debug)]
pub struct Walk {
    /// The blocks to visit, the next one last.
    open: Vec<LongCid>,
    /// The blocks whose links were followed. Leaves are not remembered, so this is a small part of the DAG.
    followed: Option<HashSet<Vec<u8>>>,
    is_recursive: bool,
}

impl Walk {
    /// Begins at `root`, and goes no further unless the walk `is_recursive`. A block with links is visited once; a leaf
    /// once for each link to it.
    pub fn new(root: LongCid, is_recursive: bool) -> Self {
        Self { open: vec![root], followed: Some(HashSet::new()), is_recursive }
    }

    /// Makes the walk remember no block, and so visit each once for every path to it.
    #[must_use]
    pub fn repeating(self) -> Self {
        Self { followed: None, ..self }
    }

    /// Returns whether the walk needs the bytes of this block.
    pub fn needs_bytes_of(&self, cid: &LongCid) -> bool {
        self.is_recursive && may_link(cid)
    }

    /// Makes the blocks that `block` links to the next ones.
    ///
    /// # Errors
    /// If the block is not valid in its codec. The walk can go on past it.
    pub fn follow(&mut self, cid: &LongCid, block: &[u8]) -> Result<(), ReadError> {
        let links = if self.is_recursive { links(cid, block)? } else { Vec::new() };
        if !links.is_empty() && self.note_followed(cid) {
            self.visit_next(links);
        }
        Ok(())
    }

    /// Follows a block that is inlined in `cid`. Returns false for any other.
    ///
    /// # Errors
    /// As [`Walk::follow`].
    pub fn follow_inlined(&mut self, cid: &LongCid) -> Result<bool, ReadError> {
        cid_format::inlined(cid).map_or(Ok(false), |block| self.follow(cid, block).map(|()| true))
    }

    /// Notes that the caller looks after the links of `cid`. Returns false if they were followed before.
    pub fn note_followed(&mut self, cid: &LongCid) -> bool {
        self.followed.as_mut().is_none_or(|followed| followed.insert(cid.to_bytes()))
    }

    /// Makes `blocks` the next ones, in their order.
    pub fn visit_next(&mut self, blocks: Vec<LongCid>) {
        self.open.extend(blocks.into_iter().rev());
    }

    /// Lists the blocks that come next unless links are followed, so that they can be fetched early.
    pub fn ahead(&self) -> impl ExactSizeIterator<Item = LongCid> {
        self.open.iter().rev().copied()
    }

    /// Leaves out the blocks that are known so far.
    pub fn stop(&mut self) {
        self.open.clear();
    }
}

impl Iterator for Walk {
    type Item = LongCid;

    fn next(&mut self) -> Option<LongCid> {
        let is_new = |cid: &LongCid| {
            !may_link(cid)
                || self.followed.as_ref().is_none_or(|followed| !followed.contains(&cid.to_bytes()))
        };
        std::iter::from_fn(|| self.open.pop()).find(is_new)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cid::multihash::Multihash;

    #[test]
    fn a_shared_branch_is_visited_once_unless_the_walk_repeats() {
        let cid = |codec, number| LongCid::new_v1(codec, Multihash::wrap(0x12, &[number; 32]).unwrap());
        let root = cid(0x129, 0);
        let branch = cid(0x129, 1);
        let leaf = cid(cid_format::RAW, 2);
        let visited = |mut walk: Walk| {
            let mut visited = Vec::new();
            while let Some(cid) = walk.next() {
                let links = if cid == root { vec![branch, leaf, branch] } else { vec![leaf] };
                let links = Vec::from_iter(links.iter().map(|link| format!(r#"{{"/":"{link}"}}"#)));
                walk.follow(&cid, format!("[{}]", links.join(",")).as_bytes()).unwrap();
                visited.push(cid);
            }
            visited
        };
        assert_eq!(visited(Walk::new(root, false)), [root]);
        assert_eq!(visited(Walk::new(root, true)), [root, branch, leaf, leaf]);
        assert_eq!(visited(Walk::new(root, true).repeating()), [root, branch, leaf, leaf, branch, leaf]);
    }
}
