//! Helpers shared by the fuzz targets: a stream over the fuzz input, and a runtime to read it on.

use futures_util::io::{AsyncRead, AsyncWrite, Cursor};
use parking_lot::Mutex;
use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

/// Runs `work` to completion. It must not wait on anything other than the fuzz input.
pub fn run(work: impl Future<Output = ()>) {
    thread_local! {
        static RUNTIME: Option<tokio::runtime::Runtime> =
            tokio::runtime::Builder::new_current_thread().enable_time().build().ok();
    }
    RUNTIME.with(|runtime| runtime.as_ref().map(|runtime| runtime.block_on(work)));
}

/// A stream that delivers the fuzzer's bytes, then ends, and records what is written to it.
pub struct FuzzedStream {
    input: Cursor<Vec<u8>>,
    pub written: Arc<Mutex<Vec<u8>>>,
}

impl FuzzedStream {
    pub fn new(input: &[u8]) -> Self {
        Self { input: Cursor::new(input.to_vec()), written: Arc::default() }
    }
}

impl AsyncRead for FuzzedStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.input).poll_read(context, buffer)
    }
}

impl AsyncWrite for FuzzedStream {
    fn poll_write(self: Pin<&mut Self>, _: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.written.lock().extend_from_slice(bytes);
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_close(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}
