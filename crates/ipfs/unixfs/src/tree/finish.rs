//! Encodes a tree's folders bottom-up, yielding first all their blocks and then each folder's path and CID.

use super::{
    Folder,
    contents::{Contents, Made},
    sharded::{ShardedFolder, Step},
};
use crate::{Block, ImportError, Link, LongCid, Options};

/// The items that [`Folders`] returns: first all blocks, then all folders.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FolderOutput {
    /// A block to store.
    Block(Block),
    /// A finished folder, whose blocks have all been yielded already.
    Folder(FinishedFolder),
}

/// A fully encoded folder, whose CID is now known.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FinishedFolder {
    /// The path relative to the root folder; empty for the root itself.
    pub path: Vec<u8>,
    /// The folder's CID and cumulative size.
    pub link: Link,
}

/// An iterator that encodes the folders of a [`Tree`](crate::Tree), holding only one block in memory at a time. It ends
/// after the first error.
///
/// The `next` call that starts a folder sorts its entries, which takes about a second for a few million names.
#[derive(Debug)]
pub struct Folders {
    options: Options,
    /// The folders still to be encoded. Children come after their parents, so the last element is always ready to be
    /// encoded.
    folders: Vec<Folder>,
    made: Vec<Made>,
    /// The HAMT builder for the folder being encoded, if that folder is sharded.
    split: Option<ShardedFolder>,
    /// The traversal stack for yielding finished folders, as `(folder index, subfolders already visited)`, root first.
    way: Vec<(usize, usize)>,
    path: Vec<u8>,
}

impl Iterator for Folders {
    type Item = Result<FolderOutput, ImportError>;

    fn next(&mut self) -> Option<Self::Item> {
        while !self.folders.is_empty() {
            match self.make() {
                Ok(None) => {}
                Ok(Some(block)) => return Some(Ok(FolderOutput::Block(block))),
                Err(error) => {
                    self.folders.clear();
                    self.way.clear();
                    return Some(Err(error));
                }
            }
        }
        self.list().map(|folder| Ok(FolderOutput::Folder(folder)))
    }
}

impl Folders {
    pub(super) fn new(options: Options, folders: Vec<Folder>) -> Self {
        let made = folders.iter().map(|_| Made::default()).collect();
        Self { options, folders, made, split: None, way: vec![(0, 0)], path: Vec::new() }
    }

    /// Advances the encoding of the last element of `self.folders`. Returns the block produced, if any.
    fn make(&mut self) -> Result<Option<Block>, ImportError> {
        let number = self.folders.len() - 1;
        let folder = &mut self.folders[number];
        if self.options.skip_empty_folders && number > 0 && folder.entries.len() == 0 {
            self.folders.pop();
            return Ok(None);
        }
        let attributes = folder.attributes;
        folder.entries.drop_index();
        let contents = Contents { entries: &folder.entries, made: &self.made };
        let (block, link) = match &mut self.split {
            Some(split) => match split.step(&self.options, contents)? {
                Step::Shard(block) => return Ok(block),
                Step::Root(block, link) => (block, link),
            },
            None if contents.needs_sharding(&self.options, attributes) => {
                let split = ShardedFolder::new(contents.keys(), &self.options, attributes);
                let inner = contents.folders(split.order());
                self.made[number].inner = inner;
                self.split = Some(split);
                return Ok(None);
            }
            None => {
                let order = contents.by_name();
                let made = contents.one_block(&order, &self.options, attributes)?;
                let inner = contents.folders(order.into_iter());
                self.made[number].inner = inner;
                made
            }
        };
        self.split = None;
        let made = &mut self.made[number];
        made.cid = link.cid.to_bytes().into();
        made.cumulative_size = link.cumulative_size;
        made.name = self.folders.pop().map(|folder| folder.name).unwrap_or_default();
        Ok(block)
    }

    /// Returns the next finished folder in post-order (subfolders before their parent).
    fn list(&mut self) -> Option<FinishedFolder> {
        loop {
            let (number, listed) = self.way.last_mut()?;
            let made = &self.made[*number];
            let Some(inner) = made.inner.get(*listed).map(|inner| *inner as usize) else {
                let cid = LongCid::try_from(&*made.cid).ok()?;
                let link = Link { cid, cumulative_size: made.cumulative_size };
                let path = self.path.clone();
                self.path.truncate(path.len().saturating_sub(made.name.len() + 1));
                self.way.pop();
                return Some(FinishedFolder { path, link });
            };
            *listed += 1;
            if !self.path.is_empty() {
                self.path.push(b'/');
            }
            self.path.extend_from_slice(&self.made[inner].name);
            self.way.push((inner, 0));
        }
    }
}
