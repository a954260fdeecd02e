//! Resolves a path through folders and through dag-cbor and dag-json documents.

use super::{PathReader, ReadError, Step};
use crate::{
    LongCid,
    cid_format::{self, DAG_CBOR, DAG_JSON},
    links::json_link,
};
use bytes::Bytes;
use ipld_core::ipld::Ipld;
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
                (self.at, self.folder) = (found, None);
                return Ok(Step::Ready(found));
            }
            if let Some(folder) = &mut self.folder {
                match folder.step()? {
                    Step::Ready(found) => self.found = Some(found),
                    other => return Ok(other),
                }
            } else if self.names.is_empty() {
                return Ok(Step::End);
            } else if !matches!(self.at.codec(), DAG_CBOR | DAG_JSON) {
                self.folder = self.names.pop_front().map(|name| PathReader::new(&self.at, name));
            } else if let Some(inlined) = cid_format::inlined(&self.at) {
                self.supply(Bytes::copy_from_slice(inlined))?;
            } else {
                return cid_format::shorten(&self.at)
                    .map(Step::Need)
                    .ok_or(ReadError::Format(self.at.into()));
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
        let document = match self.at.codec() {
            DAG_CBOR => serde_ipld_dagcbor::from_slice(&block).ok(),
            _ => serde_json::from_slice(&block).ok().map(shape_of),
        };
        let document: Ipld =
            document.ok_or_else(|| ReadError::malformed(&self.at, "it is not valid in its codec"))?;
        let mut value = &document;
        while !matches!(value, Ipld::Link(_))
            && let Some(name) = self.names.pop_front()
        {
            let name = String::from_utf8_lossy(&name).into_owned();
            let inner = match value {
                Ipld::Map(map) => map.get(&name),
                Ipld::List(items) => name.parse().ok().and_then(|place: usize| items.get(place)),
                _ => None,
            };
            value = inner.ok_or_else(|| ReadError::NoEntry { folder: self.at.into(), name })?;
            self.inner_names += usize::from(!matches!(value, Ipld::Link(_)));
        }
        match value {
            Ipld::Link(cid) => self.found = Some(cid_format::lengthen(cid)),
            _ => self.ends_inside = true,
        }
        Ok(())
    }
}

/// Converts what a path can go through: maps, lists and links.
fn shape_of(value: serde_json::Value) -> Ipld {
    if let Some(cid) = json_link(&value).and_then(|text| text.parse().ok()) {
        return Ipld::Link(cid);
    }
    match value {
        serde_json::Value::Object(map) => {
            Ipld::Map(map.into_iter().map(|(name, value)| (name, shape_of(value))).collect())
        }
        serde_json::Value::Array(items) => Ipld::List(items.into_iter().map(shape_of).collect()),
        _ => Ipld::Null,
    }
}
