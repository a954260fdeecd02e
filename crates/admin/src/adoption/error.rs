//! Why a Kubo is not adopted, or only in part.

use cluster_client::{BuildError, ClientError};
use cluster_core::ports::ipfs_connector::IpfsError;
use cluster_kubo::KuboConfigError;
use std::{
    io,
    path::{Path, PathBuf},
};

/// Why Kubo is still needed.
#[derive(Debug, thiserror::Error)]
pub enum AdoptError {
    /// The peer has no node.
    #[error("this command is for a peer with an embedded node, but this peer's content is in Kubo")]
    HasKubo,
    /// The peer cannot be called.
    #[error("the peer needs a REST API on an IP address or a Unix socket")]
    NoApi,
    /// A file cannot be read or written.
    #[error("{path}: {1}", path = .0.display())]
    File(PathBuf, io::Error),
    /// A file lacks what it should have. The text never quotes it, because it may hold a key.
    #[error("{path} has no {1}", path = .0.display())]
    Unreadable(PathBuf, &'static str),
    /// Kubo's address is unknown.
    #[error(
        "found no running Kubo. Start it with `ipfs daemon --offline`, or give its multiaddress with --api"
    )]
    NotRunning,
    /// Something else answers in Kubo's place.
    #[error("what answers at {0} is not the Kubo of this folder. Give its address with --api")]
    OtherProgram(String),
    /// Only a public node has an ID of its own.
    #[error("--peer-id needs a node on the public network: set ipfs_connector.embedded.public")]
    NotPublic,
    /// This file has the key of another Kubo.
    #[error("the node has the peer ID of another Kubo. To give that up, remove {}", .0.display())]
    OtherId(PathBuf),
    /// Its settings or denylists cannot be taken over.
    #[error(transparent)]
    Setup(#[from] crate::SetupError),
    /// Kubo's address cannot be used.
    #[error(transparent)]
    Address(#[from] KuboConfigError),
    /// The peer's address cannot be used.
    #[error(transparent)]
    Client(#[from] BuildError),
    /// Kubo failed.
    #[error("{0}. Kubo must run; run the command again to go on")]
    Kubo(#[from] IpfsError),
    /// The peer failed.
    #[error("{0}. The peer must run, and have room; run the command again to go on")]
    Peer(Box<ClientError>),
    /// Kubo was in use.
    #[error(
        "Kubo's pins, files or names have changed meanwhile. Stop the programs that use it, and run the command again"
    )]
    Changed,
    /// So many problems were printed.
    #[error("not everything can be adopted (problems: {0}). Keep Kubo until you have dealt with them")]
    Incomplete(u64),
    /// The command cannot set itself up.
    #[error("cannot start: {0}")]
    Runtime(io::Error),
}

impl AdoptError {
    pub(super) fn at(path: &Path) -> impl Fn(io::Error) -> Self {
        move |error| Self::File(path.to_owned(), error)
    }
}

impl From<ClientError> for AdoptError {
    fn from(error: ClientError) -> Self {
        Self::Peer(error.into())
    }
}

/// Turns the absence of a file into `None`.
pub(super) fn if_there<T>(path: &Path, read: io::Result<T>) -> Result<Option<T>, AdoptError> {
    match read {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        read => read.map(Some).map_err(AdoptError::at(path)),
    }
}
