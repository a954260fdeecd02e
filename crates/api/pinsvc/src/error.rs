//! Error responses of the Pinning Service API (reference/pinning-service-api.md#errors).

use crate::{list_query::ListQueryError, requested::RequestedError};
use axum::response::IntoResponse;
use cluster_api_server::{
    ApiName, error_status,
    reply::{Reply, object},
};
use cluster_api_types::pinsvc::{Failure, FailureCause};
use cluster_core::{NotACid, ports::cluster_api::ApiError};
use http::StatusCode;

#[derive(Debug, thiserror::Error)]
pub(crate) enum PinningError {
    #[error("error decoding requestID: {0}")]
    RequestId(NotACid),
    #[error("error decoding request body: {0}")]
    Body(#[from] RequestedError),
    #[error(transparent)]
    Query(#[from] ListQueryError),
    #[error(transparent)]
    Api(#[from] ApiError),
}

impl IntoResponse for PinningError {
    fn into_response(self) -> Reply {
        match &self {
            // The specification's answer for an account that is used up.
            Self::Api(error) if error.is_over_quota() => {
                let cause =
                    FailureCause { reason: "INSUFFICIENT_FUNDS".to_owned(), details: error.to_string() };
                object(StatusCode::CONFLICT, &Failure { error: cause })
            }
            Self::Api(error) => error_status::answer(error, ApiName::Pinning, answer),
            Self::RequestId(_) | Self::Body(_) | Self::Query(_) => {
                answer(StatusCode::BAD_REQUEST, &self.to_string())
            }
        }
    }
}

/// Responds with an error object. Its reason is the name of the status, such as `NOT_FOUND`.
pub(crate) fn answer(status: StatusCode, message: &str) -> Reply {
    let reason = status.canonical_reason().unwrap_or("ERROR").to_ascii_uppercase().replace(' ', "_");
    object(status, &Failure { error: FailureCause { reason, details: message.to_owned() } })
}
