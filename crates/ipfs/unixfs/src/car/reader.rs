//! A streaming reader for CARv1 and CARv2 files. A CARv2 file wraps a CARv1 payload, which holds the blocks.

use super::header::Header;
use crate::{Block, LongCid, cid_format};
use bytes::{Buf as _, Bytes, BytesMut};
use std::convert::Infallible;

/// The longest allowed header, in bytes: enough for about 25,000 roots.
const MAX_HEADER: u64 = 1 << 20;
/// The longest allowed CID of a block, in bytes.
const MAX_CID: u64 = 160;
/// Length of the CARv2 header, which follows the pragma and gives the offset and size of the CARv1 payload.
const OUTER_HEADER: usize = 40;
/// Length of the CARv2 pragma, the fixed prefix that identifies the version.
const PRAGMA: u64 = 11;

/// Why a CAR file cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum CarError {
    /// The file does not start with a valid header.
    #[error("invalid CAR header")]
    Header(#[source] serde_ipld_dagcbor::DecodeError<Infallible>),
    /// The CAR version is neither 1 nor 2, or the payload of a CARv2 file is not CARv1.
    #[error("invalid CAR version: {0}")]
    Version(u64),
    /// A length or position in the file is invalid.
    #[error("the CAR file is damaged: found an invalid length field after reading {0} blocks")]
    Length(u64),
    /// A header or block is longer than allowed.
    #[error("the CAR file has a header or block of {length} bytes, but the limit is {limit}")]
    TooLong {
        /// The length declared in the CAR file.
        length: u64,
        /// The longest allowed length.
        limit: u64,
    },
    /// A block has no valid CID.
    #[error("the CAR file is damaged: found an invalid CID after reading {0} blocks")]
    Cid(u64),
    /// The data of a block does not match its CID.
    #[error("mismatch in content integrity: the data of the block {0} does not match its CID")]
    Content(Box<LongCid>),
    /// The CID of a block uses a hash function that is not allowed.
    #[error(
        "the block {0} has a CID whose hash function is not allowed, or whose digest has more than 64 bytes"
    )]
    HashFunction(Box<LongCid>),
    /// The file ends too early, for instance in the middle of a block.
    #[error("the CAR file is cut off after {0} blocks")]
    CutOff(u64),
}

/// A streaming CARv1 and CARv2 reader that verifies each block against its CID. Memory use is bounded by the size of
/// the largest block.
///
/// ```
/// use cluster_unixfs::car::CarReader;
/// # let (mut store, pieces) = (Vec::new(), [cluster_unixfs::car::car_header(&[]).unwrap()]);
/// let mut car = CarReader::new(2 << 20);
/// for piece in pieces {
///     car.push(&piece);
///     while let Some(block) = car.next_block()? {
///         store.push(block);
///     }
/// }
/// car.finish()?;
/// # Ok::<(), cluster_unixfs::car::CarError>(())
/// ```
#[derive(Debug)]
pub struct CarReader {
    max_block: u64,
    /// Input that was pushed but not parsed yet.
    waiting: BytesMut,
    place: Place,
    roots: Option<Vec<LongCid>>,
    /// For CARv2, the number of bytes remaining in the CARv1 payload.
    left: Option<u64>,
    blocks: u64,
    verifies: bool,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Place {
    Start,
    /// At the CARv2 header, which gives the offset of the CARv1 payload.
    OuterHeader,
    /// In the padding between the CARv2 header and the payload, with this many bytes left to skip.
    Gap(u64),
    InnerHeader,
    Blocks,
}

impl CarReader {
    /// Creates a reader that accepts blocks of up to `max_block` bytes.
    pub fn new(max_block: usize) -> Self {
        let max_block = max_block as u64;
        let waiting = BytesMut::new();
        let place = Place::Start;
        Self { max_block, waiting, place, roots: None, left: None, blocks: 0, verifies: true }
    }

    /// Makes the reader hash no block, for a caller that has the blocks verified later.
    #[must_use]
    pub fn unverified(self) -> Self {
        Self { verifies: false, ..self }
    }

    /// Feeds the next bytes of the CAR file to the reader.
    pub fn push(&mut self, bytes: &[u8]) {
        // Discard input after the end of a CARv2 payload: it can only be the index, which we do not use.
        if self.left != Some(0) {
            self.waiting.extend_from_slice(bytes);
        }
    }

    /// Returns the root CIDs, or `None` if the CAR header has not been parsed yet.
    pub fn roots(&self) -> Option<&[LongCid]> {
        self.roots.as_deref()
    }

