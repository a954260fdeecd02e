//! Errors of the client.

use crate::{ContactProblem, Host, TlsProblem, TransportError};
use cluster_api_types::Error;

/// Why a call failed.
#[derive(Debug, thiserror::Error)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub enum ClientError {
    /// The server answered with an error, or reported one at the end of a stream.
    #[error(transparent)]
    Server(#[from] Error),
    /// No host responded. Holds the error from the last host tried.
    #[error("{host}: {source}")]
    Transport {
        /// The host that was tried last.
        host: Host,
        /// The error from the attempt to reach `host`.
        source: TransportError,
    },
    /// The response is malformed or unexpected.
    #[error("unexpected answer from {host} to {request}: {problem}")]
    Answer {
        /// The host that answered.
        host: Host,
        /// Method and path of the request.
        request: String,
        /// What is wrong with the response.
        problem: AnswerProblem,
    },
    /// The HTTP request could not be built.
    #[error("the request cannot be sent: {0}")]
    Request(#[from] http::Error),
}

/// What is wrong with a response.
#[derive(Debug, thiserror::Error)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub enum AnswerProblem {
    /// The response has an unexpected HTTP status that is not an error status.
    #[error("the HTTP status is {0}")]
    Status(http::StatusCode),
    /// The body is not the expected JSON.
    #[error("the body is not the expected JSON ({0})")]
    Json(String),
    /// A line or body is longer than the client accepts.
    #[error("the response, or one of its lines, is longer than {limit} bytes")]
    TooLong {
        /// The limit in bytes.
        limit: usize,
    },
}

impl ClientError {
    /// Returns the HTTP status of the server's error, and 0 for every other failure.
    pub fn code(&self) -> i32 {
        match self {
            Self::Server(error) => error.code,
            Self::Transport { .. } | Self::Answer { .. } | Self::Request(_) => 0,
        }
    }

    /// Returns the cause of a TLS failure, or `None` for other errors.
    pub fn tls_problem(&self) -> Option<TlsProblem> {
        match self {
            Self::Transport { source, .. } => source.tls_problem(),
            Self::Server(_) | Self::Answer { .. } | Self::Request(_) => None,
        }
    }

    /// Returns the reason connecting failed, or `None` if this is not a recognized connection error.
    pub fn contact_problem(&self) -> Option<ContactProblem> {
        match self {
            Self::Transport { source, .. } => source.contact_problem(),
            Self::Server(_) | Self::Answer { .. } | Self::Request(_) => None,
        }
    }

    /// Returns an error object to show to a user: the server's own, or one with code 0 and this error's text.
    pub fn to_object(&self) -> Error {
        match self {
            Self::Server(error) => error.clone(),
            other => Error::new(0, other.to_string()),
        }
    }
}
