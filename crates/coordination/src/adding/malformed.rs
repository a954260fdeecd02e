//! The error returned for a malformed upload.

use cluster_core::ports::{add_api::AddInputError, cluster_api::ApiError};

/// Makes the error for an upload that cannot be read. `error` says what is wrong with it.
pub(super) fn malformed(error: impl std::fmt::Display) -> ApiError {
    AddInputError::Malformed(error.to_string()).into()
}
