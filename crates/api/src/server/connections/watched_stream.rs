//! A stream that keeps the [`Activity`] of its connection up to date, and inserts trailers that hyper would drop.

use crate::server::activity::{
    Activity,
    forced_trailers::{Insertion, before_last_chunk},
};
use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};

/// The first bytes that a client of HTTP/2 sends.
const HTTP2_PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// Up to this many bytes, copying the parts of a write into one buffer is cheaper than a vectored write.
const SMALL_WRITE: usize = 4096;

#[derive(Debug)]
pub(super) struct WatchedStream<S> {
    inner: S,
    activity: Arc<Activity>,
    insertion: Option<Insertion>,
    /// Bytes that were read to find out the HTTP version. The next read returns them again.
    peeked: Vec<u8>,
}

impl<S> WatchedStream<S> {
    pub(super) fn new(inner: S, activity: Arc<Activity>) -> Self {
        Self { inner, activity, insertion: None, peeked: Vec::new() }
    }

    fn noted(&self, result: Poll<io::Result<usize>>) -> Poll<io::Result<usize>> {
        self.activity.wrote(result.is_pending());
        result
    }
}

impl<S: AsyncRead + Unpin> WatchedStream<S> {
    /// Waits until the first bytes of the client show whether it speaks HTTP/2.
    pub(super) async fn is_http2(&mut self) -> bool {
        while self.peeked.len() < HTTP2_PREFACE.len() && HTTP2_PREFACE.starts_with(&self.peeked) {
            if !matches!(self.inner.read_buf(&mut self.peeked).await, Ok(1..)) {
                break;
            }
        }
        self.peeked.starts_with(HTTP2_PREFACE)
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for WatchedStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if !self.peeked.is_empty() {
            let count = self.peeked.len().min(buffer.remaining());
            buffer.put_slice(self.peeked.drain(..count).as_slice());
            return Poll::Ready(Ok(()));
        }
        let before = buffer.filled().len();
        let result = Pin::new(&mut self.inner).poll_read(cx, buffer);
        if buffer.filled().len() > before {
            self.activity.received();
        }
        result
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for WatchedStream<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let this = &mut *self;
        if this.insertion.is_none() {
            this.insertion = this.activity.trailers().insertion(bytes);
        }
        let result = match &mut this.insertion {
            None => Pin::new(&mut this.inner).poll_write(cx, bytes),
            Some(insertion) => insertion.poll_write(&mut this.inner, cx, bytes),
        };
        this.insertion.take_if(|insertion| insertion.is_done());
        self.noted(result)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let length = slices.iter().map(|slice| slice.len()).sum();
        if length <= SMALL_WRITE {
            let mut joined = Vec::with_capacity(length);
            slices.iter().for_each(|slice| joined.extend_from_slice(slice));
            return self.poll_write(cx, &joined);
        }
        // The last chunk is left for a small write, which inserts the trailers.
        let result = Pin::new(&mut self.inner).poll_write_vectored(cx, before_last_chunk(slices));
        self.noted(result)
    }

    fn is_write_vectored(&self) -> bool {
        self.inner.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        // TLS buffers writes, so a client that has stopped reading may only show up as a pending flush.
        let result = Pin::new(&mut self.inner).poll_flush(cx);
        self.activity.wrote(result.is_pending());
        result
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(cx)
    }
}
