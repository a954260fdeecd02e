//! Error responses of the REST API (reference/rest-api.md#answers-and-errors).

use axum::response::IntoResponse;
use cluster_api_server::{
    ApiName, error_status,
    reply::{Reply, object},
};
use cluster_api_types::Error;
use cluster_core::{ErrorChain, ports::cluster_api::ApiError};
use http::StatusCode;

pub(crate) type Answer = Result<Reply, RestError>;

#[derive(Debug, thiserror::Error)]
pub(crate) enum RestError {
    #[error("{0}")]
    BadRequest(String),
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error(transparent)]
    Upload(ApiError),
}

impl IntoResponse for RestError {
    fn into_response(self) -> Reply {
        match &self {
            Self::BadRequest(message) => answer(StatusCode::BAD_REQUEST, message),
            Self::Api(error) => of_api(error),
            Self::Upload(error) => of_upload(error),
        }
    }
}

/// Responds with an error object.
pub(crate) fn answer(status: StatusCode, message: &str) -> Reply {
    object(status, &Error::new(i32::from(status.as_u16()), message.to_owned()))
}

/// Responds with an error that the peer reports.
pub(crate) fn of_api(error: &ApiError) -> Reply {
    error_status::answer(error, ApiName::Rest, answer)
}

/// Like [`of_api`], with the marks that tell the client whether to try again.
pub(crate) fn of_upload(error: &ApiError) -> Reply {
    let reply = of_api(error);
    let marked = object(reply.status(), &upload_error(reply.status(), error));
    reply.map(|_| marked.into_body())
}

/// Returns the error object of a failed upload (reference/rest-api.md#retrying-an-upload).
pub(crate) fn upload_error(status: StatusCode, error: &ApiError) -> Error {
    Error {
        code: i32::from(status.as_u16()),
        message: ErrorChain(error).to_string(),
        retry: error.retry(),
        remedy: error.remedy(),
    }
}

pub(crate) fn bad_request(cause: impl ToString) -> RestError {
    RestError::BadRequest(cause.to_string())
}
