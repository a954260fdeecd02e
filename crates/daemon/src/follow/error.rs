//! Errors of the `cluster-follow` commands.

use crate::{daemon::DaemonError, init::PromptError};
use cluster_admin::StateError;
use cluster_config::{ConfigError, IdentityError, LockCause, SourceUrlError};
use cluster_kubo::KuboConfigError;
use std::{io, path::PathBuf, time::Duration};

/// Why a `cluster-follow` command failed.
#[derive(Debug, thiserror::Error)]
pub enum FollowError {
    /// `--public` was given for a follower with Kubo.
    #[error("--public needs --ipfs embedded; Kubo has its own settings")]
    PublicKubo,
    /// The invitation cannot be read or used.
    #[error(transparent)]
    Invitation(#[from] crate::init::JoinError),
    /// The invitation would make the follower a trusted peer.
    #[error(
        "this token is for a trusted peer (`cluster-service init --join`). Ask the host for that of `cluster-ctl followers open`"
    )]
    MemberToken,
    /// A path is given, but leads to no token.
    #[error("that file is missing, or has no token. For a configuration, give its URL")]
    NoTokenFile,
    /// The name of the cluster is empty, begins with a dot, or contains `/` or a zero byte.
    #[error("{name:?} is not a valid cluster name: use a name that has no / and does not start with a dot")]
    Name {
        /// The name that was given.
        name: String,
    },
    /// The follower is not initialised.
    #[error(
        "This cluster peer has not been initialized.\n\nRun \"{program} {name} init <template_URL>\" to initialize it."
    )]
    NotInitialized {
        /// Name of the program.
        program: &'static str,
        /// Name of the cluster.
        name: String,
    },
    /// The token has another secret, and comes from a peer that the follower does not trust.
    #[error(
        "this token has another cluster secret, and is from the peer {peer}, which \"{name}\" does not trust. Nothing was changed. \
         For another cluster, choose another name. If the host was rebuilt, run `{program} \"{name}\" remove` first"
    )]
    OtherHost {
        /// Name of the program.
        program: &'static str,
        /// Name of the cluster.
        name: String,
        /// The peer that invites.
        peer: Box<cluster_core::PeerId>,
    },
    /// A file beside the identity cannot be read.
    #[error(transparent)]
    SideFile(#[from] cluster_config::SideFileError),
    /// The follower exists already.
    #[error(
        "Configuration for this cluster already exists.\nPlease delete {} if you wish to re-initialize.",
        path.display()
    )]
    Exists {
        /// Folder of the follower.
        path: PathBuf,
    },
    /// `init` was given no URL.
    #[error("configuration URL not provided")]
    NoUrl,
    /// The configuration's URL or the gateway is not a valid URL.
    #[error("{what} is not valid: {reason}; a valid example is {expected}")]
    Url {
        /// Which URL is invalid: the configuration's or the gateway's.
        what: &'static str,
        /// What is wrong with the URL.
        reason: SourceUrlError,
        /// An example of a valid URL.
        expected: &'static str,
    },
    /// A folder cannot be read or written.
    #[error("{}: {source}", path.display())]
    Folder {
        /// Path of the folder.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The API socket's path is not valid UTF-8, so it cannot be used in a multiaddress.
    #[error(
        "cannot create the API socket: the path {} is not valid UTF-8; choose another folder with --config",
        path.display()
    )]
    PathText {
        /// Path of the socket.
        path: PathBuf,
    },
    /// An environment variable has an invalid value.
    #[error("reading the environment: {0}")]
    Environment(#[source] ConfigError),
    /// The configuration is invalid or cannot be loaded.
    #[error("reading the configurations in {}: {source}", path.display())]
    Config {
        /// Folder of the follower.
        path: PathBuf,
        /// Why the configuration cannot be loaded.
        source: ConfigError,
    },
    /// The identity is not valid.
    #[error("loading identity: {0}")]
    Identity(#[from] IdentityError),
    /// The follower's folder is locked by the running peer or by another command.
    #[error(
        "obtaining execution lock: lock {}: {}. The follower peer for \"{name}\" is running already, or another \
         command uses its folder. To stop the follower, run: {program} {name} stop",
        path.display(), LockCause::Held
    )]
    Held {
        /// The lock file.
        path: PathBuf,
        /// Name of the program.
        program: &'static str,
        /// Name of the cluster.
        name: String,
    },
    /// Locking the folder failed for a reason other than contention, such as missing permissions.
    #[error(
        "obtaining execution lock: lock {}: {cause}. Make sure that the folder is writable for the user running {program}.",
        path.display()
    )]
    Lock {
        /// The lock file.
        path: PathBuf,
        /// Why the lock cannot be taken.
        cause: LockCause,
        /// Name of the program.
        program: &'static str,
    },
    /// The IPFS daemon's address cannot be used.
    #[error("configuring the IPFS connector: {0}")]
    Ipfs(#[from] KuboConfigError),
    /// The IPFS daemon did not answer in time.
    #[error(
        "timed out waiting for IPFS to be available: {node}: {cause}. Start the IPFS daemon (ipfs daemon), or set \
         the environment variable CLUSTER_IPFSHTTP_NODEMULTIADDRESS to its API address. With --ipfs embedded, a \
         follower needs no daemon"
    )]
    NoIpfs {
        /// Address of the IPFS daemon.
        node: String,
        /// The error from the last attempt to reach the IPFS daemon.
        cause: String,
    },
    /// A signal stopped the command before the peer had started.
    #[error("received {signal}: startup was cancelled")]
    Interrupted {
        /// Name of the signal.
        signal: &'static str,
    },
    /// A thread or signal handler failed.
    #[error("a thread or signal handler of this process failed: {0}")]
    Runtime(#[source] io::Error),
    /// The peer failed to start or to shut down cleanly.
    #[error("{0}")]
    Daemon(#[from] DaemonError),
    /// The stored pins cannot be read.
    #[error("cannot read the stored pins: {0}")]
    State(#[from] StateError),
    /// The output cannot be written.
    #[error("cannot write the list of pins: {0}")]
    Output(#[source] io::Error),
    /// The user was asked for confirmation, but did not answer.
    #[error("asking for confirmation: {0}")]
    Prompt(#[from] PromptError),
    /// The running peer cannot be stopped.
    #[error("cannot stop the running peer: {0}")]
    Stop(#[source] io::Error),
    /// The peer's process was told to stop, but did not exit in time.
    #[error("the peer was told to stop, but process {pid} still runs after {}s: see its log", limit.as_secs())]
    StillRunning {
        /// ID of the peer's process.
        pid: i32,
        /// How long this command has waited.
        limit: Duration,
    },
}
