//! Errors of `init`.

use super::prompt::PromptError;
use cluster_config::{ConfigError, IdentityError, LockError, PasswordError, SourceUrlError};
use cluster_core::secret::SecretError;
use std::{io, path::PathBuf};

/// Why `init` failed. Each message starts with the step that failed, and contains no secrets.
#[derive(Debug, thiserror::Error)]
pub enum InitError {
    /// The value of `--consensus` is not recognised.
    #[error("choosing consensus: {0}")]
    Consensus(UnknownChoice),
    /// The value of `--datastore` is not recognised.
    #[error("choosing datastore: {0}")]
    Datastore(UnknownChoice),
    /// `--public` was given for a peer with Kubo.
    #[error("choosing the network: --public needs --ipfs embedded; Kubo has its own settings")]
    PublicKubo,
    /// No certificate can be ordered.
    #[error("--console needs --domain, or an invitation as a member from a peer that has one")]
    ConsoleWithoutDomain,
    /// Kubo has its own folder.
    #[error("--disk needs --ipfs embedded")]
    DisksWithoutNode,
    /// No certificate can be had for a name of `--domain`.
    #[error("checking --domain: {0}")]
    Domain(String),
    /// The value of `--format` is not recognised.
    #[error("choosing format: {0}")]
    Format(UnknownChoice),
    /// The URL given for a remote configuration is invalid.
    #[error("choosing configuration: the source is not a URL such as https://example.org/service.json: {0}")]
    Source(#[from] SourceUrlError),
    /// An address in `--peers` is not valid.
    #[error("parsing --peers: {found:?} is not {expected}", expected = cluster_core::Named::EXPECTED)]
    Peer {
        /// The invalid address.
        found: String,
    },
    /// `--peers` has a `/dnsaddr` address, but initial Raft members need explicit peer IDs.
    #[error(
        "parsing --peers: {found:?} has no peer ID: the address of each initial Raft member must end in /p2p/<peer ID>"
    )]
    MemberByDomain {
        /// The `/dnsaddr` address.
        found: String,
    },
    /// The base folder cannot be locked, usually because another process is using it.
    #[error("obtaining execution lock: {0}")]
    Lock(#[from] LockError),
    /// The folder has a configuration that must not be overwritten.
    #[error("writing configuration: {0}")]
    Existing(#[from] ConfigError),
    /// An environment variable has an invalid value.
    #[error("reading the environment: {0}")]
    Environment(#[source] ConfigError),
    /// The user was asked for confirmation, but did not answer.
    #[error("asking for confirmation: {0}")]
    Prompt(#[from] PromptError),
    /// The invitation does not work.
    #[error("joining: {0}")]
    Join(#[from] super::join::JoinError),
    /// The users and passwords cannot be read.
    #[error("reading --credentials-file: {0}")]
    Credentials(String),
    /// The passwords of an existing peer cannot be changed.
    #[error("setting the password: {0}")]
    Password(#[source] PasswordError),
    /// No secret was entered.
    #[error("reading cluster secret: {0}")]
    AskSecret(#[source] PromptError),
    /// The secret is not valid.
    #[error("reading cluster secret: {0}")]
    Secret(#[from] SecretError),
    /// The OS random number generator failed.
    #[error("generating cluster secret: {0}")]
    Random(#[source] io::Error),
    /// The system has no free port.
    #[error("choosing free ports: {0}")]
    Ports(#[source] io::Error),
    /// The identity is not valid, or cannot be written.
    #[error("creating identity: {0}")]
    Identity(#[from] IdentityError),
    /// A file or folder cannot be written.
    #[error("writing {}: {source}", path.display())]
    Write {
        /// Path of the file or folder.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
}

/// A flag's value is not one of the allowed choices.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{found:?} is unknown; choose {known}")]
pub struct UnknownChoice {
    /// The value that was given.
    pub found: String,
    /// The valid choices.
    pub known: &'static str,
}
