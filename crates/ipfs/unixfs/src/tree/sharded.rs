//! Builds the HAMT of a sharded folder.

use super::contents::{Contents, Key};
use crate::{
    Attributes, Block, ImportError, Link, Options,
    block::name_block,
    cid_format::DAG_PB,
    hamt,
    node::{DagWriter, Kind, UnixFs},
};
use std::ops::Range;

/// Builds the HAMT shards of a large folder, bottom-up.
#[derive(Debug)]
pub(super) struct ShardedFolder {
    /// The entries sorted by name hash, so that each shard covers a contiguous range.
    keys: Vec<Key>,
    /// A stack of the shards under construction, with the root shard at the bottom.
    open: Vec<Shard>,
    attributes: Attributes,
}

#[derive(Debug)]
struct Shard {
    /// The range of `ShardedFolder::keys` still to be added to this shard.
    keys: Range<usize>,
    links: DagWriter,
    /// A bitmap of the slots in use. The lowest bit of the last byte is slot 0.
    taken: Vec<u8>,
}

/// The shard produced by one call to `ShardedFolder::step`.
pub(super) enum Step {
    /// A finished shard, with its block unless that is inlined in the CID.
    Shard(Option<Block>),
    /// The root shard, which is finished last.
    Root(Option<Block>, Link),
}

impl ShardedFolder {
    pub(super) fn new(mut keys: Vec<Key>, options: &Options, attributes: Attributes) -> Self {
        keys.sort_unstable();
        let root = Shard::new(0..keys.len(), options);
        Self { keys, open: vec![root], attributes }
    }

    /// Returns the entries' indexes in HAMT order, that is, sorted by name hash.
    pub(super) fn order(&self) -> impl Iterator<Item = u32> {
        self.keys.iter().map(|(_, entry)| *entry)
    }

    /// Finishes the next shard.
    pub(super) fn step(&mut self, options: &Options, contents: Contents<'_>) -> Result<Step, ImportError> {
        let fanout = options.sharding.fanout;
        loop {
            let depth = self.open.len() as u32 - 1;
            let shard = &mut self.open[depth as usize];
            let Some(first) = shard.keys.next() else { break };
            let (hash, entry) = self.keys[first];
            let slot = hamt::slot(hash, depth, fanout).ok_or(ImportError::TooDeep)?;
            shard.take(slot);
            let same = |(other, _): &Key| hamt::slot(*other, depth, fanout) == Some(slot);
            let others = self.keys[shard.keys.clone()].partition_point(same);
            if others == 0 {
                let linked = contents.get(entry);
                let prefix = hamt::prefix(slot, fanout);
                shard.links.link(&[prefix.as_bytes(), linked.name], linked.cid, linked.cumulative_size);
            } else {
                shard.keys.start += others;
                let below = first..shard.keys.start;
                self.open.push(Shard::new(below, options));
            }
        }
        self.close(options)
    }

    /// Encodes the deepest unfinished shard, once all of its links have been added.
    fn close(&mut self, options: &Options) -> Result<Step, ImportError> {
        let fanout = options.sharding.fanout;
        let depth = self.open.len() as u32 - 1;
        let Some(shard) = self.open.pop() else { return Err(ImportError::TooDeep) };
        let attributes = if depth == 0 { self.attributes } else { Attributes::default() };
        let unused = shard.taken.iter().take_while(|byte| **byte == 0).count();
        let message = UnixFs {
            data: Some(shard.taken[unused..].to_vec().into()),
            hash_type: Some(hamt::HASH_TYPE),
            fanout: Some(fanout.get() as u64),
            ..UnixFs::new(Kind::Shard, attributes)
        };
        let (bytes, cumulative_size) = shard.links.finish(&message.into_bytes());
        let (cid, block) = name_block(options.cids, DAG_PB, bytes)?;
        let Some(above) = self.open.last_mut() else {
            return Ok(Step::Root(block, Link { cid, cumulative_size }));
        };
        // Any key in the finished shard determines its slot in the parent. Use its last key, which directly precedes
        // the parent's remaining range.
        let (hash, _) = self.keys[above.keys.start - 1];
        let slot = hamt::slot(hash, depth - 1, fanout).ok_or(ImportError::TooDeep)?;
        above.links.link(&[hamt::prefix(slot, fanout).as_bytes()], &cid.to_bytes(), cumulative_size);
        Ok(Step::Shard(block))
    }
}

impl Shard {
    fn new(keys: Range<usize>, options: &Options) -> Self {
        let taken = vec![0; options.sharding.fanout.get() / 8];
        Self { keys, links: DagWriter::default(), taken }
    }

    fn take(&mut self, slot: usize) {
        let last = self.taken.len() - 1;
        self.taken[last - slot / 8] |= 1 << (slot % 8);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tree::entries::{Entries, Target};

    #[test]
    fn names_with_the_same_hash_are_an_error() {
        let options = Options::default();
        let mut entries = Entries::default();
        for name in [b"a", b"b"] {
            entries.add(name, Target::Content { cid: &[1], cumulative_size: 1 });
        }
        let contents = Contents { entries: &entries, made: &[] };
        let mut split = ShardedFolder::new(vec![(7, 0), (7, 1)], &options, Attributes::default());
        assert!(matches!(split.step(&options, contents), Err(ImportError::TooDeep)));
        // Hashes that differ only in the last bit can still be separated, at the deepest level of the HAMT.
        let mut split = ShardedFolder::new(vec![(7, 0), (6, 1)], &options, Attributes::default());
        let steps = std::iter::from_fn(|| match split.step(&options, contents).unwrap() {
            Step::Shard(_) => Some(()),
            Step::Root(..) => None,
        });
        assert_eq!(steps.count(), 7);
    }
}
