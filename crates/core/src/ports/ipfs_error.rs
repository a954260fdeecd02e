//! Errors of calls to the IPFS daemon.

use crate::ErrorKind;
use std::time::Duration;

/// A failed call to the IPFS daemon. The messages appear in pin statuses, and some match Go IPFS Cluster's.
#[derive(Debug, Clone, thiserror::Error)]
pub enum IpfsError {
    /// The daemon returned an RPC error.
    #[error("IPFS error ({path}). Code: {status}. Message: {message}")]
    Api {
        /// RPC path below `/api/v0/`.
        path: String,
        /// HTTP status.
        status: u16,
        /// The daemon's message.
        message: String,
    },
    /// The answer does not look as if it came from an IPFS daemon.
    #[error("IPFS request failed (is it running?) ({path}). Code {status}: {body}")]
    Http {
        /// RPC path below `/api/v0/`.
        path: String,
        /// HTTP status.
        status: u16,
        /// Start of the body.
        body: String,
    },
    /// The daemon could not be reached, or the connection broke.
    #[error("cannot reach the IPFS daemon at {node} ({path}): {cause}")]
    Unreachable {
        /// Address of the daemon.
        node: String,
        /// RPC path below `/api/v0/`.
        path: String,
        /// The transport's error message.
        cause: String,
    },
    /// The daemon did not answer in time.
    #[error("the IPFS daemon at {node} did not answer {path} within {}s", after.as_secs_f32())]
    Timeout {
        /// Address of the daemon.
        node: String,
        /// RPC path below `/api/v0/`.
        path: String,
        /// The timeout that elapsed.
        after: Duration,
    },
    /// A pin made no progress for too long.
    #[error("the IPFS daemon at {node} made no progress with {path} for {}s", after.as_secs_f32())]
    Stalled {
        /// Address of the daemon.
        node: String,
        /// RPC path below `/api/v0/`.
        path: String,
        /// Time without progress.
        after: Duration,
    },
    /// The response was truncated or malformed.
    #[error("invalid response from the IPFS daemon at {node} (request {path}): {cause}")]
    BadAnswer {
        /// Address of the daemon.
        node: String,
        /// RPC path below `/api/v0/`.
        path: String,
        /// What is wrong with the answer.
        cause: String,
    },
    /// The stream of blocks to upload was empty.
    #[error("no blocks")]
    NoBlocks,
    /// This peer could not update its on-disk record of the blocks that it uploads to the daemon.
    #[error(
        "cannot record the upload in the peer's folder \"kept-blocks\": {cause}; check the folder's permissions and free \
         space"
    )]
    Record {
        /// Why the record could not be written.
        cause: String,
    },
    /// Unpinning is switched off.
    #[error("ipfs unpinning is disallowed by configuration on this peer")]
    UnpinDisabled,
}

impl IpfsError {
    /// Classifies the error.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Api { .. } | Self::BadAnswer { .. } | Self::Record { .. } => ErrorKind::Internal,
            Self::Http { .. } | Self::Unreachable { .. } => ErrorKind::Unavailable,
            Self::Timeout { .. } | Self::Stalled { .. } => ErrorKind::Timeout,
            Self::NoBlocks => ErrorKind::Invalid,
            Self::UnpinDisabled => ErrorKind::Forbidden,
        }
    }
}
