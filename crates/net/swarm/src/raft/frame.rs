//! Frames: the format of requests and answers on a stream.

use crate::stream_io::read_body;
use cluster_core::ports::raft::MAX_RAFT_MESSAGE;
use futures_util::io::{AsyncRead, AsyncReadExt, BufReader};
use std::io;

/// Size of a header, in bytes.
pub(super) const HEADER: usize = 13;

/// What a frame carries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Request = 0,
    Answer = 1,
    /// A refusal: the request was ignored, because its sender is not a member.
    NotMember = 2,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Header {
    /// Size of the body, in bytes.
    pub(super) length: usize,
    /// The request's sequence number, which its answer repeats.
    pub(super) number: u64,
    pub(super) kind: Kind,
}

/// Why no frame could be read.
#[derive(Debug, thiserror::Error)]
pub(super) enum FrameError {
    #[error("the peer announced a message of {0} bytes, but the limit is {MAX_RAFT_MESSAGE}")]
    TooLong(u32),
    /// The kind is unknown or not expected here, or a refusal has a body.
    #[error("the peer sent a frame of an unknown or unexpected kind")]
    UnknownKind,
    /// The stream broke, or ended in the middle of a frame.
    #[error("the stream broke: {0}")]
    Broken(#[from] io::Error),
}

impl Header {
    /// Decodes a header.
    ///
    /// # Errors
    /// [`FrameError::TooLong`], [`FrameError::UnknownKind`].
    pub(super) fn decode(bytes: [u8; HEADER]) -> Result<Self, FrameError> {
        let [l0, l1, l2, l3, number @ .., kind] = bytes;
        let announced = u32::from_be_bytes([l0, l1, l2, l3]);
        let length = usize::try_from(announced).ok().filter(|length| *length <= MAX_RAFT_MESSAGE);
        let length = length.ok_or(FrameError::TooLong(announced))?;
        let kind = match kind {
            0 => Kind::Request,
            1 => Kind::Answer,
            2 if length == 0 => Kind::NotMember,
            _ => return Err(FrameError::UnknownKind),
        };
        Ok(Self { length, number: u64::from_be_bytes(number), kind })
    }
}

/// Appends a frame. The body may have at most [`MAX_RAFT_MESSAGE`] bytes.
pub(super) fn write_frame(to: &mut Vec<u8>, number: u64, kind: Kind, body: &[u8]) {
    debug_assert!(body.len() <= MAX_RAFT_MESSAGE);
    to.reserve(HEADER + body.len());
    to.extend_from_slice(&(body.len() as u32).to_be_bytes());
    to.extend_from_slice(&number.to_be_bytes());
    to.push(kind as u8);
    to.extend_from_slice(body);
}

/// Reads frames one by one: first a header, then its body.
#[derive(Debug)]
pub(super) struct FrameReader<S> {
    stream: BufReader<S>,
}

impl<S: AsyncRead + Unpin> FrameReader<S> {
    /// Wraps a stream that is at the beginning of a frame.
    pub(super) fn new(stream: S) -> Self {
        Self { stream: BufReader::new(stream) }
    }

    /// Waits for the next header, however long it takes; `None` at the end of the stream. The body of the previous
    /// frame must have been read or skipped.
    ///
    /// # Errors
    /// See [`FrameError`]. The stream cannot be used afterwards.
    pub(super) async fn header(&mut self) -> Result<Option<Header>, FrameError> {
        let mut bytes = [0; HEADER];
        if self.stream.read(&mut bytes[..1]).await? == 0 {
            return Ok(None);
        }
        self.stream.read_exact(&mut bytes[1..]).await?;
        Header::decode(bytes).map(Some)
    }

    /// Reads a body of `length` bytes.
    ///
    /// # Errors
    /// As [`FrameReader::header`].
    pub(super) async fn body(&mut self, length: usize) -> Result<Vec<u8>, FrameError> {
        Ok(read_body(&mut self.stream, length).await?)
    }

    /// Reads and discards a body of `length` bytes.
    ///
    /// # Errors
    /// As [`FrameReader::header`].
    pub(super) async fn skip(&mut self, mut length: usize) -> Result<(), FrameError> {
        let mut waste = [0; 4096];
        while length > 0 {
            let part = waste.len().min(length);
            self.stream.read_exact(&mut waste[..part]).await?;
            length -= part;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
