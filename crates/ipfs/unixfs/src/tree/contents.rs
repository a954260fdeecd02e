//! Encodes a folder whose subfolders are already encoded.

use super::entries::{Entries, Target};
use crate::{
    Attributes, Block, ImportError, Link, Options, SizeEstimate,
    block::name_block,
    cid_format::DAG_PB,
    hamt,
    node::{DagWriter, Kind, UnixFs, link_len},
};

/// The HAMT hash of an entry's name, and the entry's index.
pub(super) type Key = (u64, u32);

/// A folder that has already been encoded into blocks.
#[derive(Debug, Default)]
pub(super) struct Made {
    pub(super) name: Box<[u8]>,
    /// The folder's binary CID, or empty if the folder is omitted because of `skip_empty_folders`.
    pub(super) cid: Box<[u8]>,
    pub(super) cumulative_size: u64,
    /// The indices of the subfolders, in link order.
    pub(super) inner: Box<[u32]>,
}

/// A folder's entries, plus the already encoded folders, in which its subfolders' CIDs are looked up.
#[derive(Clone, Copy)]
pub(super) struct Contents<'a> {
    pub(super) entries: &'a Entries,
    pub(super) made: &'a [Made],
}

/// The name, CID and cumulative size needed to link to an entry.
#[derive(Clone, Copy)]
pub(super) struct Linked<'a> {
    pub(super) name: &'a [u8],
    pub(super) cid: &'a [u8],
    pub(super) cumulative_size: u64,
}

impl<'a> Contents<'a> {
    pub(super) fn get(self, entry: u32) -> Linked<'a> {
        let (name, target) = self.entries.get(entry as usize);
        match target {
            Target::Content { cid, cumulative_size } => Linked { name, cid, cumulative_size },
            Target::Folder(folder) => {
                let made = &self.made[folder];
                Linked { name, cid: &made.cid, cumulative_size: made.cumulative_size }
            }
        }
    }

    /// Iterates over the entries to link from this folder, omitting empty subfolders if `skip_empty_folders` is set.
    fn linked(self) -> impl Iterator<Item = (u32, Linked<'a>)> {
        let all = (0..self.entries.len() as u32).map(move |entry| (entry, self.get(entry)));
        all.filter(|(_, linked)| !linked.cid.is_empty())
    }

    /// Returns the index in `Tree::folders` of each entry in `order` that is a subfolder.
    pub(super) fn folders(self, order: impl Iterator<Item = u32>) -> Box<[u32]> {
        let folder = |entry: u32| match self.entries.get(entry as usize).1 {
            Target::Folder(folder) => Some(folder as u32),
            Target::Content { .. } => None,
        };
        order.filter_map(folder).collect()
    }

    /// Returns whether the folder has to be split into shards.
    pub(super) fn needs_sharding(self, options: &Options, attributes: Attributes) -> bool {
        let sharding = options.sharding;
        let size = match sharding.estimate {
            SizeEstimate::Links => self.linked().map(|(_, link)| link.name.len() + link.cid.len()).sum(),
            SizeEstimate::Block => {
                let link_len = |link: Linked<'_>| link_len(link.name, link.cid, link.cumulative_size);
                let (empty, _) =
                    DagWriter::default().finish(&UnixFs::new(Kind::Folder, attributes).into_bytes());
                empty.len() + self.linked().map(|(_, link)| link_len(link)).sum::<usize>()
            }
            SizeEstimate::Disabled => 0,
        };
        let has_many = || sharding.max_links.is_some_and(|max| self.linked().nth(max).is_some());
        sharding.threshold > 0 && (size > sharding.threshold || has_many())
    }

    /// Returns each entry's HAMT name hash, paired with the entry's index.
    pub(super) fn keys(self) -> Vec<Key> {
        let mut keys = Vec::with_capacity(self.entries.len());
        keys.extend(self.linked().map(|(entry, linked)| (hamt::name_hash(linked.name), entry)));
        keys
    }

    /// Returns the entries' indexes, sorted by entry name.
    pub(super) fn by_name(self) -> Vec<u32> {
        let mut order: Vec<u32> = self.linked().map(|(entry, _)| entry).collect();
        order.sort_unstable_by_key(|entry| self.get(*entry).name);
        order
    }

    /// Encodes the folder as a single block.
    pub(super) fn one_block(
        self,
        order: &[u32],
        options: &Options,
        attributes: Attributes,
    ) -> Result<(Option<Block>, Link), ImportError> {
        let mut links = DagWriter::default();
        for linked in order.iter().map(|entry| self.get(*entry)) {
            links.link(&[linked.name], linked.cid, linked.cumulative_size);
        }
        let (bytes, cumulative_size) = links.finish(&UnixFs::new(Kind::Folder, attributes).into_bytes());
        let (cid, block) = name_block(options.cids, DAG_PB, bytes)?;
        Ok((block, Link { cid, cumulative_size }))
    }
}
