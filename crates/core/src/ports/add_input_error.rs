//! Errors of reading an upload.

/// Why an upload ended early. What was added so far is dropped.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AddInputError {
    /// The client disconnected or stopped sending.
    #[error("the upload was interrupted: {0}")]
    Broken(String),
    /// The content of the upload is not valid.
    #[error("{0}")]
    Malformed(String),
}
