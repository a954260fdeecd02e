//! Who gets the calls that the cluster does not answer.

use super::{
    embedded,
    ipfs_daemon::{ForwardError, IpfsDaemon},
    with_own_headers,
};
use crate::server::reply::Reply;
use axum::body::Body;
use http::{HeaderMap, Request, uri::PathAndQuery};

pub(super) enum Upstream {
    Daemon(Box<IpfsDaemon>),
    Embedded,
}

impl Upstream {
    /// Passes on a client's request.
    pub(super) async fn forward(&self, request: Request<Body>) -> Result<Reply, ForwardError> {
        match self {
            Self::Daemon(daemon) => daemon.forward(request).await,
            Self::Embedded => Ok(with_own_headers(embedded::answer(request.uri().path(), request.headers()))),
        }
    }

    /// Makes a call on the proxy's own behalf.
    pub(super) async fn call(&self, path: PathAndQuery, headers: HeaderMap) -> Result<Reply, ForwardError> {
        match self {
            Self::Daemon(daemon) => daemon.call(path, headers).await,
            Self::Embedded => Ok(embedded::answer(path.path(), &headers)),
        }
    }
}
