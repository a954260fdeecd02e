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
use std::{io, ops::Range, time::Duration};
use tokio::time::timeout;

/// A call fails if a write makes no progress for this long.
const STALL_LIMIT: Duration = Duration::from_secs(60);

/// How long a finished call waits for the other side to close. Resetting the stream earlier would discard what the
/// other side has not read yet.
const LINGER_LIMIT: Duration = Duration::from_secs(10);

/// The size of the read buffer at first. Most calls and replies fit into it.
const FIRST_BUFFER: usize = 2 << 10;

/// The read buffer doubles whenever a read fills it, up to this size. From then on, it grows by this many bytes, and only
/// for a value that needs them.
const STEP: usize = 64 << 10;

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
    /// The read buffer. It never exceeds the size of one msgpack value plus [`STEP`] bytes.
    buffer: Vec<u8>,
    /// The part of `buffer` that was read but not used yet. It starts with the next value.
    unused: Range<usize>,
    /// Whether our side of the stream was closed.
    closed: bool,
}

impl CallStream {
    pub(super) fn new(stream: BoxedStream) -> Self {
        Self {
            stream,
            scanner: Scanner::default(),
            buffer: vec![0; FIRST_BUFFER],
            unused: 0..0,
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
            if let Some(length) = self.scanner.advance(&self.buffer[self.unused.clone()], limits)? {
                break length;
            }
            self.make_room();
            match self.stream.read(&mut self.buffer[self.unused.end..]).await? {
                0 if self.unused.is_empty() => return Ok(None),
                0 => return Err(ReadError::EndsEarly),
                n => self.unused.end += n,
            }
        };
        let value = &self.buffer[self.unused.start..][..length];
        self.unused.start += length;
        Ok(Some(value))
    }

    /// Moves the unused bytes to the front of the buffer, and makes sure that there is room behind them.
    fn make_room(&mut self) {
        let size = self.buffer.len();
        if self.unused.len() == size || (self.unused.end == size && size < STEP) {
            // Optimised for size, `resize` would write byte by byte.
            self.buffer.extend_from_within(..size.min(STEP));
        }
        if self.unused.start > 0 {
            self.buffer.copy_within(self.unused.clone(), 0);
            self.unused = 0..self.unused.len();
        }
    }

    /// Writes and flushes all bytes.
    ///
    /// # Errors
    /// When the stream breaks, or the other side reads nothing for [`STALL_LIMIT`].
    pub(super) async fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        write_all(&mut self.stream, bytes, STALL_LIMIT).await
    }

    /// Fails if the other side has reset the stream. To a reader, yamux shows a reset as an orderly end.
    pub(super) async fn check_not_reset(&mut self) -> io::Result<()> {
        within(STALL_LIMIT, self.stream.write(&[])).await.map(drop)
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
        self.unused = 0..0;
        while self.stream.read(&mut self.buffer).await? > 0 {}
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
