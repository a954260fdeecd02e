//! Why the gateway does not send what was asked for.

use super::headers::set;
use crate::server::reply::Reply;
use cluster_core::ports::ipfs_connector::IpfsError;
use cluster_unixfs::LongCid;
use cluster_unixfs::read::ReadError;
use http::{StatusCode, header};

#[derive(Debug, thiserror::Error)]
pub(super) enum GatewayError {
    #[error("this is the gateway of an IPFS Cluster peer: ask for /ipfs/<CID>")]
    NoContentPath,
    #[error("the gateway only reads: use GET, HEAD or OPTIONS")]
    Method,
    #[error("invalid {what}: {found:?}")]
    Invalid { what: &'static str, found: String },
    #[error("a service worker for /ipfs/<CID> would control all content: add a slash after the CID")]
    ServiceWorker,
    #[error("this gateway cannot {0}; that needs Kubo")]
    NeedsKubo(&'static str),
    #[error("the block has another codec than the one asked for: ask for ?format=raw, and convert it")]
    OtherCodec,
    #[error("no connected peer of this cluster has the block {0}")]
    NotHeld(Box<LongCid>),
    #[error("a peer that may have the block {0} has failed to answer: try again later")]
    PeerFailed(Box<LongCid>),
    #[error("the content repeats its blocks too often: ask for dag-scope=all")]
    Repeats,
    #[error("this peer does not have the block {0}")]
    NotCached(Box<LongCid>),
    #[error("the range is outside of the {size} bytes of the content")]
    Range { size: u64 },
    #[error("too many requests at once: try again in a moment")]
    Busy,
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The cause may name paths and addresses, so it goes only to the log.
    #[error("cannot read this peer's content; its log says why")]
    Store(#[from] IpfsError),
}

impl GatewayError {
    pub(super) fn reply(&self) -> Reply {
        let status = match self {
            Self::Invalid { .. } | Self::ServiceWorker => StatusCode::BAD_REQUEST,
            Self::NoContentPath
            | Self::NotHeld(_)
            | Self::Read(ReadError::NoEntry { .. } | ReadError::NotAFolder(_)) => StatusCode::NOT_FOUND,
            Self::Method => StatusCode::METHOD_NOT_ALLOWED,
            Self::OtherCodec => StatusCode::NOT_ACCEPTABLE,
            Self::NotCached(_) => StatusCode::PRECONDITION_FAILED,
            Self::Range { .. } => StatusCode::RANGE_NOT_SATISFIABLE,
            Self::Busy => StatusCode::TOO_MANY_REQUESTS,
            Self::NeedsKubo(_) => StatusCode::NOT_IMPLEMENTED,
            Self::Read(_) | Self::Repeats => StatusCode::INTERNAL_SERVER_ERROR,
            Self::Store(_) | Self::PeerFailed(_) => StatusCode::SERVICE_UNAVAILABLE,
        };
        let mut reply = plain(status, &self.to_string());
        match self {
            Self::Method => set(&mut reply, header::ALLOW, "GET, HEAD, OPTIONS"),
            Self::Range { size } => set(&mut reply, header::CONTENT_RANGE, format!("bytes */{size}")),
            Self::Busy => set(&mut reply, header::RETRY_AFTER, "1"),
            Self::Store(error) => {
                tracing::warn!(target: "gateway", %error, "cannot read a block for a request")
            }
            _ => {}
        }
        reply
    }
}

/// Answers with a line of text. It may quote the request, so browsers are told not to take it for HTML.
pub(super) fn plain(status: StatusCode, message: &str) -> Reply {
    let mut reply = Reply::new(format!("{message}\n").into());
    *reply.status_mut() = status;
    set(&mut reply, header::CONTENT_TYPE, "text/plain; charset=utf-8");
    set(&mut reply, header::X_CONTENT_TYPE_OPTIONS, "nosniff");
    reply
}
