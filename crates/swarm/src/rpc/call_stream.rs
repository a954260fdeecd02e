//! The stream of one call: reads msgpack values and writes bytes.

use super::{
    limits::Limits,
    scanner::{ScanError, Scanner},
};
use crate::{
    open_streams::BoxedStream,
    stream_io::{within, write_all},
};
use futures_util::{AsyncReadExt, AsyncWriteExt};
use std::{io, time::Duration};
use tokio::time::timeout;

/// A call fails if a write makes no progress for this long.
const STALL_LIMIT: Duration = Duration::from_secs(60);

/// How long a finished call waits for the other side to close. Resetting the stream earlier would discard what the
/// other side has not read yet.
const LINGER_LIMIT: Duration = Duration::from_secs(10);

/// At most this many bytes are read at once.
const CHUNK: usize = 16 << 10;

/// Why no value could be read.
#[derive(Debug, thiserror::Error)]
pub(super) enum ReadError {
    /// The stream was reset, or the connection was lost.
    #[error("the stream broke: {0}")]
    Broken(#[from] io::Error),
    /// The other side closed the stream in the middle of a value.
    #[error("unexpected EOF in the middle of an RPC message")]
    EndsEarly,
    /// The bytes are not msgpack, or exceed the limits.
    #[error("msgpack decode error: {0}")]
    Bad(#[from] ScanError),
}

/// The stream of a call, with the bytes that were read but not used yet.
pub(super) struct CallStream {
    stream: BoxedStream,
    scanner: Scanner,
    /// The read buffer. It never exceeds the size of one msgpack value plus [`CHUNK`] bytes.
    buffer: Vec<u8>,
    /// Position of the next value in the buffer.
    start: usize,
    chunk: Box<[u8]>,
    /// Whether our side of the stream was closed.
    closed: bool,
}

impl CallStream {
    pub(super) fn new(stream: BoxedStream) -> Self {
        Self {
            stream,
            scanner: Scanner::default(),
            buffer: Vec::new(),
            start: 0,
            chunk: vec![0; CHUNK].into_boxed_slice(),
            closed: false,
        }
    }

    /// Reads one value; `None` if the other side has closed the stream after the last one.
    ///
    /// # Errors
    /// When no complete value within the limits arrives.
    ///
    /// # Cancel safety
    /// Dropping the future loses nothing.
    pub(super) async fn read_value(&mut self, limits: Limits) -> Result<Option<&[u8]>, ReadError> {
        let length = loop {
            if let Some(length) = self.scanner.advance(&self.buffer[self.start..], limits)? {
                break length;
            }
            self.buffer.drain(..self.start);
            self.start = 0;
            match self.stream.read(&mut self.chunk).await? {
                0 if self.buffer.is_empty() => return Ok(None),
                0 => return Err(ReadError::EndsEarly),
                n => self.buffer.extend_from_slice(&self.chunk[..n]),
            }
        };
        let value = self.start..self.start + length;
        self.start = value.end;
        Ok(Some(&self.buffer[value]))
    }

    /// Writes and flushes all bytes.
    ///
    /// # Errors
    /// When the stream breaks, or the other side reads nothing for [`STALL_LIMIT`].
    pub(super) async fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        write_all(&mut self.stream, bytes, STALL_LIMIT).await
    }

    /// Closes the write half of the stream. Repeated calls do nothing, because Go peers treat a second FIN as a
    /// connection error.
    ///
    /// # Errors
    /// As [`CallStream::send`].
    pub(super) async fn close(&mut self) -> io::Result<()> {
        if std::mem::replace(&mut self.closed, true) {
            return Ok(());
        }
        within(STALL_LIMIT, self.stream.close()).await
    }

    /// Waits until the other side closes the stream. Discards everything it sends before that.
    ///
    /// # Errors
    /// When the other side resets the stream, or the connection is lost.
    pub(super) async fn input_end(&mut self) -> io::Result<()> {
        while self.stream.read(&mut self.chunk).await? > 0 {}
        Ok(())
    }

    /// Ends a call that was answered: closes our side, then waits a while for the other side to close.
    pub(super) async fn finish(mut self) {
        if self.close().await.is_ok() {
            // The call is complete. An error or timeout here no longer matters.
            let _ = timeout(LINGER_LIMIT, self.input_end()).await;
        }
    }
}
