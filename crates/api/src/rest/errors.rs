//! Error responses of the REST API (reference/rest-api.md#answers-and-errors).

use crate::server::{
    api_name::ApiName,
    error_status,
    reply::{Reply, object},
};
use cluster_api_types::Error;
use cluster_core::ports::cluster_api::ApiError;
use http::StatusCode;

/// Responds with an error object.
pub(crate) fn answer(status: StatusCode, message: &str) -> Reply {
    object(status, &Error { code: i32::from(status.as_u16()), message: message.to_owned() })
}

/// Responds with an error that the peer reports.
pub(crate) fn of_api(error: &ApiError) -> Reply {
    error_status::answer(error, ApiName::Rest, answer)
}

pub(crate) fn bad_request(message: &str) -> Reply {
    answer(StatusCode::BAD_REQUEST, message)
}
