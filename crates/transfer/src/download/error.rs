//! Why a download fails.

use cluster_client::ClientError;
use cluster_unixfs::LongCid;
use std::{
    error::Error,
    io,
    path::{Path, PathBuf},
};

/// Why a download has failed. Nothing unverified is at its destination.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum DownloadError {
    /// The peer cannot be reached, or has refused. The code 404 means that no running peer has a block.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// The IPFS path ends with `.` or `..`.
    #[error("the path ends with no name")]
    NoName,
    /// The IPFS path leads to a field of a document, which is no block.
    #[error("the path ends inside a document")]
    InsideDocument,
    /// The peer has sent other bytes for this block.
    #[error("what the peer has sent for the block {0} does not match that CID")]
    Mismatch(Box<LongCid>),
    /// This block cannot be checked.
    #[error("the block {0} has a hash function that cannot be verified")]
    Unverifiable(Box<LongCid>),
    /// The path leads nowhere, or a block cannot be read as what it claims to be.
    #[error(transparent)]
    Malformed(Box<dyn Error + Send + Sync>),
    /// The content is neither a file nor a folder. It can be fetched as a CAR file.
    #[error(transparent)]
    NotFiles(Box<dyn Error + Send + Sync>),
    /// A folder has an entry whose name could lead elsewhere. It can be fetched as a CAR file.
    #[error("the folder {folder} has an entry {name:?}, which is no file name")]
    BadName {
        /// The folder's CID.
        folder: Box<LongCid>,
        /// The entry's name.
        name: String,
    },
    /// A folder has two entries of one name. It can be fetched as a CAR file.
    #[error("the folder {folder} has an entry {name:?}, which exists twice")]
    RepeatedName {
        /// The folder's CID.
        folder: Box<LongCid>,
        /// The entries' name.
        name: String,
    },
    /// A file is in the way. [`Download::force`](super::Download::force) replaces it.
    #[error("{} exists", .0.display())]
    Exists(PathBuf),
    /// A folder, link or special file is in the way.
    #[error("{} exists and is no ordinary file, so it is never replaced", .0.display())]
    NeverReplaced(PathBuf),
    /// The disk seems too small. [`Download::force`](super::Download::force) tries anyway.
    #[error("it has {bytes} bytes, and the disk of {} has only {free} free", folder.display())]
    NoSpace {
        /// About how many bytes are still to be written.
        bytes: u64,
        /// Where they would go.
        folder: PathBuf,
        /// How many bytes are free there.
        free: u64,
    },
    /// An entry cannot be written.
    #[error("cannot write {}: {error}", path.display())]
    Write {
        /// Where it would be in the end.
        path: PathBuf,
        /// What the system says.
        error: io::Error,
    },
    /// The writer of [`Download::to_writer`](super::Download::to_writer) has failed.
    #[error("cannot write the content: {0}")]
    Writer(#[from] io::Error),
}

pub(super) fn malformed(problem: impl Into<Box<dyn Error + Send + Sync>>) -> DownloadError {
    DownloadError::Malformed(problem.into())
}

pub(super) fn cannot_write(path: &Path) -> impl Fn(io::Error) -> DownloadError {
    move |error| DownloadError::Write { path: path.to_owned(), error }
}

/// Names the file in a failure to write.
pub(super) fn writing_to(path: &Path) -> impl Fn(DownloadError) -> DownloadError {
    move |failure| match failure {
        DownloadError::Writer(error) => cannot_write(path)(error),
        other => other,
    }
}
