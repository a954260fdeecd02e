//! Errors of calls to the IPFS daemon.

use super::long_cid::LongCid;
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
    /// The embedded node needs a block that it does not store.
    #[error("the block {0} is not stored on this peer")]
    MissingBlock(Box<LongCid>),
    /// Nobody sent a block that a pin or path needs.
    #[error(
        "no peer of the cluster has the block {0}, and nobody outside sent it; add the content, name a gateway that \
         has it in ipfs_connector.embedded.gateways, or see to it that ipfs_connector.embedded.public is on and \
         somebody provides it"
    )]
    NobodyHas(Box<LongCid>),
    /// A block of a pin cannot be read from the daemon, or does not match its CID.
    #[error("this copy is damaged at the block {cid}: {remedy}")]
    Damaged {
        /// The block.
        cid: Box<LongCid>,
        /// What is done about it, or what is in the way.
        remedy: &'static str,
    },
    /// A block or path is not valid.
    #[error("{cause}")]
    BadContent {
        /// What is wrong, and with which block.
        cause: String,
    },
    /// The embedded node found no path for an IPNS name or a domain.
    #[error("{cause}")]
    Unresolved {
        /// Which name, and why.
        cause: String,
    },
    /// The embedded node may not use more space.
    #[error(
        "no space for more content: {used} of {limit} bytes are used. Unpin content, \
         raise ipfs_connector.embedded.storage_max, or free space on the disk. `--shard` spreads a pin that is larger than any peer{}",
        advice_on_unclaimed(*.unclaimed)
    )]
    NoSpace {
        /// Bytes that the node uses.
        used: u64,
        /// Bytes that it may use.
        limit: u64,
        /// The used bytes that only a command frees.
        unclaimed: u64,
    },
    /// The embedded node lacks space while one of its disks has failed. It names no path, because tenants see it too.
    #[error(
        "no space for more content, and a disk has failed: the operator sees it in `cluster-ctl disks ls`. Bring it \
         back, replace it, or add a disk"
    )]
    NoSpaceWithFailedDisk,
    /// A file system has refused a write: it is full, over its quota or read-only.
    #[error(
        "no space for more content: {cause}. Free space on the disk, raise its quota, or make it writable"
    )]
    DiskFull {
        /// What the system or the daemon has said.
        cause: String,
    },
    /// A pin waits for a disk that is in its grace period. The planners of all releases leave a pin with this text in place.
    #[error(
        "a disk is out of service, and is awaited for repin_grace_period: the operator sees it in `cluster-ctl disks ls`. \
         Bring it back, or end the wait with `disks replace` or `disks drain`"
    )]
    DiskLate,
    /// A follower has reached its storage limit.
    #[error("no space for more content within this follower's storage limit")]
    OverFollowerLimit,
    /// The rest of an upload cannot fit, even if all garbage is collected.
    #[error(
        "no space for more content: the upload needs about {needed} more bytes, and the node has room for {room}. Unpin \
         content, raise ipfs_connector.embedded.storage_max, or free space on the disk. `add --shard` spreads it over \
         several peers. A file that repeats itself, as disk images do, may fit anyway: add it through a pipe, whose size \
         is not judged"
    )]
    TooLarge {
        /// Bytes that are still to be stored.
        needed: u64,
        /// Bytes that are free, or garbage.
        room: u64,
    },
    /// A pin would not fit even into the empty node.
    #[error(
        "no space for more content: the pin has about {stated} bytes, and the whole node takes only {room}. Raise \
         ipfs_connector.embedded.storage_max, give the pin other holders, or spread it over several with \
         `pin add --shard`"
    )]
    LargerThanNode {
        /// The size that its root states.
        stated: u64,
        /// Bytes that the node may store.
        room: u64,
    },
    /// The files of the embedded node cannot be read or written.
    #[error("the embedded IPFS node failed: {cause}")]
    Storage {
        /// What failed.
        cause: String,
    },
    /// The embedded node cannot do this.
    #[error("the embedded IPFS node cannot {0}; that needs Kubo")]
    NeedsKubo(&'static str),
    /// Unpinning is switched off.
    #[error("ipfs unpinning is disallowed by configuration on this peer")]
    UnpinDisabled,
}

