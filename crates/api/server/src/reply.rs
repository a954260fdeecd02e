//! The response type and response helpers shared by all APIs.

pub mod end_line;
pub mod stream_error;

use axum::body::Body;
use cluster_api_types::json;
use http::{Response, StatusCode};

/// Initial size of the buffer for an object, in bytes. A typical pin fits, so the buffer rarely has to grow.
const OBJECT_CAPACITY: usize = 768;

/// The response of a handler.
pub type Reply = Response<Body>;

/// Builds an error response from a status and a message, in an API's own error format.
pub type ErrorForm = fn(StatusCode, &str) -> Reply;

/// Builds a response with one JSON object and a line ending.
pub fn object<T: serde::Serialize>(status: StatusCode, value: &T) -> Reply {
    let mut line = Vec::with_capacity(OBJECT_CAPACITY);
    let status = match json::to_line(value, &mut line) {
        Ok(()) => status,
        // Serializing the API types cannot fail.
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR,
    };
    let mut response = Response::new(Body::from(line));
    *response.status_mut() = status;
    response
}

/// Builds a response without a body.
pub fn empty(status: StatusCode) -> Reply {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = status;
    response
}

/// Appends a value as one line of JSON.
pub fn push_line<T: serde::Serialize>(value: &T, lines: &mut Vec<u8>) {
    let start = lines.len();
    if json::to_line(value, lines).is_err() {
        // Serializing the API types cannot fail, but discard the partial line just in case.
        lines.truncate(start);
    }
}
