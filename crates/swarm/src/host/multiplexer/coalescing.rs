//! Flushes less often while yamux sends much data.
//!
//! Yamux cuts large writes into frames of 16 KiB, and flushes after each one. Every flush costs a Noise message and a
//! system call, although one message has room for about four frames.

use futures_util::io::{AsyncRead, AsyncWrite};
use std::{
    io,
    pin::Pin,
    task::{Context, Poll},
};

/// The largest frame that yamux writes, in bytes.
const FULL_FRAME: usize = 16 << 10;

/// A connection that postpones the flush after a full frame by one poll, so that yamux can write the next frame first.
pub(super) struct Coalescing<S> {
    inner: S,
    /// Whether a full frame was written since the last attempt to flush.
    expects_more: bool,
}

impl<S> Coalescing<S> {
    pub(super) fn new(inner: S) -> Self {
        Self { inner, expects_more: false }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Coalescing<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.inner).poll_read(cx, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Coalescing<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.inner).poll_write(cx, bytes);
        // A blocked write must not count: yamux would retry it at each wake-up of `poll_flush`, in a busy loop.
        self.expects_more |= written.is_ready() && bytes.len() >= FULL_FRAME;
        written
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if std::mem::take(&mut self.expects_more) {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_close(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::{AsyncWriteExt, FutureExt, io::BufWriter};

    #[tokio::test]
    async fn only_the_flush_of_a_full_frame_is_postponed() {
        let inner = BufWriter::with_capacity(4 * FULL_FRAME, Vec::new());
        let mut stream = Coalescing::new(inner);
        stream.write_all(&[0]).await.unwrap();
        stream.flush().now_or_never().unwrap().unwrap();
        stream.write_all(&[0; FULL_FRAME]).await.unwrap();
        assert!(stream.flush().now_or_never().is_none());
        assert_eq!(stream.inner.get_ref().len(), 1);
        stream.write_all(&[0; FULL_FRAME]).await.unwrap();
        stream.flush().await.unwrap();
        assert_eq!(stream.inner.get_ref().len(), 1 + 2 * FULL_FRAME);
    }
}