    /// Returns the next complete block. Skips blocks with identity CIDs, which do not need to be stored.
    ///
    /// # Errors
    /// If the file is invalid; then nothing more can be read.
    pub fn next_block(&mut self) -> Result<Option<Block>, CarError> {
        loop {
            match self.next_block_or_inlined()? {
                Some(block) if cid_format::inlined(&block.cid).is_some() => {}
                other => return Ok(other),
            }
        }
    }

    /// Returns the next complete block, also if it has an identity CID.
    ///
    /// # Errors
    /// As [`CarReader::next_block`].
    pub fn next_block_or_inlined(&mut self) -> Result<Option<Block>, CarError> {
        while self.place != Place::Blocks {
            if !self.read_front()? {
                return Ok(None);
            }
        }
        let Some(mut part) = self.next_part(self.max_block + MAX_CID)? else { return Ok(None) };
        let mut bytes = &part[..];
        let cid = LongCid::read_bytes(&mut bytes).map_err(|_| CarError::Cid(self.blocks))?;
        part.advance(part.len() - bytes.len());
        if part.len() as u64 > self.max_block {
            return Err(CarError::TooLong { length: part.len() as u64, limit: self.max_block });
        }
        match if self.verifies { cid_format::matches(&cid, &part) } else { Some(true) } {
            None => return Err(CarError::HashFunction(cid.into())),
            Some(false) => return Err(CarError::Content(cid.into())),
            Some(true) => self.blocks += 1,
        }
        Ok(Some(Block { cid, data: part }))
    }

    /// Checks that the file is complete. Call this at the end of the input.
    ///
    /// # Errors
    /// If the file was cut off.
    pub fn finish(self) -> Result<(), CarError> {
        let is_whole =
            self.place == Place::Blocks && self.waiting.is_empty() && self.left.is_none_or(|left| left == 0);
        if is_whole { Ok(()) } else { Err(CarError::CutOff(self.blocks)) }
    }

    /// Consumes one header, or padding, ahead of the first block. Returns `false` if more input is needed.
    fn read_front(&mut self) -> Result<bool, CarError> {
        self.place = match self.place {
            Place::Start | Place::InnerHeader => {
                let Some(part) = self.next_part(MAX_HEADER)? else { return Ok(false) };
                let header: Header = serde_ipld_dagcbor::from_slice(&part).map_err(CarError::Header)?;
                match header.version {
                    1 => {
                        self.roots = Some(header.roots);
                        Place::Blocks
                    }
                    2 if self.place == Place::Start => Place::OuterHeader,
                    other => return Err(CarError::Version(other)),
                }
            }
            Place::OuterHeader => {
                if self.waiting.len() < OUTER_HEADER {
                    return Ok(false);
                }
                // Skip the CARv2 header's 16-byte characteristics field. It only describes the index, which we do not
                // use.
                self.waiting.advance(16);
                let start = self.waiting.get_u64_le();
                let length = self.waiting.get_u64_le();
                self.waiting.advance(8);
                self.left = Some(length);
                let gap = start.checked_sub(PRAGMA + OUTER_HEADER as u64);
                Place::Gap(gap.ok_or(CarError::Length(0))?)
            }
            Place::Gap(0) => Place::InnerHeader,
            Place::Gap(length) => {
                let passed = self.waiting.len().min(usize::try_from(length).unwrap_or(usize::MAX));
                self.waiting.advance(passed);
                self.place = Place::Gap(length - passed as u64);
                return Ok(passed > 0);
            }
            Place::Blocks => Place::Blocks,
        };
        Ok(true)
    }

    /// Returns the next length-prefixed section (a header or a block), or `None` if it is not fully buffered yet.
    fn next_part(&mut self, limit: u64) -> Result<Option<Bytes>, CarError> {
        if self.left == Some(0) {
            self.waiting.clear();
            return Ok(None);
        }
        let digits = self.waiting.iter().take(10).position(|byte| *byte < 0x80).map(|last| last + 1);
        let Some(digits) = digits else {
            return if self.waiting.len() < 10 { Ok(None) } else { Err(CarError::Length(self.blocks)) };
        };
        let length = prost::encoding::decode_varint(&mut &self.waiting[..digits]);
        let length = length.ok().filter(|length| *length > 0).ok_or(CarError::Length(self.blocks))?;
        if length > limit {
            return Err(CarError::TooLong { length, limit });
        }
        let whole = digits + length as usize;
        if let Some(left) = self.left
            && left < whole as u64
        {
            return Err(CarError::Length(self.blocks));
        }
        if self.waiting.len() < whole {
            self.waiting.reserve(whole - self.waiting.len());
            return Ok(None);
        }
        self.left = self.left.map(|left| left - whole as u64);
        self.waiting.advance(digits);
        Ok(Some(self.waiting.split_to(length as usize).freeze()))
    }
}

#[cfg(test)]
mod tests;
