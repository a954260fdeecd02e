//! Reads the bytes of a file.

use super::{Place, ReadError, Step, content::parse, locate};
use crate::{
    LongCid,
    cid_format::RAW,
    node::{Kind, read_cid},
};
use bytes::Bytes;
use std::ops::{Bound, Range, RangeBounds};

/// Maximum depth of a file's DAG. Even an exabyte-sized file needs fewer levels.
const MAX_DEPTH: usize = 64;

/// Reads a file, or a range of it, from front to back.
#[derive(Debug)]
pub struct FileReader {
    range: Range<u64>,
    /// A stack of the subtrees still to be read, with the next one on top.
    parts: Vec<Part>,
    /// File data that has been decoded but not yet returned by `step`.
    ready: Bytes,
    size: Option<u64>,
}

#[derive(Debug)]
struct Part {
    cid: Bytes,
    /// Byte offset in the file at which this subtree's data starts.
    start: u64,
    /// The number of file bytes in this subtree, as declared by its parent; `None` for the root.
    length: Option<u64>,
    depth: usize,
}

impl FileReader {
    /// Creates a reader for a byte range of a file. The range is clamped to the file's size.
    pub fn new(root: &LongCid, range: impl RangeBounds<u64>) -> Self {
        let start = match range.start_bound() {
            Bound::Included(start) => *start,
            Bound::Excluded(before) => before.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(last) => last.saturating_add(1),
            Bound::Excluded(end) => *end,
            Bound::Unbounded => u64::MAX,
        };
        let root = Part { cid: root.to_bytes().into(), start: 0, length: None, depth: 0 };
        Self { range: start..end, parts: vec![root], ready: Bytes::new(), size: None }
    }

    /// Returns the size of the whole file, or `None` if the root block has not been read yet.
    pub fn size(&self) -> Option<u64> {
        self.size
    }

    /// Returns the next bytes of the file, or asks for the block needed to continue.
    ///
    /// # Errors
    /// If the root is not that of a file, or a block of the file is invalid.
    pub fn step(&mut self) -> Result<Step<Bytes>, ReadError> {
        loop {
            if !self.ready.is_empty() {
                return Ok(Step::Ready(std::mem::take(&mut self.ready)));
            }
            let Some(cid) = self.parts.last().and_then(|part| read_cid(&part.cid)) else {
                return Ok(Step::End);
            };
            match locate(&cid)? {
                Place::InCid(block) => self.supply(block)?,
                Place::Stored(cid) => return Ok(Step::Need(cid)),
            }
        }
    }

    /// Supplies the block that [`FileReader::step`] asked for.
    ///
    /// # Errors
    /// If the block is invalid, or no block was needed.
    pub fn supply(&mut self, block: Bytes) -> Result<(), ReadError> {
        let part = self.parts.pop().ok_or(ReadError::NotNeeded)?;
        let cid = read_cid(&part.cid).ok_or(ReadError::NotNeeded)?;
        if cid.codec() == RAW {
            self.check_length(&part, &cid, block.len() as u64)?;
            self.read(part.start, block);
            return Ok(());
        }
        let (node, message) = parse(&cid, &block)?;
        if !matches!(message.kind, Kind::File | Kind::Raw) {
            return Err(ReadError::NotAFile(cid.into()));
        }
        if part.depth == MAX_DEPTH && !node.links.is_empty() {
            return Err(ReadError::TooDeep(cid.into()));
        }
        let sizes = &message.block_sizes;
        if sizes.len() != node.links.len() {
            return Err(ReadError::malformed(&cid, "it does not have one size for each link"));
        }
        let data = message.data.unwrap_or_default();
        let length = sizes.iter().try_fold(data.len() as u64, |sum, size| sum.checked_add(*size));
        let length = length.filter(|length| message.file_size.is_none_or(|size| size == *length));
        let length =
            length.ok_or_else(|| ReadError::malformed(&cid, "its size differs from the sum of its parts"))?;
        self.check_length(&part, &cid, length)?;
        let mut end = part.start.saturating_add(length);
        for (link, size) in node.links.iter().zip(sizes).rev() {
            let start = end - size;
            if *size > 0 && start < self.range.end && end > self.range.start {
                let cid = block.slice_ref(link.cid);
                let length = Some(*size);
                self.parts.push(Part { cid, start, length, depth: part.depth + 1 });
            }
            end = start;
        }
        self.read(part.start, data);
        Ok(())
    }

    /// Checks a subtree's actual `length` against the length declared by its parent.
    fn check_length(&mut self, part: &Part, cid: &LongCid, length: u64) -> Result<(), ReadError> {
        if part.length.is_some_and(|said| said != length) {
            return Err(ReadError::malformed(cid, "its length differs from that in the node above it"));
        }
        self.size.get_or_insert(length);
        Ok(())
    }

    /// Buffers the part of `data` that lies in the requested range. `start` is the file offset of `data`.
    fn read(&mut self, start: u64, data: Bytes) {
        let place = |at: u64| at.saturating_sub(start).min(data.len() as u64) as usize;
        let from = place(self.range.start);
        let until = place(self.range.end);
        self.ready = data.slice(from..until.max(from));
    }
}
