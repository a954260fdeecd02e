//! Error responses of the REST API (reference/rest-api.md#answers-and-errors).

use axum::response::IntoResponse;
use cluster_api_server::{
    ApiName, error_status,
    reply::{Reply, object},
};
use cluster_api_types::Error;
use cluster_core::ports::cluster_api::ApiError;
use http::StatusCode;

pub(crate) type Answer = Result<Reply, RestError>;

#[derive(Debug, thiserror::Error)]
pub(crate) enum RestError {
    #[error("{0}")]
    BadRequest(String),
    #[error(transparent)]
    Api(#[from] ApiError),
}

impl IntoResponse for RestError {
    fn into_response(self) -> Reply {
        match &self {
            Self::BadRequest(message) => answer(StatusCode::BAD_REQUEST, message),
            Self::Api(error) => of_api(error),
        }
    }
}

/// Responds with an error object.
pub(crate) fn answer(status: StatusCode, message: &str) -> Reply {
    object(status, &Error { code: i32::from(status.as_u16()), message: message.to_owned() })
}

/// Responds with an error that the peer reports.
pub(crate) fn of_api(error: &ApiError) -> Reply {
    error_status::answer(error, ApiName::Rest, answer)
}

pub(crate) fn bad_request(cause: impl ToString) -> RestError {
    RestError::BadRequest(cause.to_string())
}
