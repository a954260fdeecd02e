//! The private network (pnet) layer. It encrypts each raw connection with the cluster secret, so that only peers
//! sharing the secret can communicate (internals/wire-protocol.md#the-cluster-secret).
//!
//! libp2p's `pnet` does the same, but cannot use another cipher than its own, which is slower: see [`cluster_xsalsa20`].

#[cfg(test)]
mod recorded;

use super::header_check::HEADER;
use cluster_core::{ClusterSecret, secret::Fingerprint};
use cluster_xsalsa20::{NONCE_SIZE, XSalsa20};
use futures_util::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use std::{
    io,
    ops::Range,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

/// Maximum number of encrypted bytes buffered for writing to the socket.
const MAX_WAITING: usize = 128 << 10;

/// The most that Noise, the layer above, reads at a time.
const LARGE_READ: usize = 8 << 10;

/// How many bytes are read from the socket at once on a connection that has had a [`LARGE_READ`].
const READ_AHEAD: usize = 64 << 10;

/// A stream that encrypts what is written, and decrypts what is read.
pub(crate) struct PrivateStream<S> {
    socket: S,
    reading: XSalsa20,
    writing: XSalsa20,
    /// The write buffer, already encrypted. Its first `sent` bytes have been written to the socket.
    waiting: Vec<u8>,
    sent: usize,
    /// Room for reading ahead. It has its full size only after the first large read, so quiet connections need none.
    ahead: Vec<u8>,
    /// The part of `ahead` with decrypted bytes that the caller has not read yet.
    unread: Range<usize>,
    /// Keeps the secret of this connection [known](super::secrets::Secrets::register).
    pub(crate) registration: Option<Arc<Fingerprint>>,
}

impl<S: AsyncRead + AsyncWrite + Unpin> PrivateStream<S> {
    /// Exchanges nonces with the other side, and returns the stream with its secret. Of several `secrets`, that is the one which
    /// decrypts the other side's first bytes, so only the side that speaks second may give several. If none does, this succeeds
    /// with the first.
    ///
    /// # Errors
    /// When the connection breaks.
    pub(crate) async fn open(mut socket: S, secrets: &[ClusterSecret]) -> io::Result<(Self, &ClusterSecret)> {
        let own: [u8; NONCE_SIZE] = rand::random();
        let mut other = [0; NONCE_SIZE];
        let mut first = vec![0; if secrets.len() > 1 { HEADER.len() } else { 0 }];
        socket.write_all(&own).await?;
        socket.flush().await?;
        socket.read_exact(&mut other).await?;
        socket.read_exact(&mut first).await?;
        let decrypt = |secret: &ClusterSecret| {
            let mut reading = XSalsa20::new(secret.expose(), &other);
            let mut plain = first.clone();
            reading.apply(&mut plain);
            (reading, plain)
        };
        let fitting = secrets.iter().find(|secret| decrypt(secret).1 == HEADER);
        let secret = fitting.or(secrets.first()).ok_or(io::ErrorKind::InvalidInput)?;
        let (reading, ahead) = decrypt(secret);
        let writing = XSalsa20::new(secret.expose(), &own);
        let unread = 0..ahead.len();
        Ok((
            Self {
                socket,
                reading,
                writing,
                waiting: Vec::new(),
                sent: 0,
                ahead,
                unread,
                registration: None,
            },
            secret,
        ))
    }

    /// Writes all waiting bytes to the socket.
    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.sent < self.waiting.len() {
            match ready!(Pin::new(&mut self.socket).poll_write(cx, &self.waiting[self.sent..]))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => self.sent += written,
            }
        }
        self.waiting.clear();
        self.sent = 0;
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for PrivateStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        let Self { socket, reading, ahead, unread, .. } = &mut *self;
        let mut read_into = |buffer: &mut [u8]| -> Poll<io::Result<usize>> {
            let read = ready!(Pin::new(&mut *socket).poll_read(cx, buffer))?;
            reading.apply(&mut buffer[..read]);
            Poll::Ready(Ok(read))
        };
        if unread.start == unread.end && ahead.len() < READ_AHEAD {
            let read = ready!(read_into(buffer))?;
            if read >= LARGE_READ {
                ahead.resize(READ_AHEAD, 0);
            }
            return Poll::Ready(Ok(read));
        }
        if unread.start == unread.end {
            *unread = 0..ready!(read_into(ahead))?;
        }
        let count = unread.len().min(buffer.len());
        buffer[..count].copy_from_slice(&ahead[unread.start..][..count]);
        unread.start += count;
        Poll::Ready(Ok(count))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for PrivateStream<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.poll_send(cx))?;
        let taken = &bytes[..bytes.len().min(MAX_WAITING)];
        let this = &mut *self;
        this.waiting.extend_from_slice(taken);
        this.writing.apply(&mut this.waiting);
        // The bytes are now encrypted and buffered, so report them as written even if the socket returns `Pending`.
        if let Poll::Ready(Err(error)) = this.poll_send(cx) {
            return Poll::Ready(Err(error));
        }
        Poll::Ready(Ok(taken.len()))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_send(cx))?;
        Pin::new(&mut self.socket).poll_flush(cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_send(cx))?;
        Pin::new(&mut self.socket).poll_close(cx)
    }
}
