//! The options of TCP connections that libp2p has no setting for. Only Linux has them.

use futures_util::io::{AsyncRead, AsyncWrite};
use libp2p::tcp::tokio::TcpStream;
use std::{
    io,
    pin::Pin,
    task::{Context, Poll},
};

/// A TCP connection with a short send queue, which does not linger once it is dropped.
#[derive(Debug)]
pub struct TunedSocket(TcpStream);

impl TunedSocket {
    pub(crate) fn new(stream: TcpStream) -> Self {
        // Unsent bytes stay in the multiplexer, where streams take turns. In the kernel, a ping would wait behind megabytes.
        #[cfg(target_os = "linux")]
        let _ = socket2::SockRef::from(&stream.0).set_tcp_notsent_lowat(128 << 10);
        Self(stream)
    }
}

#[cfg(target_os = "linux")]
impl Drop for TunedSocket {
    /// On a dead path, the kernel would retransmit for minutes. Hole punching needs the same pair of ports again.
    fn drop(&mut self) {
        _ = socket2::SockRef::from(&self.0.0).set_tcp_user_timeout(Some(std::time::Duration::from_secs(5)));
    }
}

impl AsyncRead for TunedSocket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_read(context, buffer)
    }
}

impl AsyncWrite for TunedSocket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(context)
    }

    fn poll_close(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_close(context)
    }
}
