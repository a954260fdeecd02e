//! Who gets the calls that the cluster does not answer.

use crate::{
    embedded,
    ipfs_daemon::{ForwardError, IpfsDaemon},
    with_own_headers,
};
use axum::body::Body;
use cluster_api_server::reply::Reply;
use http::{HeaderMap, Request, uri::PathAndQuery};

pub(crate) enum Upstream {
    Daemon(Box<IpfsDaemon>),
    Embedded,
}

impl Upstream {
    /// Passes on a client's request.
    pub(crate) async fn forward(&self, request: Request<Body>) -> Result<Reply, ForwardError> {
        match self {
            Self::Daemon(daemon) => daemon.forward(request).await,
            Self::Embedded => Ok(with_own_headers(embedded::answer(request.uri().path(), request.headers()))),
        }
    }

    /// Makes a call on the proxy's own behalf.
    pub(crate) async fn call(&self, path: PathAndQuery, headers: HeaderMap) -> Result<Reply, ForwardError> {
        match self {
            Self::Daemon(daemon) => daemon.call(path, headers).await,
            Self::Embedded => Ok(embedded::answer(path.path(), &headers)),
        }
    }
}
