//! The error type returned by `cluster-service` commands.

use crate::{
    daemon::DaemonError,
    init::{InitError, JoinError, PromptError},
};
use cluster_admin::{AdoptError, MoveError, OnlineExportError, StateError};
use cluster_config::{ConfigError, ConvertError, IdentityError, LockError, OpenApiError};
use cluster_core::ports::ipfs_connector::IpfsError;

/// Why a command failed. Each message starts with the step that failed.
#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    /// The base folder cannot be locked, usually because another process is using it.
    #[error("obtaining execution lock: {0}")]
    Lock(#[from] LockError),
    /// `state export` found the folder locked, and the fallback of exporting through the running peer's REST API failed
    /// too.
    #[error(
        "obtaining execution lock: {lock} Exporting through the REST API of the running peer failed too: {why}"
    )]
    LockedExport {
        /// Why the lock cannot be taken.
        lock: LockError,
        /// Why the export through the API failed.
        why: OnlineExportError,
    },
    /// The configuration is invalid or cannot be read.
    #[error("loading configurations: {0}")]
    Config(#[from] ConfigError),
    /// A key of the configuration cannot be read.
    #[error("reading the configuration: {0}")]
    GetKey(cluster_config::KeyError),
    /// Keys of the configuration cannot be changed.
    #[error("changing the configuration: {0}")]
    ChangeKeys(#[from] cluster_config::KeyError),
    /// The configuration cannot be converted between TOML and JSON.
    #[error("converting the configuration: {0}")]
    Convert(#[from] ConvertError),
    /// Standard output cannot be written.
    #[error("writing standard output: {source}")]
    Print {
        /// The underlying I/O error.
        source: std::io::Error,
    },
    /// The identity is not valid.
    #[error("loading identity: {0}")]
    Identity(#[from] IdentityError),
    /// An API would be reachable from other machines without a password.
    #[error("checking the configuration: {0}")]
    OpenApi(#[from] OpenApiError),
    /// `init` failed.
    #[error("{0}")]
    Init(InitError),
    /// The user was asked for confirmation, but gave no answer.
    #[error("asking for confirmation: {0}")]
    Prompt(#[from] PromptError),
    /// An address in `--bootstrap` is not valid.
    #[error(
        "parsing --bootstrap: {address:?}: {reason}; expected a multiaddress such as /ip4/192.0.2.1/tcp/9096/p2p/<peer ID>, or /dnsaddr/<domain>"
    )]
    Bootstrap {
        /// The invalid address.
        address: String,
        /// What is wrong with the address.
        reason: String,
    },
    /// The file that `init --join` has left is not valid.
    #[error("joining: {0}")]
    JoinFile(JoinError),
    /// The stored state cannot be used or changed.
    #[error("{doing}: {error}")]
    State {
        /// The operation that failed, used as the prefix of the message.
        doing: &'static str,
        /// Why the command failed.
        error: StateError,
    },
    /// `ipfs adopt` failed.
    #[error("adopting Kubo: {0}")]
    Adopt(#[from] AdoptError),
    /// `ipfs move` failed.
    #[error("moving content: {0}")]
    Move(#[from] MoveError),
    /// A command for the embedded node failed.
    #[error("{doing}: {error}")]
    Node {
        /// The operation that failed, used as the prefix of the message.
        doing: &'static str,
        /// Why the command failed.
        error: NodeCommandError,
    },
    /// A `state crdt` command was run on a Raft peer. The message matches Go IPFS Cluster's.
    #[error(": crdt subcommands can only be run on peers initialized with crdt consensus")]
    NoCrdt,
    /// The peer failed to start or to shut down cleanly.
    #[error("{0}")]
    Daemon(#[from] DaemonError),
}

/// Why a command for the embedded node failed.
#[derive(Debug, thiserror::Error)]
pub enum NodeCommandError {
    /// The peer has no node.
    #[error("this command is for a peer with an embedded node, but this peer's content is in Kubo")]
    HasKubo,
    /// The pinset cannot be read.
    #[error(transparent)]
    State(#[from] StateError),
    /// The files for programs cannot be written.
    #[error(transparent)]
    Link(#[from] cluster_admin::LinkError),
    /// A copy of the content is not whole, or cannot be checked.
    #[error(transparent)]
    Copy(#[from] cluster_admin::CopyError),
    /// The pinset cannot be accepted.
    #[error(transparent)]
    Trust(#[from] cluster_admin::TrustError),
    /// The node failed.
    #[error(transparent)]
    Node(#[from] IpfsError),
}
