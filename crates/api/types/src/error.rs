//! The error object of the REST API (reference/rest-api.md#answers-and-errors).

use cluster_core::ports::upload_failure::{Remedy, Retry};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The body of an error response. Code 0 denotes a client-side error.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema, thiserror::Error)]
#[error("{message} ({code})")]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct Error {
    /// HTTP status.
    pub code: i32,
    /// What went wrong.
    pub message: String,
    /// Whether a failed upload may succeed later: `later`, `few_times`, `if_resuming` or `never`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub retry: Option<Retry>,
    /// What the client of a failed upload can change: `offer_again` or `announce_less`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub remedy: Option<Remedy>,
}

impl Error {
    /// Returns an error without the marks of an upload.
    pub fn new(code: i32, message: String) -> Self {
        Self { code, message, retry: None, remedy: None }
    }
}
