//! Errors that occur while reading an upload.

/// An error that aborts an upload. Any content added up to that point is discarded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AddInputError {
    /// The client disconnected or stopped sending.
    #[error("the upload was interrupted: {0}")]
    Broken(String),
    /// The content of the upload is not valid.
    #[error("{0}")]
    Malformed(String),
}
