//! Reads and writes streams. The other side may be slow or hostile.

use futures_util::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use std::{future::Future, io, time::Duration};
use tokio::time::timeout;

/// The read buffer is touched in steps of this many bytes as data arrives, so that a huge length prefix alone takes only
/// address space.
const STEP: usize = 64 * 1024;

/// Reads `length` bytes. The caller must have limited `length`.
///
/// # Errors
/// When the stream breaks, or ends before all bytes have arrived.
pub async fn read_body(stream: &mut (impl AsyncRead + Unpin), length: usize) -> io::Result<Vec<u8>> {
    // A buffer that doubles would pass through several of the allocator's size classes, each of which keeps some MiB.
    let mut body = Vec::with_capacity(length);
    while body.len() < length {
        let start = body.len();
        body.resize(length.min(start + STEP), 0);
        stream.read_exact(&mut body[start..]).await?;
    }
    Ok(body)
}

/// Writes and flushes all bytes.
///
/// # Errors
/// When the stream breaks, or the other side reads nothing for `limit` ([`io::ErrorKind::TimedOut`]).
pub async fn write_all(
    stream: &mut (impl AsyncWrite + Unpin),
    mut bytes: &[u8],
    limit: Duration,
) -> io::Result<()> {
    while !bytes.is_empty() {
        let taken = within(limit, stream.write(bytes)).await?;
        if taken == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
        bytes = &bytes[taken..];
    }
    within(limit, stream.flush()).await
}

/// Limits how long one write, flush or close may take.
pub async fn within<T>(limit: Duration, step: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    timeout(limit, step).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use std::{
        pin::Pin,
        task::{Context, Poll},
    };

    /// A reader that yields the given number of bytes and then stays pending forever.
    struct Stuck(usize);

    impl AsyncRead for Stuck {
        fn poll_read(
            mut self: Pin<&mut Self>,
            _: &mut Context<'_>,
            buffer: &mut [u8],
        ) -> Poll<io::Result<usize>> {
            assert!(buffer.len() <= STEP, "{}", buffer.len());
            if self.0 == 0 {
                return Poll::Pending;
            }
            let count = buffer.len().min(self.0);
            self.0 -= count;
            Poll::Ready(Ok(count))
        }
    }

    #[test]
    fn memory_is_touched_only_as_the_bytes_arrive() {
        let mut stream = Stuck(3 * STEP + 5);
        assert!(read_body(&mut stream, 100 * STEP).now_or_never().is_none());
        assert_eq!(stream.0, 0);
    }
}
