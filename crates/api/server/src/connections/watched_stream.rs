//! A stream that keeps the [`Activity`] of its connection up to date, and inserts trailers that hyper would drop.
//!
//! Go IPFS Cluster always sends trailers (reference/rest-api.md#answers-and-errors), and its client relies on them
//! without sending `TE: trailers`. hyper drops trailers in that case, so such a client would take a failed listing or
//! upload for a complete one: see the test `failed_uploads_have_their_status`.

use crate::activity::Activity;
use bytes::{Buf, Bytes};
use std::{
    io::{self, IoSlice},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};

/// The first bytes that a client of HTTP/2 sends.
const HTTP2_PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// The bytes with which hyper ends a chunked body that has no trailers.
const LAST_CHUNK: &[u8] = b"0\r\n\r\n";

/// Up to this many bytes, copying the parts of a write into one buffer is cheaper than a vectored write.
const SMALL_WRITE: usize = 4096;

pub(super) struct WatchedStream<S> {
    inner: S,
    activity: Arc<Activity>,
    /// The end of a response with its trailers, which hyper counts as written. The next write or flush sends it.
    unsent: Bytes,
    /// Bytes that were read to find out the protocol. The next read returns them again.
    peeked: Vec<u8>,
}

impl<S> WatchedStream<S> {
    pub(super) fn new(inner: S, activity: Arc<Activity>) -> Self {
        Self { inner, activity, unsent: Bytes::new(), peeked: Vec::new() }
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

    /// Waits for the head of the first request, and returns whether that asks for a WebSocket.
    pub(super) async fn asks_for_web_socket(&mut self, max_head: usize) -> bool {
        loop {
            let mut headers = [httparse::EMPTY_HEADER; 32];
            let mut request = httparse::Request::new(&mut headers);
            match request.parse(&self.peeked) {
                Ok(httparse::Status::Complete(_)) => {
                    let mut upgrades =
                        request.headers.iter().filter(|one| one.name.eq_ignore_ascii_case("upgrade"));
                    return upgrades.any(|one| one.value.eq_ignore_ascii_case(b"websocket"));
                }
                Ok(httparse::Status::Partial) if self.peeked.len() < max_head => self.peeked.reserve(1024),
                _ => return false,
            }
            if !matches!(self.inner.read_buf(&mut self.peeked).await, Ok(1..)) {
                return false;
            }
        }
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

impl<S: AsyncWrite + Unpin> WatchedStream<S> {
    fn noted<T>(&self, result: Poll<T>) -> Poll<T> {
        self.activity.wrote(result.is_pending());
        result
    }

    fn poll_unsent(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.unsent.is_empty() {
            let result = Pin::new(&mut self.inner).poll_write(cx, &self.unsent);
            match ready!(self.noted(result))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => self.unsent.advance(written),
            }
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for WatchedStream<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.poll_unsent(cx))?;
        // Content cannot be mistaken for the last chunk: only NDJSON responses have trailers.
        let trailers = self.activity.trailers.lock().take_if(|_| bytes.ends_with(LAST_CHUNK));
        if let Some(trailers) = trailers {
            let (before, empty_line) = bytes.split_at(bytes.len() - b"\r\n".len());
            self.unsent = [before, &trailers, empty_line].concat().into();
            return Poll::Ready(Ok(bytes.len()));
        }
        let result = Pin::new(&mut self.inner).poll_write(cx, bytes);
        self.noted(result)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let length = slices.iter().map(|slice| slice.len()).sum();
        if length <= SMALL_WRITE {
            let mut joined = Vec::with_capacity(length);
            slices.iter().for_each(|slice| joined.extend_from_slice(slice));
            return self.poll_write(cx, &joined);
        }
        ready!(self.poll_unsent(cx))?;
        let slices = match slices {
            // The last chunk is left for a small write, which inserts the trailers.
            [before @ .., last] if **last == *LAST_CHUNK => before,
            all => all,
        };
        let result = Pin::new(&mut self.inner).poll_write_vectored(cx, slices);
        self.noted(result)
    }

    fn is_write_vectored(&self) -> bool {
        self.inner.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_unsent(cx))?;
        // TLS buffers writes, so a client that has stopped reading may only show up as a pending flush.
        let result = Pin::new(&mut self.inner).poll_flush(cx);
        self.noted(result)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_unsent(cx))?;
        Pin::new(&mut self.inner).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::AsyncWriteExt;
    use tokio::time::Instant;

    #[tokio::test]
    async fn trailers_are_inserted_once_however_few_bytes_a_write_takes() {
        for width in 1..40 {
            let (mut client, served) = tokio::io::duplex(width);
            let activity = Arc::new(Activity::new(Instant::now()));
            *activity.trailers.lock() = Some(Bytes::from_static(b"X-A: b\r\n"));
            let writing = async {
                let mut stream = WatchedStream::new(served, activity);
                for bytes in ["3\r\n{}\n\r\n", "2\r\n1\n\r\n0\r\n\r\n", "0\r\n\r\n"] {
                    stream.write_all(bytes.as_bytes()).await.unwrap();
                }
                stream.shutdown().await.unwrap();
            };
            let mut text = String::new();
            tokio::join!(writing, client.read_to_string(&mut text)).1.unwrap();
            assert_eq!(text, "3\r\n{}\n\r\n2\r\n1\n\r\n0\r\nX-A: b\r\n\r\n0\r\n\r\n", "{width} bytes a call");
        }
    }
}
