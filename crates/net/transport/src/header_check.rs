//! Detects a different cluster secret. Each side begins with the header of multistream-select, and only the right secret
//! decrypts it.

use futures_util::io::{AsyncRead, AsyncWrite};
use std::{
    error::Error,
    io,
    pin::Pin,
    task::{Context, Poll, ready},
};

pub(crate) const HEADER: &[u8] = b"\x13/multistream/1.0.0\n";

#[derive(Debug, thiserror::Error)]
#[error("the first bytes are not the header of multistream-select")]
struct WrongHeader;

/// Returns whether a [`HeaderCheck`] has caused `error`.
pub(crate) fn has_failed(error: &(dyn Error + 'static)) -> bool {
    let mut chain = std::iter::successors(Some(error), |&error| error.source());
    chain.any(|error| {
        error.downcast_ref().and_then(io::Error::get_ref).is_some_and(|inner| inner.is::<WrongHeader>())
    })
}

/// A stream whose reads fail unless they begin with the header.
pub(crate) struct HeaderCheck<S> {
    stream: S,
    /// The part of the header that has not been read yet.
    expected: &'static [u8],
}

impl<S> HeaderCheck<S> {
    pub(crate) fn new(stream: S) -> Self {
        Self { stream, expected: HEADER }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for HeaderCheck<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        let read = ready!(Pin::new(&mut self.stream).poll_read(cx, buffer))?;
        let Some(rest) = self.expected.strip_prefix(&buffer[..read.min(self.expected.len())]) else {
            // A listener has sent no header yet, and the dialler needs one to see the mismatch.
            _ = self.as_mut().poll_write(cx, HEADER);
            _ = self.poll_flush(cx);
            return Poll::Ready(Err(io::Error::other(WrongHeader)));
        };
        self.expected = rest;
        Poll::Ready(Ok(read))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for HeaderCheck<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_close(cx)
    }
}
