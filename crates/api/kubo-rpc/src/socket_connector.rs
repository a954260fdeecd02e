//! Connects to an IPFS daemon through a Unix socket.

use cluster_core::ports::BoxFuture;
use http::Uri;
use hyper_util::rt::TokioIo;
use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
    task::{Context, Poll},
};
use tokio::net::UnixStream;
use tower::Service;

/// Connects to one socket, and ignores the host of the URL.
#[derive(Debug, Clone)]
pub(crate) struct SocketConnector(Arc<Path>);

impl SocketConnector {
    pub(crate) fn new(path: PathBuf) -> Self {
        Self(path.into())
    }
}

impl Service<Uri> for SocketConnector {
    type Response = TokioIo<UnixStream>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Self::Response>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let path = self.0.clone();
        // No timeout is needed: connecting to a Unix socket fails immediately if nothing is listening.
        Box::pin(async move { UnixStream::connect(path).await.map(TokioIo::new) })
    }
}
