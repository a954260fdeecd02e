//! The error object of the REST API (reference/rest-api.md#answers-and-errors).

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The body of an error response. Code 0 denotes a client-side error.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema, thiserror::Error)]
#[error("{message} ({code})")]
#[serde(default)]
pub struct Error {
    /// HTTP status.
    pub code: i32,
    /// What went wrong.
    pub message: String,
}
