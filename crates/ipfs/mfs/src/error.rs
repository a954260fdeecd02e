//! Why a command fails. Programs look for Kubo's words, so the texts have them.

use cluster_core::ports::cluster_api::ApiError;
use cluster_unixfs::{Malformed, read::ReadError};

/// Why a command on a file system fails.
#[derive(Debug, thiserror::Error)]
pub enum FilesError {
    /// A path leads nowhere.
    #[error("file does not exist")]
    Missing,
    /// A new folder's name is taken.
    #[error("file already exists")]
    Exists,
    /// A new entry's name is taken.
    #[error("directory already has entry by that name")]
    Taken,
    /// This path leads through a file.
    #[error("cannot access {0}: Not a directory")]
    ThroughFile(String),
    /// This path should lead to a folder.
    #[error("{0} is not a directory")]
    NoFolder(String),
    /// This path should lead to a file.
    #[error("{0} was not a file")]
    NoFile(String),
    /// Two folders that are to be merged differ in this entry.
    #[error("/{0} exists with other content: move it away with `ipfs files mv`")]
    Clash(String),
    /// The command makes no sense, or passes a limit.
    #[error("{0}")]
    Refused(&'static str),
    /// A block is no UnixFS node.
    #[error(transparent)]
    Malformed(#[from] Malformed),
    /// Content is invalid.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The [`Source`](crate::Source) has not given a block.
    #[error(transparent)]
    Source(Box<dyn std::error::Error + Send + Sync>),
    /// The peer has refused the change, or cannot store it.
    #[error(transparent)]
    Api(Box<ApiError>),
}

impl From<ApiError> for FilesError {
    fn from(error: ApiError) -> Self {
        Self::Api(error.into())
    }
}
