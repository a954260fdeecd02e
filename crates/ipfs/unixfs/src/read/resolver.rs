//! Resolves a path through folders and through dag-cbor, dag-jose and dag-json documents.

use super::{PathReader, ReadError, Step};
use crate::{LongCid, cid_format, document::Codec};
use bytes::Bytes;
use std::collections::VecDeque;

/// Follows the names of a path from a root, and yields for each name the block that it leads to or into.
#[derive(Debug)]
pub struct Resolver {
    at: LongCid,
    names: VecDeque<Vec<u8>>,
    /// Looks up the next name, while `at` is a folder.
    folder: Option<PathReader>,
    /// The link that the last document led to.
    found: Option<LongCid>,
    /// How many names led to values inside the last document, and were not yet yielded.
    inner_names: usize,
    ends_inside: bool,
}

impl Resolver {
    /// Starts at `root`. Empty names in the slash-separated `path` are ignored.
    pub fn new(root: &LongCid, path: impl AsRef<[u8]>) -> Self {
        let names = path.as_ref().split(|byte| *byte == b'/').filter(|name| !name.is_empty());
        Self {
            at: *root,
            names: names.map(<[u8]>::to_vec).collect(),
            folder: None,
            found: None,
            inner_names: 0,
            ends_inside: false,
        }
    }

    /// Returns whether the path ended at a value inside the last block, rather than at the block.
    pub fn ends_inside(&self) -> bool {
        self.ends_inside
    }

    /// Yields the next block on the path after the root, or asks for the block needed to continue.
    ///
    /// # Errors
    /// If a name does not exist, or a block is invalid.
    pub fn step(&mut self) -> Result<Step<LongCid>, ReadError> {
        if self.inner_names > 0 {
            self.inner_names -= 1;
            return Ok(Step::Ready(self.at));
        }
        loop {
            if let Some(found) = self.found.take() {
                self.at = found;
                self.folder = None;
                return Ok(Step::Ready(found));
            }
            if let Some(folder) = &mut self.folder {
                match folder.step()? {
                    Step::Ready(found) => self.found = Some(found),
                    other => return Ok(other),
                }
            } else if self.names.is_empty() {
                return Ok(Step::End);
            } else if Codec::of(&self.at).is_none() {
                self.folder = self.names.pop_front().map(|name| PathReader::new(&self.at, name));
            } else if let Some(inlined) = cid_format::inlined(&self.at) {
                self.supply(Bytes::copy_from_slice(inlined))?;
            } else {
                return Ok(Step::Need(self.at));
            }
        }
    }

    /// Supplies the block that [`Resolver::step`] asked for.
    ///
    /// # Errors
    /// As [`Resolver::step`].
    pub fn supply(&mut self, block: Bytes) -> Result<(), ReadError> {
        if let Some(folder) = &mut self.folder {
            return folder.supply(block);
        }
        let codec = Codec::of(&self.at).ok_or(ReadError::NotNeeded)?;
        codec.links(&block).map_err(|cause| ReadError::Malformed { cid: self.at.into(), cause })?;
        let mut value = &block[..];
        let mut signed = codec.signed(&block);
        self.found = codec.link(value);
        while self.found.is_none()
            && let Some(name) = self.names.pop_front()
        {
            let name = String::from_utf8_lossy(&name).into_owned();
            self.found = signed.take().filter(|_| name == "link");
            if self.found.is_none() {
                value = codec
                    .child(value, &name)
                    .ok_or_else(|| ReadError::NoEntry { folder: self.at.into(), name })?;
                self.found = codec.link(value);
                self.inner_names += usize::from(self.found.is_none());
            }
        }
        self.ends_inside = self.found.is_none();
        Ok(())
    }
}
