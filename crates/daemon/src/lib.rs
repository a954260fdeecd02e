//! Assembles a peer: configuration, identity, lock, logging, and the commands of `cluster-service` and
//! `cluster-follow`.

pub mod command;
pub mod config;
mod content;
pub mod daemon;
pub mod doctor;
pub mod follow;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
pub mod identity;
pub mod init;
pub mod lock;
pub mod logging;
pub mod memory;
mod pin_adoption;
mod prepared;
pub mod printing;
pub mod state;
mod visiting;

pub use cluster_core::PeerId;
pub use command::{Command, CommandError, run};
pub use config::{Config, ConfigError, Environment, program_folder};
pub use daemon::DaemonError;
pub use identity::{Identity, IdentityError};
pub use lock::{ExecutionLock, LockError};
