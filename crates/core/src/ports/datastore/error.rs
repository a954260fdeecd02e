//! Errors of the store.

use crate::ErrorKind;
use std::path::PathBuf;

/// A storage error. The messages name the affected file or folder and suggest a remedy.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The disk that holds the store is full.
    #[error("the disk that holds {path} is full: free some space, and the peer will resume automatically")]
    DiskFull {
        /// Folder of the store.
        path: PathBuf,
    },
    /// A file of the store is corrupt.
    #[error(
        "the store is damaged at {path} ({detail}): restore a backup. Alternatively, save the readable pins with \
         `state export`, run `state cleanup`, and restart to sync from other peers"
    )]
    Damaged {
        /// The damaged file, or the store's folder if the file is unknown.
        path: PathBuf,
        /// What is wrong.
        detail: String,
    },
    /// The stored Raft data is corrupt. The peer must not vote, because it may have lost log entries that it
    /// acknowledged to the leader. Restoring a backup or salvaging the readable rows would not recover them.
    #[error(
        "cannot start: the Raft data of this peer is damaged ({detail}); nothing was changed. To resync from the \
         cluster, run `cluster-ctl peers rm <damaged peer's ID>` on a healthy member. Then run `state cleanup` on \
         the damaged peer, and start it with --bootstrap <healthy member's address>. Do not restore a backup: \
         changes confirmed after the backup could be lost"
    )]
    DamagedRaft {
        /// Which row, and what is wrong with it.
        detail: String,
    },
    /// The store was written by a later version.
    #[error(
        "the store at {path} was written by a newer release (format {found}; highest supported: {supported}): \
         install the newer version"
    )]
    NewerFormat {
        /// Folder of the store.
        path: PathBuf,
        /// The store's format version.
        found: u32,
        /// The newest format version that this release supports.
        supported: u32,
    },
    /// Another process has locked the store's folder.
    #[error("the store at {path} is in use by another process: stop it first")]
    Locked {
        /// Folder of the store.
        path: PathBuf,
    },
    /// An earlier write failed; writes are refused until recovery succeeds.
    #[error("the store at {path} is read-only because a write failed ({cause}): try again later")]
    ReadOnly {
        /// Folder of the store.
        path: PathBuf,
        /// The error of the original failed write.
        cause: String,
    },
    /// A long-lived snapshot (export, backup) is open, and this engine cannot write until it is dropped.
    #[error("the store is being exported: try again later")]
    Busy,
    /// The store was closed.
    #[error("the store is closed")]
    Closed,
    /// An I/O error not covered by the other variants.
    #[error("cannot {action} {path}")]
    Io {
        /// The failed operation, as a verb that completes "cannot …".
        action: &'static str,
        /// The affected file or folder.
        path: PathBuf,
        /// The underlying OS error.
        #[source]
        source: std::io::Error,
    },
}

impl StoreError {
    /// Classifies the error.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::DiskFull { .. } | Self::ReadOnly { .. } | Self::Busy => ErrorKind::Busy,
            Self::Damaged { .. }
            | Self::DamagedRaft { .. }
            | Self::NewerFormat { .. }
            | Self::Locked { .. } => ErrorKind::Fatal,
            Self::Closed => ErrorKind::Unavailable,
            Self::Io { .. } => ErrorKind::Internal,
        }
    }

    /// Wraps an I/O error as [`Self::Io`], or as [`Self::DiskFull`] if the disk is out of space.
    pub fn io(action: &'static str, path: impl Into<PathBuf>, source: std::io::Error) -> Self {
        let path = path.into();
        match source.kind() {
            std::io::ErrorKind::StorageFull | std::io::ErrorKind::QuotaExceeded => Self::DiskFull { path },
            _ => Self::Io { action, path, source },
        }
    }
}
