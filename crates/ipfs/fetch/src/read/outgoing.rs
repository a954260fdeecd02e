//! Hands a block to a connection, so that a slow client holds little memory.

use super::{buffers::Buffered, outcome::ReadFailure, session::ReadSession};
use bytes::Bytes;
use cluster_unixfs::LongCid;
use std::ops::Range;

/// A part of a block on its way to a client. While the budget lasts, it comes in one piece. Otherwise it comes in small
/// copies, between which the block may be evicted and read again.
pub struct Outgoing {
    /// The CID of the block.
    pub cid: LongCid,
    block: Buffered,
    rest: Range<usize>,
}

impl Outgoing {
    /// The size of a small copy.
    pub const PIECE: usize = 32 << 10;

    /// Prepares to send the bytes `rest` of `block`.
    pub fn new(session: &ReadSession, cid: LongCid, block: Bytes, rest: Range<usize>) -> Self {
        Self { cid, block: session.reader.buffers.insert(block), rest }
    }

    /// Returns whether all pieces were taken.
    pub fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    /// Returns the next piece.
    ///
    /// # Errors
    /// If the block cannot be read again.
    pub async fn take(&mut self, session: &ReadSession) -> Result<Bytes, ReadFailure> {
        let buffers = &session.reader.buffers;
        let block = match self.block.get() {
            Some(block) => block,
            None => {
                session.get(self.cid).await.inspect(|block| self.block = buffers.insert(block.clone()))?
            }
        };
        let rest = block.get(self.rest.clone()).ok_or(ReadFailure::Missing)?;
        let piece = match buffers.charge(&block) {
            Some(block) => block.slice(self.rest.clone()),
            None => Bytes::copy_from_slice(&rest[..rest.len().min(Self::PIECE)]),
        };
        self.rest.start += piece.len();
        Ok(piece)
    }
}
