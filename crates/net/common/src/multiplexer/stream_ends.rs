//! Tells a stream that was closed from one that broke off (internals/wire-protocol.md#ends-of-calls).
//!
//! A streaming call has succeeded if its stream is closed without an error message. The yamux crate blurs that in both
//! directions: it reports a reset or a lost connection as an ordinary end, and it closes a dropped stream if the other
//! side has closed its half. So a peer that died while it stored blocks would seem to have stored them. This module
//! watches the frames to put both right: reading a stream fails unless the other side ends it with a close, and
//! dropping a stream before it is closed resets it. Without that, the test
//! `a_peer_that_ends_before_it_has_stored_the_blocks_is_no_copy` fails.
//!
//! The rule holds for libp2p's protocols too. Its Kademlia drops a stream once the caller has closed its half, so a reset
//! follows the answer. That does no harm: Go's Kademlia closes only after it has read the answer, and Rust's still reads
//! what came before a reset.

use super::frames::{Frames, Header};
use futures_util::{
    io::{AsyncRead, AsyncWrite},
    task::AtomicWaker,
};
use parking_lot::Mutex;
use std::{
    collections::{HashMap, HashSet},
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, ready},
};

/// Records which streams of one connection were closed. Clones share the record.
#[derive(Clone, Default)]
pub(super) struct StreamEnds(Arc<Mutex<Record>>);

#[derive(Default)]
struct Record {
    /// The streams that have not been dropped, by ID.
    inputs: HashMap<u32, Arc<Input>>,
    /// The stream that the other side closed last. The frame that opens a stream may also close it, and that happens
    /// before the stream is in `inputs`.
    closed_last: Option<u32>,
    /// The streams that were dropped without a close, until either side has reset them.
    abandoned: HashSet<u32>,
}

/// The half of a stream that this side reads.
struct Input {
    is_closed: AtomicBool,
    reader: AtomicWaker,
}

impl StreamEnds {
    /// Wraps the socket that yamux is to use.
    pub(super) fn watch<S>(&self, inner: S) -> Watched<S> {
        Watched {
            inner,
            ends: self.clone(),
            read: Frames::default(),
            written: Frames::default(),
            reset: None,
        }
    }

    /// Wraps a new stream. Call this before yamux reads another frame.
    pub(super) fn track(&self, inner: yamux::Stream) -> Stream {
        let id = inner.id().val();
        let mut record = self.0.lock();
        let is_closed = AtomicBool::new(record.closed_last == Some(id));
        let input = Arc::new(Input { is_closed, reader: AtomicWaker::new() });
        record.inputs.insert(id, input.clone());
        Stream { inner, ends: self.clone(), input, is_output_closed: false }
    }

    /// Wakes the readers of all streams. Yamux does that when the connection fails, but not when this side closes it.
    pub(super) fn wake_readers(&self) {
        self.0.lock().inputs.values().for_each(|input| input.reader.wake());
    }

    fn on_read(&self, header: Header) {
        self.forget_if_reset(header);
        let Some(id) = header.closed_stream() else { return };
        let mut record = self.0.lock();
        record.closed_last = Some(id);
        if let Some(input) = record.inputs.get(&id) {
            input.is_closed.store(true, Ordering::Release);
        }
    }

    /// Returns a reset to write instead of `header`, if `header` would close an abandoned stream.
    fn reset_instead_of(&self, header: Header) -> Option<Header> {
        let id = header.closed_stream()?;
        self.0.lock().abandoned.contains(&id).then(|| header.into_reset())
    }

    fn forget_if_reset(&self, header: Header) {
        if let Some(id) = header.reset_stream() {
            self.0.lock().abandoned.remove(&id);
        }
    }
}

/// A stream of yamux whose end tells a close from a reset.
pub struct Stream {
    inner: yamux::Stream,
    ends: StreamEnds,
    input: Arc<Input>,
    is_output_closed: bool,
}

impl Drop for Stream {
    fn drop(&mut self) {
        let id = self.inner.id().val();
        let mut record = self.ends.0.lock();
        record.inputs.remove(&id);
        if !self.is_output_closed && !self.inner.is_closed() {
            record.abandoned.insert(id);
        }
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        self.input.reader.register(cx.waker());
        let count = ready!(Pin::new(&mut self.inner).poll_read(cx, buffer))?;
        if count == 0 && !buffer.is_empty() && !self.input.is_closed.load(Ordering::Acquire) {
            let cause = "the other peer reset the stream, or the connection to it was lost";
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::ConnectionReset, cause)));
        }
        Poll::Ready(Ok(count))
    }
}

impl AsyncWrite for Stream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.inner).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.inner).poll_close(cx))?;
        self.is_output_closed = true;
        Poll::Ready(Ok(()))
    }
}

/// The socket below yamux.
pub(super) struct Watched<S> {
    inner: S,
    ends: StreamEnds,
    read: Frames,
    written: Frames,
    /// What is written instead of the current frame, which has no body.
    reset: Option<Header>,
}

impl<S: AsyncRead + Unpin> AsyncRead for Watched<S> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        let count = ready!(Pin::new(&mut this.inner).poll_read(cx, buffer))?;
        this.read.advance(&buffer[..count], |header| this.ends.on_read(header));
        Poll::Ready(Ok(count))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Watched<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        if this.written.passed() == 0 {
            this.reset = bytes.first_chunk().and_then(|header| this.ends.reset_instead_of(Header(*header)));
        }
        let bytes =
            this.reset.as_ref().and_then(|reset| reset.0.get(this.written.passed()..)).unwrap_or(bytes);
        let count = ready!(Pin::new(&mut this.inner).poll_write(cx, bytes))?;
        this.written.advance(&bytes[..count], |header| this.ends.forget_if_reset(header));
        Poll::Ready(Ok(count))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_close(cx)
    }
}

#[cfg(test)]
impl StreamEnds {
    pub(super) fn is_empty(&self) -> bool {
        let record = self.0.lock();
        record.inputs.is_empty() && record.abandoned.is_empty()
    }
}
