//! A locked base folder, with its configuration and identity.

use crate::{Config, identity::Identity, lock::ExecutionLock};
use std::path::PathBuf;

/// A locked base folder with everything that the daemon and the state commands need. Dropping it releases the lock.
#[derive(Debug)]
pub struct Prepared {
    /// The folder that holds the peer's configuration, identity and state.
    pub base: PathBuf,
    /// Configuration.
    pub config: Config,
    /// Identity.
    pub identity: Identity,
    /// The lock on `base`, released on drop.
    pub lock: ExecutionLock,
}