fn advice_on_unclaimed(bytes: u64) -> String {
    match bytes {
        0 => String::new(),
        _ => format!(". {bytes} bytes are unclaimed: `cluster-ctl ipfs gc --unclaimed` frees them"),
    }
}

impl IpfsError {
    /// Converts an RPC error of the daemon, which reports a full disk only in its `message`.
    pub fn from_daemon(path: String, status: u16, message: String) -> Self {
        let is_full = says_no_room(&message);
        let error = Self::Api { path, status, message };
        if is_full { Self::DiskFull { cause: error.to_string() } } else { error }
    }

    /// Returns this error, or [`Self::DiskFull`] if its `source` is of that kind.
    #[must_use]
    pub fn unless_full(self, source: &std::io::Error) -> Self {
        use std::io::ErrorKind::{QuotaExceeded, ReadOnlyFilesystem, StorageFull};
        match source.kind() {
            StorageFull | QuotaExceeded | ReadOnlyFilesystem => Self::DiskFull { cause: self.to_string() },
            _ => self,
        }
    }

    /// Returns whether the content does not fit here, so that its pin is to move to another peer.
    pub fn is_no_room(&self) -> bool {
        matches!(
            self,
            Self::NoSpace { .. }
                | Self::NoSpaceWithFailedDisk
                | Self::DiskFull { .. }
                | Self::OverFollowerLimit
                | Self::TooLarge { .. }
                | Self::LargerThanNode { .. }
        )
    }

    /// Classifies the error.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Api { .. } | Self::BadAnswer { .. } | Self::Record { .. } | Self::Storage { .. } => {
                ErrorKind::Internal
            }
            Self::MissingBlock(_)
            | Self::NobodyHas(_)
            | Self::Damaged { .. }
            | Self::DiskFull { .. }
            | Self::DiskLate
            | Self::OverFollowerLimit
            | Self::NoSpace { .. }
            | Self::NoSpaceWithFailedDisk
            | Self::LargerThanNode { .. }
            | Self::TooLarge { .. } => ErrorKind::Unavailable,
            Self::Http { .. } | Self::Unreachable { .. } | Self::Unresolved { .. } => ErrorKind::Unavailable,
            Self::Timeout { .. } | Self::Stalled { .. } => ErrorKind::Timeout,
            Self::NoBlocks | Self::BadContent { .. } | Self::NeedsKubo(_) => ErrorKind::Invalid,
            Self::UnpinDisabled => ErrorKind::Forbidden,
        }
    }
}

/// Like [`IpfsError::is_no_room`], for an error that has come as text, as in a pin's status. Each such error of this release
/// begins with the first phrase. The others are `ENOSPC`, `EDQUOT` and `EROFS` as Kubo and Go peers print them.
pub fn says_no_room(error: &str) -> bool {
    let error = error.to_ascii_lowercase();
    [
        "no space for more content",
        "no space left on device",
        "not enough space on the disk",
        "disk quota exceeded",
        "disc quota exceeded",
        "quota exceeded (os error",
        "read-only file system",
    ]
    .iter()
    .any(|text| error.contains(text))
}

/// Returns whether the error in a pin's status says that the scrub has found the copy damaged.
pub fn says_damaged(error: &str) -> bool {
    error.contains("this copy is damaged")
}

/// Returns whether the error in a pin's status says that the daemon works, but could not get the content. The texts are
/// Kubo's behind ipfs-cluster-rs and behind Go, and the embedded node's. After any other error it may well have the content.
pub fn says_not_fetched(error: &str) -> bool {
    let texts = ["made no progress with pin/add", "context canceled", "no peer of the cluster has"];
    says_no_room(error) || texts.iter().any(|text| error.contains(text))
}
