//! Error responses in Kubo's RPC format (reference/ipfs-proxy.md#errors).

use crate::ipfs_daemon::ForwardError;
use cluster_api_server::{
    ApiName, error_status,
    pin_options::error::PinOptionsError,
    reply::{Reply, object},
    upload::{multipart::MultipartError, query::AddQueryError},
};
use cluster_api_types::kubo;
use cluster_core::ports::cluster_api::{ApiError, PathError};
use http::StatusCode;

#[derive(Debug, thiserror::Error)]
pub(crate) enum ProxyError {
    #[error("argument \"{name}\" is required")]
    Missing { name: &'static str },
    #[error("expected a file argument")]
    NothingToAdd,
    #[error("Error parsing IPFS Path: {0}")]
    Path(#[from] PathError),
    #[error("path '{path}' is not pinned")]
    NotListed { path: String },
    /// The message combines Kubo's wording, which clients match on, with Go IPFS Cluster's.
    #[error("not pinned or pinned indirectly: pin is not part of the pinset")]
    NotPinned,
    #[error("{0} is pinned recursively")]
    PinnedRecursively(String),
    #[error("could not convert the value of the option \"{0}\" to a boolean")]
    Switch(&'static str),
    #[error("could not convert the value of the option \"{0}\" to an integer")]
    Number(&'static str),
    #[error("unsupported multibase encoding: {0}")]
    Base(String),
    #[error("cannot read the IPFS daemon's setting Import.UnixFSHAMTDirectorySizeThreshold: {0}")]
    Threshold(String),
    #[error("invalid type '{0}', must be one of {{direct, indirect, recursive, all}}")]
    Type(String),
    #[error("error parsing options:{0}")]
    PinOptions(#[from] PinOptionsError),
    #[error("error parsing options:{0}")]
    AddQuery(#[from] AddQueryError),
    #[error(transparent)]
    Form(#[from] MultipartError),
    #[error("{0}")]
    PipedArguments(&'static str),
    #[error("too many uploads at once: try again when some have finished")]
    Busy,
    #[error(
        "the upload has too many entries to list in a non-streamed response: remove stream-channels=false, or add \
         the files in several requests"
    )]
    LongAnswer,
    #[error(transparent)]
    Daemon(#[from] ForwardError),
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error("{0}")]
    Node(String),
}

impl ProxyError {
    pub(crate) fn reply(&self) -> Reply {
        match self {
            Self::Api(refusal @ (ApiError::NotAllowed(_) | ApiError::NotForTenant(_))) => {
                error_status::refusal(refusal, answer)
            }
            // Errors of the cluster always have status 500, as in Go IPFS Cluster and Kubo.
            Self::Api(error) => {
                let form = |_, text: &str| answer(StatusCode::INTERNAL_SERVER_ERROR, text);
                error_status::answer(error, ApiName::Proxy, form)
            }
            Self::Daemon(error) => answer(StatusCode::BAD_GATEWAY, &error.to_string()),
            Self::Missing { .. } => answer(StatusCode::BAD_REQUEST, &self.to_string()),
            _ => answer(StatusCode::INTERNAL_SERVER_ERROR, &self.to_string()),
        }
    }
}

pub(crate) fn answer(status: StatusCode, message: &str) -> Reply {
    object(status, &of(message))
}

pub(crate) fn of(message: &str) -> kubo::Error<'_> {
    kubo::Error { message, code: 0, r#type: "error" }
}
