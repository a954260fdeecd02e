//! Trailers for clients that did not say `TE: trailers` (reference/rest-api.md#answers-and-errors).
//!
//! Go IPFS Cluster always sends trailers, and its client relies on them without sending `TE: trailers`. hyper drops
//! trailers in that case, so this module splices them into hyper's output, before the blank line that ends a chunked
//! body.

use bytes::{Buf, Bytes};
use std::{
    io::{self, IoSlice},
    pin::Pin,
    sync::{Mutex, PoisonError},
    task::{Context, Poll, ready},
};
use tokio::io::AsyncWrite;

/// The bytes with which hyper ends a chunked body that has no trailers.
const LAST_CHUNK: &[u8] = b"0\r\n\r\n";

/// Length of the empty line that follows the trailers.
const EMPTY_LINE: usize = 2;

/// Returns the parts of a vectored write, without the one that ends a chunked body.
pub(crate) fn before_last_chunk<'a, 'b>(slices: &'a [IoSlice<'b>]) -> &'a [IoSlice<'b>] {
    match slices.split_last() {
        Some((last, before)) if **last == *LAST_CHUNK => before,
        _ => slices,
    }
}

/// Trailers that still have to be inserted into the current response of a connection.
#[derive(Debug, Default)]
pub(crate) struct ForcedTrailers(Mutex<Option<Bytes>>);

impl ForcedTrailers {
    /// Discards any trailers left over from a previous response.
    pub(crate) fn clear(&self) {
        self.set(None);
    }

    /// Stores trailers to send at the end of the response body. `lines` must be CRLF-terminated header lines.
    pub(crate) fn put(&self, lines: Bytes) {
        self.set(Some(lines));
    }

    fn set(&self, lines: Option<Bytes>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = lines;
    }

    /// Returns the pending trailers if `bytes` ends with `LAST_CHUNK`. `bytes` must be hyper's entire write buffer.
    ///
    /// Body data cannot cause a false match: only NDJSON responses have trailers, and a JSON line never looks like the
    /// last chunk.
    pub(crate) fn insertion(&self, bytes: &[u8]) -> Option<Insertion> {
        let mut waiting = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if waiting.is_none() || !bytes.ends_with(LAST_CHUNK) {
            return None;
        }
        waiting.take().map(|lines| Insertion { ahead: bytes.len() - EMPTY_LINE, lines })
    }
}

/// The progress of splicing trailers into hyper's output.
#[derive(Debug)]
pub(crate) struct Insertion {
    /// Number of bytes of hyper's output left to write before the trailers.
    ahead: usize,
    /// The part of the trailers that is not written yet.
    lines: Bytes,
}

impl Insertion {
    /// Returns whether all trailers are written.
    pub(crate) fn is_done(&self) -> bool {
        self.lines.is_empty()
    }

    /// Writes `bytes` with the trailers spliced in. The returned count excludes the trailers, since hyper is unaware of
    /// them.
    pub(crate) fn poll_write<W: AsyncWrite + Unpin>(
        &mut self,
        out: &mut W,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        loop {
            let Some((before, after)) = bytes.split_at_checked(self.ahead) else {
                let written = ready!(Pin::new(&mut *out).poll_write(cx, bytes))?;
                self.ahead -= written;
                return Poll::Ready(Ok(written));
            };
            let slices = [IoSlice::new(before), IoSlice::new(&self.lines), IoSlice::new(after)];
            let written = ready!(Pin::new(&mut *out).poll_write_vectored(cx, &slices))?;
            let of_before = written.min(before.len());
            let of_lines = (written - of_before).min(self.lines.len());
            self.ahead -= of_before;
            self.lines.advance(of_lines);
            // If only trailers were written, go on: returning 0 would tell hyper that the stream is closed.
            if written == 0 || written > of_lines {
                return Poll::Ready(Ok(written - of_lines));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::task::Waker;

    /// A writer that accepts at most `self.0` bytes per write.
    struct Narrow(usize, Vec<u8>);

    impl AsyncWrite for Narrow {
        fn poll_write(
            mut self: Pin<&mut Self>,
            _: &mut Context<'_>,
            bytes: &[u8],
        ) -> Poll<io::Result<usize>> {
            let taken = bytes.len().min(self.0);
            self.1.extend_from_slice(&bytes[..taken]);
            Poll::Ready(Ok(taken))
        }

        fn poll_write_vectored(
            self: Pin<&mut Self>,
            cx: &mut Context<'_>,
            slices: &[IoSlice<'_>],
        ) -> Poll<io::Result<usize>> {
            let bytes: Vec<u8> = slices.iter().flat_map(|slice| slice.iter().copied()).collect();
            self.poll_write(cx, &bytes)
        }

        fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }

        fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }
    }

    #[test]
    fn trailers_are_inserted_correctly_however_few_bytes_a_write_takes() {
        let bytes = b"3\r\n{}\n\r\n0\r\n\r\n";
        for width in 1..40 {
            let trailers = ForcedTrailers::default();
            assert!(trailers.insertion(bytes).is_none());
            trailers.put(Bytes::from_static(b"X-A: b\r\n"));
            assert!(trailers.insertion(&bytes[..8]).is_none(), "the body has not ended");
            let mut insertion = trailers.insertion(bytes).unwrap();
            assert!(trailers.insertion(bytes).is_none());
            let (mut out, mut at) = (Narrow(width, Vec::new()), 0);
            let mut cx = Context::from_waker(Waker::noop());
            while !insertion.is_done() {
                match insertion.poll_write(&mut out, &mut cx, &bytes[at..]) {
                    Poll::Ready(Ok(written)) if written > 0 => at += written,
                    other => panic!("{width}: {other:?}"),
                }
            }
            out.1.extend_from_slice(&bytes[at..]);
            assert_eq!(
                String::from_utf8(out.1).unwrap(),
                "3\r\n{}\n\r\n0\r\nX-A: b\r\n\r\n",
                "{width} bytes a call"
            );
        }
    }
}
