//! Why the gateway does not send what was asked for.

use crate::{
    headers::{RECORD_TYPE, set},
    redirects::RedirectsError,
};
use cluster_api_server::{reply::Reply, request_body::BodyError};
use cluster_core::ports::{content::SourceError, ipfs_connector::IpfsError};
use cluster_ipns::{KeepError, NameError, RecordError};
use cluster_unixfs::{LongCid, read::ReadError};
use http::{StatusCode, header};

/// Why content is not served.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum GatewayError {
    #[error("this is the gateway of an IPFS Cluster peer: ask for /ipfs/<CID>")]
    NoContentPath,
    #[error("this path can only be read: use GET, HEAD or OPTIONS")]
    Method,
    #[error("invalid {what}: {found:?}")]
    Invalid { what: &'static str, found: String },
    #[error("a service worker for /ipfs/<CID> would control all content: add a slash after the CID")]
    ServiceWorker,
    #[error("invalid path {path:?}: expected {expected}")]
    Path { path: String, expected: &'static str },
    #[error("{what} incompatible with DNS label length limit of 63: {label}")]
    Label { what: &'static str, label: String },
    #[error("this gateway cannot {0}")]
    Unsupported(&'static str),
    #[error("a denylist of this peer has this content")]
    Denied,
    #[error("cannot make a TAR archive: {name:?} {why}; ask for ?format=car")]
    Tar { name: String, why: &'static str },
    #[error(transparent)]
    Redirects(#[from] RedirectsError),
    #[error(transparent)]
    Name(#[from] NameError),
    #[error("this gateway has no such endpoint of the routing API")]
    NoEndpoint,
    #[error("found no valid record of this name")]
    NoRecord,
    #[error("send the record with Content-Type: {RECORD_TYPE}")]
    NotARecord,
    #[error(transparent)]
    Body(#[from] BodyError),
    #[error(transparent)]
    Record(#[from] RecordError),
    #[error(transparent)]
    Keep(#[from] KeepError),
    #[error("this peer has stored the record, but the public network has not: {0}")]
    NotPublished(SourceError),
    #[error("the block has another codec than the one asked for: ask for ?format=raw, and convert it")]
    OtherCodec,
    #[error("no connected peer of this cluster has the block {0}")]
    NotHeld(Box<LongCid>),
    #[error("a peer that may have the block {0} has failed to answer: try again later")]
    PeerFailed(Box<LongCid>),
    #[error(
        "no connected peer of this cluster has the block {0}, but one that cannot be reached may: try again later"
    )]
    HolderUnreachable(Box<LongCid>),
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
    pub(crate) fn reply(&self) -> Reply {
        let status = match self {
            Self::Invalid { .. }
            | Self::Path { .. }
            | Self::Label { .. }
            | Self::ServiceWorker
            | Self::Record(_) => StatusCode::BAD_REQUEST,
            Self::NoContentPath
            | Self::NotHeld(_)
            | Self::NoRecord
            | Self::Name(NameError::NoLink(_))
            | Self::Read(ReadError::NoEntry { .. } | ReadError::NotAFolder(_)) => StatusCode::NOT_FOUND,
            Self::Method => StatusCode::METHOD_NOT_ALLOWED,
            Self::OtherCodec | Self::NotARecord => StatusCode::NOT_ACCEPTABLE,
            Self::NotCached(_) => StatusCode::PRECONDITION_FAILED,
            Self::Range { .. } => StatusCode::RANGE_NOT_SATISFIABLE,
            Self::Busy => StatusCode::TOO_MANY_REQUESTS,
            Self::Denied | Self::Name(NameError::Denied(_)) => StatusCode::GONE,
            Self::Keep(KeepError::Outdated) => StatusCode::CONFLICT,
            Self::Keep(_) => StatusCode::INSUFFICIENT_STORAGE,
            Self::Body(error) => error.status(),
            Self::Unsupported(_) | Self::NoEndpoint => StatusCode::NOT_IMPLEMENTED,
            Self::HolderUnreachable(_) => StatusCode::BAD_GATEWAY,
            Self::Store(_)
            | Self::PeerFailed(_)
            | Self::NotPublished(_)
            | Self::Name(NameError::NoAnswer(_) | NameError::NoRecord(_)) => StatusCode::SERVICE_UNAVAILABLE,
            Self::Read(_) | Self::Repeats | Self::Tar { .. } | Self::Redirects(_) | Self::Name(_) => {
                StatusCode::INTERNAL_SERVER_ERROR
            }
        };
        if let Self::Keep(KeepError::Store(error)) = self {
            tracing::warn!(target: "gateway", %error, "cannot store an IPNS record");
            return plain(status, "cannot store the record; this peer's log says why");
        }
        let mut reply = plain(status, &self.to_string());
        match self {
            Self::Method => set(&mut reply, header::ALLOW, "GET, HEAD, OPTIONS"),
            Self::Range { size } => set(&mut reply, header::CONTENT_RANGE, format!("bytes */{size}")),
            // Caches would keep this status for good, but denylists change.
            _ if status == StatusCode::GONE => set(&mut reply, header::CACHE_CONTROL, "no-cache"),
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
pub(crate) fn plain(status: StatusCode, message: &str) -> Reply {
    let mut reply = Reply::new(format!("{message}\n").into());
    *reply.status_mut() = status;
    set(&mut reply, header::CONTENT_TYPE, "text/plain; charset=utf-8");
    set(&mut reply, header::X_CONTENT_TYPE_OPTIONS, "nosniff");
    reply
}
