//! Followers: peers that use a configuration published by a cluster's operator, and replicate its pinset without ever
//! changing it (reference/cluster-follow.md).
//!
//! Each followed cluster has a subfolder, named after the cluster, in the configuration folder.

mod error;
mod figures;
mod first_sync;
mod gateway;
mod info;
mod init;
mod limits;
mod list;
mod remove;
mod renew;
mod run;
mod stop;
mod time_left;

pub use error::FollowError;
pub use figures::SyncFigures;
pub use info::{Info, SourceState, info};
pub use init::{InitFollower, init};
pub use limits::Limits;
pub use list::{line, list_stored};
pub use remove::{RemoveAnswer, remove};
pub use renew::init_or_renew;
pub use run::run;
pub use stop::{StopAnswer, stop};

use cluster_config::{
    Config, ConfigFiles, Environment, ExecutionLock, FOLLOWER_NODE, HttpApiConfig, LockCause, LockError,
    Lookup,
};
use std::{
    fs, io,
    path::{Path, PathBuf},
};

/// File name of the REST API's socket.
const SOCKET: &str = "api-socket";

/// A handle to a follower's folder, which may not have been initialised yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Follower {
    program: &'static str,
    name: String,
    base: PathBuf,
}

impl Follower {
    /// Creates a handle for the follower of cluster `name`, stored under `folder`. `program` is the executable's name,
    /// used in messages that suggest a command to run.
    ///
    /// # Errors
    /// The name is empty, begins with a dot, or contains `/` or a zero byte.
    pub fn new(program: &'static str, folder: &Path, name: &str) -> Result<Self, FollowError> {
        let is_good = !name.is_empty() && !name.starts_with('.') && !name.contains(['/', '\0']);
        if !is_good {
            return Err(FollowError::Name { name: name.to_owned() });
        }
        let folder = std::path::absolute(folder)
            .map_err(|source| FollowError::Folder { path: folder.to_owned(), source })?;
        Ok(Self { program, name: name.to_owned(), base: folder.join(name) })
    }

    /// Makes the files that root creates belong to the follower's user.
    pub fn write_as_its_user(&self) {
        crate::command::write_as_peer(
            self.base.parent().filter(|_| !self.base.exists()).unwrap_or(&self.base),
        );
    }

    /// Returns the name of the program, for messages.
    pub fn program(&self) -> &'static str {
        self.program
    }

    /// Returns the name of the cluster.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the folder of this follower.
    pub fn base(&self) -> &Path {
        &self.base
    }

    /// Returns the path of the REST API's socket. An environment variable can make the API listen elsewhere.
    pub fn socket(&self) -> PathBuf {
        self.base.join(SOCKET)
    }

    /// Checks that the follower is initialised.
    ///
    /// # Errors
    /// The follower is not initialised.
    pub fn check_initialized(&self) -> Result<(), FollowError> {
        if has_configuration(&self.base) {
            return Ok(());
        }
        Err(FollowError::NotInitialized { program: self.program, name: self.name.clone() })
    }

    /// Returns whether the follower has an embedded node, and so needs no IPFS daemon.
    pub fn has_node(&self) -> bool {
        self.base.join(FOLLOWER_NODE).exists()
    }

    fn load(&self, environment: &Environment, lookup: Lookup) -> Result<Config, FollowError> {
        Config::load_follower(
            &self.base,
            &self.socket_text()?,
            environment,
            lookup,
            crate::daemon::read_public_file,
        )
        .map_err(|source| FollowError::Config { path: self.base.clone(), source })
    }

    /// Locks the follower's folder. Fails immediately if it is already locked.
    fn lock(&self) -> Result<ExecutionLock, FollowError> {
        let program = self.program;
        let name = self.name.clone();
        ExecutionLock::acquire(&self.base).map_err(|LockError { path, cause }| match cause {
            LockCause::Held => FollowError::Held { path, program, name },
            cause => FollowError::Lock { path, cause, program },
        })
    }

    /// Returns the settings of this follower's REST API, which listens on a Unix socket unless an environment variable
    /// sets another address.
    ///
    /// # Errors
    /// An environment variable is not valid.
    pub fn api(&self, environment: &Environment) -> Result<Option<HttpApiConfig>, FollowError> {
        Ok(self.defaults(environment)?.restapi)
    }

    /// Builds the configuration used until the cluster's is loaded: the defaults, overridden by environment variables.
    fn defaults(&self, environment: &Environment) -> Result<Config, FollowError> {
        Config::initial_follower(&self.base, &self.socket_text()?, environment)
            .map_err(FollowError::Environment)
    }

    fn socket_text(&self) -> Result<String, FollowError> {
        let socket = self.socket();
        let text = socket.to_str().map(str::to_owned);
        text.ok_or(FollowError::PathText { path: socket })
    }
}

/// Lists the initialised followers in a folder, sorted by name.
///
/// # Errors
/// The folder cannot be read. A folder that does not exist has no followers.
pub fn find_all(folder: &Path) -> Result<Vec<String>, FollowError> {
    let failed = |source| FollowError::Folder { path: folder.to_owned(), source };
    let entries = match fs::read_dir(folder) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(failed(error)),
    };
    let mut names = Vec::new();
    for entry in entries {
        let entry = entry.map_err(failed)?;
        let name = entry.file_name().into_string();
        if let Ok(name) = name
            && !name.starts_with('.')
            && has_configuration(&entry.path())
        {
            names.push(name);
        }
    }
    names.sort();
    Ok(names)
}

/// Returns whether `base` has at least one configuration file. Having both TOML and JSON is reported later, on load.
fn has_configuration(base: &Path) -> bool {
    !matches!(ConfigFiles::of(base).existing(), Err(cluster_config::ConfigError::Missing { .. }))
}
