//! A stream that records its bytes.

use super::tape::Tape;
use crate::open_streams::BoxedStream;
use futures_util::io::{AsyncRead, AsyncWrite};
use libp2p::StreamProtocol;
use std::{
    io,
    pin::Pin,
    task::{Context, Poll, ready},
};

/// Passes all bytes on and records them.
pub(super) struct TapedStream {
    stream: BoxedStream,
    tape: Tape,
    /// The number of this stream in the recording.
    number: usize,
}

impl TapedStream {
    /// Starts to record a stream.
    pub(super) fn start(
        tape: &Tape,
        protocol: &StreamProtocol,
        by_us: bool,
        stream: BoxedStream,
    ) -> BoxedStream {
        Box::pin(Self { stream, tape: tape.clone(), number: tape.begin(protocol, by_us) })
    }
}

impl AsyncRead for TapedStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        let count = ready!(self.stream.as_mut().poll_read(context, buffer))?;
        self.tape.on_received(self.number, &buffer[..count]);
        Poll::Ready(Ok(count))
    }
}

impl AsyncWrite for TapedStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let count = ready!(self.stream.as_mut().poll_write(context, bytes))?;
        self.tape.on_sent(self.number, &bytes[..count]);
        Poll::Ready(Ok(count))
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream.as_mut().poll_flush(context)
    }

    fn poll_close(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream.as_mut().poll_close(context)
    }
}
