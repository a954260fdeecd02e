//! Errors of state commands.

use crate::{BackupError, OnlineExportError};
use cluster_api_types::ConvertError;
use cluster_config::RewriteError;
use cluster_consensus::raft::RecoverError;
use cluster_core::{pin::ReplicationError, ports::datastore::StoreError};
use cluster_datastore::OpenError;
use std::path::PathBuf;

/// Why the stored state cannot be opened or changed.
#[derive(Debug, thiserror::Error)]
pub enum StateError {
    /// The store cannot be opened.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// A file beside the identity cannot be read.
    #[error(transparent)]
    SideFile(#[from] cluster_config::SideFileError),
    /// The disk of the store is missing.
    #[error(transparent)]
    NotMounted(#[from] crate::NotMounted),
    /// Reading from or writing to the store failed.
    #[error("{0}{cause}", cause = Cause(.0))]
    Store(#[from] StoreError),
    /// A Raft member's store is corrupt. It cannot resume from a backup, which would lack log entries that the member
    /// has since acknowledged to the leader.
    #[error(
        "cannot start this Raft member: the store is damaged at {} ({detail}). To resync from the cluster, run \
         `cluster-ctl peers rm <damaged peer's ID>` on a healthy member. Then run `state cleanup` on the damaged \
         peer, and start it with --bootstrap <healthy member's address>. Do not restore a backup: changes \
         confirmed after the backup could be lost",
        path.display()
    )]
    DamagedMember {
        /// The corrupt file, or the store's folder if the exact file is unknown.
        path: PathBuf,
        /// What is wrong with the file.
        detail: String,
    },
    /// Raft would trust the followers.
    #[error(
        "followers have been given the cluster secret, and with Raft, whoever has it can change the pinset and export the \
         keys. Start the peer with the Merkle-CRDT, and run `cluster-ctl followers close` first"
    )]
    PublicSecret,
    /// A Raft member's store was replaced by an earlier copy of itself.
    #[error(
        "cannot start this Raft member: the store at {} is an old copy, so its vote could elect a leader that lacks \
         acknowledged changes. Run `state cleanup`, and start it with --bootstrap <healthy member's address>. If no \
         member has a newer store, delete {}",
        path.display(), record.display()
    )]
    OldCopy {
        /// Folder of the store.
        path: PathBuf,
        /// The file which says that the peer has run with a later one.
        record: PathBuf,
    },
    /// The store has taken a new identity, which its Raft cluster does not know.
    #[error(
        "cannot start: this peer has a new identity, and is no member of its Raft cluster yet. Start it with \
         --bootstrap <member's address>. If the other members are lost, run `state raft recover-from-lost-majority`"
    )]
    NoMember,
    /// A backup cannot be written or restored.
    #[error(transparent)]
    Backup(#[from] BackupError),
    /// Exporting the pinset of a running peer failed.
    #[error(transparent)]
    Online(#[from] OnlineExportError),
    /// The store belongs to another peer.
    #[error(
        "the store at {path} belongs to peer {bound}, but the local peer ID is {found}: put back the matching \
         identity.json. If that is lost, run `cluster-service state new-identity`"
    )]
    OtherPeer {
        /// Folder of the store.
        path: PathBuf,
        /// The peer ID recorded in the store.
        bound: String,
        /// ID of the peer that tried to open the store.
        found: String,
    },
    /// The configuration comes from a URL, so this command cannot change it.
    #[error(
        "cannot change the consensus: `state convert` can only edit a local configuration, but this peer \
         downloads its configuration from {url}"
    )]
    Sourced {
        /// URL of the configuration.
        url: String,
    },
    /// `state convert` converted the state, but failed to update the configuration file.
    #[error(
        "converted the state, but cannot update the configuration. Fix the following error, and run the command \
         again: {0}"
    )]
    Configuration(#[source] RewriteError),
    /// A Raft-only command was run on a peer that does not use Raft.
    #[error(
        "cannot recover from a lost majority: the command is only for Raft, and this peer's consensus is not raft"
    )]
    NoRaft,
    /// Raft's log holds changes that are not applied to the pins yet.
    #[error(
        "the stored pinset is out of date: the Raft log holds {changes} changes that are not applied yet. To \
         apply them, start the cluster and wait until `cluster-ctl health raft` shows this peer as ready; then \
         stop the peer and try again. If a majority of members is permanently lost, run `state raft \
         recover-from-lost-majority` first"
    )]
    Behind {
        /// How many changes are not applied yet.
        changes: u64,
    },
    /// Recovering from a lost majority failed.
    #[error(transparent)]
    Recover(#[from] RecoverError),
    /// The state was written under a different consensus from the configured one.
    #[error(
        "the state in {} belongs to {kept_by} consensus, but the configuration says {wanted}: restore the section \
         consensus.{kept_by}, or convert the state with `state convert {wanted}`", path.display()
    )]
    OtherConsensus {
        /// Folder of the store.
        path: PathBuf,
        /// The consensus under which the state was written.
        kept_by: &'static str,
        /// The consensus that is configured.
        wanted: &'static str,
    },
    /// This peer's store is empty, but the base folder contains a Go peer's state.
    #[error(
        "cannot start: {folder} holds the state of a Go peer (Go IPFS Cluster), which has not been imported. \
         Choose one:\n\
         - fetch the pinset from running peers: `cluster-service daemon --join-empty`{bootstrap}\n\
         - if no other peer is running, import the pinset: run Go's `ipfs-cluster-service state export -f pins.json`, \
         then `cluster-service state import pins.json`\n\
         - start without pins: move the folder away"
    )]
    GoState {
        /// The folder that holds the Go IPFS Cluster peer's state.
        folder: PathBuf,
        /// A hint for the message about extra flags needed to join the cluster; may be empty.
        bootstrap: &'static str,
    },
    /// A file cannot be read or written.
    #[error("cannot {action} {path}: {source}")]
    File {
        /// The operation that failed, as a verb for the error message.
        action: &'static str,
        /// The file.
        path: PathBuf,
        /// The underlying I/O error.
        source: std::io::Error,
    },
    /// A thread could not be spawned.
    #[error("cannot start a thread: {0}")]
    Thread(#[source] std::io::Error),
    /// The input is not a sequence of JSON objects.
    #[error("object {number} of the input cannot be read, nothing was changed: {source}")]
    Json {
        /// Position of the JSON object in the input, starting at 1.
        number: u64,
        /// Why the object cannot be read.
        source: serde_json::Error,
    },
    /// A JSON object in the input is not a valid pin.
    #[error("object {number} of the input is not a pin, nothing was changed: {source}")]
    Pin {
        /// Position of the JSON object in the input, starting at 1.
        number: u64,
        /// Why the object is not a pin.
        source: ConvertError,
    },
    /// A pin's minimum and maximum replication factors, taken from the input or command-line flags, are inconsistent.
    #[error(
        "object {number} of the input has contradictory replication factors, nothing was changed: {source}"
    )]
    Replication {
        /// Position of the JSON object in the input, starting at 1.
        number: u64,
        /// Why the replication factors are invalid.
        source: ReplicationError,
    },
    /// A pin is too large.
    #[error(
        "object {number} of the input takes {size} bytes, but a pin may take at most {limit}; nothing was changed"
    )]
    TooLarge {
        /// Position of the JSON object in the input, starting at 1.
        number: u64,
        /// Size of the pin as it would be stored, in bytes.
        size: usize,
        /// Maximum allowed size of a pin, in bytes.
        limit: usize,
    },
    /// The store's indexes or counters are inconsistent with its pins.
    #[error(
        "the store's indexes or counters are inconsistent: {mismatches} stored rows do not match the pins"
    )]
    Check {
        /// How many rows do not match.
        mismatches: u64,
    },
}

/// Displays the underlying cause of a `StoreError`, which the error's own `Display` output omits.
struct Cause<'a>(&'a StoreError);

impl std::fmt::Display for Cause<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match std::error::Error::source(self.0) {
            Some(source) => write!(f, ": {source}"),
            None => Ok(()),
        }
    }
}

impl StateError {
    /// Returns whether the error means that the store is damaged.
    pub(crate) fn is_damage(&self) -> bool {
        matches!(
            self,
            Self::Store(StoreError::Damaged { .. })
                | Self::Open(OpenError::Store(StoreError::Damaged { .. }))
        )
    }

    /// Replaces a corruption error with the variant that gives recovery advice for Raft members.
    pub(crate) fn of_member(self) -> Self {
        match self {
            Self::Store(StoreError::Damaged { path, detail })
            | Self::Open(OpenError::Store(StoreError::Damaged { path, detail })) => {
                Self::DamagedMember { path, detail }
            }
            other => other,
        }
    }
}
