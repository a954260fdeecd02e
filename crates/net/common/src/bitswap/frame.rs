//! Reads length-prefixed messages off a stream.

use super::message::MAX_MESSAGE;
use crate::stream_io::read_body;
use futures_util::io::{AsyncRead, AsyncReadExt, BufReader};
use std::{future::Future, time::Duration};
use tokio::time::timeout;

/// How long a message may take from its first byte to its last.
pub(super) const FRAME_DEADLINE: Duration = Duration::from_secs(30);

/// Why no message could be read.
#[derive(Debug, thiserror::Error)]
pub enum FrameError {
    /// The length is not a valid varint, or above the limit.
    #[error("the length of a message is invalid or above the limit")]
    TooLong,
    /// The message was not complete in time.
    #[error("a message took longer than {} s to arrive", FRAME_DEADLINE.as_secs())]
    Slow,
    /// The stream broke, or ended in the middle of a message.
    #[error("the stream broke: {0}")]
    Broken(#[from] std::io::Error),
}

/// Reads messages from a stream, one by one.
#[derive(Debug)]
pub struct FrameReader<S> {
    stream: BufReader<S>,
    max_length: usize,
}

impl<S: AsyncRead + Unpin> FrameReader<S> {
    /// Wraps a stream that is at the beginning of a message.
    pub fn new(stream: S) -> Self {
        Self::limited(stream, MAX_MESSAGE)
    }

    /// Does the same for a protocol whose messages are shorter than those of Bitswap.
    pub fn limited(stream: S, max_length: usize) -> Self {
        Self { stream: BufReader::new(stream), max_length }
    }

    /// Returns the stream, for writing.
    pub fn stream(&mut self) -> &mut S {
        self.stream.get_mut()
    }

    /// Returns the stream. Bytes that were read ahead are lost.
    pub(super) fn into_inner(self) -> S {
        self.stream.into_inner()
    }

    /// Reads the next message, waiting indefinitely for it to start; returns `None` at EOF. `admit` is called with the
    /// message's length before the body is read, so that it can reserve memory. Its result is returned with the
    /// message.
    ///
    /// # Errors
    /// See [`FrameError`]. The stream cannot be used afterwards.
    pub async fn next<R, F>(
        &mut self,
        admit: impl FnOnce(usize) -> F,
    ) -> Result<Option<(Vec<u8>, R)>, FrameError>
    where
        F: Future<Output = R>,
    {
        let mut first = [0];
        if self.stream.read(&mut first).await? == 0 {
            return Ok(None);
        }
        let rest = async {
            let length = self.length(first[0]).await?;
            let room = admit(length).await;
            Ok(Some((read_body(&mut self.stream, length).await?, room)))
        };
        timeout(FRAME_DEADLINE, rest).await.unwrap_or(Err(FrameError::Slow))
    }

    /// Reads the rest of the varint length prefix that starts with the byte `first`. Non-minimal encodings are
    /// accepted, because some implementations send them.
    async fn length(&mut self, first: u8) -> Result<usize, FrameError> {
        let mut byte = first;
        let mut length = 0u64;
        let mut shift = 0u32;
        loop {
            length |= u64::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                let length = usize::try_from(length).map_err(|_| FrameError::TooLong)?;
                return if length <= self.max_length { Ok(length) } else { Err(FrameError::TooLong) };
            }
            shift += 7;
            if shift > 56 {
                return Err(FrameError::TooLong);
            }
            let mut next = [0];
            self.stream.read_exact(&mut next).await?;
            byte = next[0];
        }
    }
}

#[cfg(test)]
mod tests;
