//! Resolves a UnixFS path relative to a root CID.

use super::{
    Place, ReadError, Step,
    content::parse,
    locate,
    shard::{Position, check_shard, split_name},
};
use crate::{
    LongCid, hamt,
    node::{Kind, read_cid},
};
use bytes::Bytes;
use std::collections::VecDeque;

/// Resolves a path to the entry that it names, without following symlinks.
#[derive(Debug)]
pub struct PathReader {
    /// The folder in which the next path component is looked up.
    folder: LongCid,
    /// The next block to read: the root of `folder`, or one of its shards.
    at: LongCid,
    position: Position,
    /// The path components still to be resolved.
    names: VecDeque<Vec<u8>>,
    is_done: bool,
}

impl PathReader {
    /// Creates a reader that resolves the slash-separated `path` relative to `root`. Empty components are ignored.
    pub fn new(root: &LongCid, path: impl AsRef<[u8]>) -> Self {
        let names = path.as_ref().split(|byte| *byte == b'/').filter(|name| !name.is_empty());
        Self {
            folder: *root,
            at: *root,
            position: Position::ROOT,
            names: names.map(<[u8]>::to_vec).collect(),
            is_done: false,
        }
    }

    /// Asks for the next block needed to resolve the path, or yields the CID that the path resolves to.
    ///
    /// # Errors
    /// If an entry does not exist, the path goes through something that is not a folder, or a block is invalid.
    pub fn step(&mut self) -> Result<Step<LongCid>, ReadError> {
        while !self.names.is_empty() {
            match locate(&self.at)? {
                Place::InCid(block) => self.supply(block)?,
                Place::Stored(cid) => return Ok(Step::Need(cid)),
            }
        }
        let is_done = std::mem::replace(&mut self.is_done, true);
        Ok(if is_done { Step::End } else { Step::Ready(self.at) })
    }

    /// Supplies the block that [`PathReader::step`] asked for.
    ///
    /// # Errors
    /// As [`PathReader::step`]; also if no block was needed.
    pub fn supply(&mut self, block: Bytes) -> Result<(), ReadError> {
        let (node, message) = parse(&self.at, &block)?;
        let name = self.names.front().ok_or(ReadError::NotNeeded)?;
        let mut found = None;
        let mut below = None;
        match message.kind {
            Kind::Folder if self.position == Position::ROOT => {
                found = node.links.iter().find(|link| link.name == *name);
            }
            Kind::Shard => {
                let fanout = check_shard(&self.at, &node, &message, self.position)?;
                let wanted = hamt::slot(hamt::name_hash(name), self.position.depth, fanout);
                for link in &node.links {
                    let (slot, rest) = split_name(&self.at, link.name, fanout)?;
                    if Some(slot) == wanted && (rest.is_empty() || rest == *name) {
                        found = Some(link);
                        below = rest.is_empty().then(|| self.position.below(slot, fanout));
                    }
                }
            }
            _ => return Err(ReadError::NotAFolder(self.at.into())),
        }
        let Some(cid) = found.and_then(|link| read_cid(link.cid)) else {
            let name = String::from_utf8_lossy(name).into_owned();
            return Err(ReadError::NoEntry { folder: self.folder.into(), name });
        };
        if below.is_none() {
            self.names.pop_front();
            self.folder = cid;
        }
        self.at = cid;
        self.position = below.unwrap_or(Position::ROOT);
        Ok(())
    }
}
