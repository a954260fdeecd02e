//! Assembles a peer, starts and stops it, and carries out the commands of `cluster-service` and `cluster-follow`.

pub mod command;
pub mod daemon;
pub mod doctor;
pub mod follow;
pub mod init;
pub mod memory;
mod visiting;

pub use cluster_core::PeerId;
pub use cluster_logging as logging;
pub use cluster_runtime::{print, say};
pub use command::{Command, CommandError, run};
pub use daemon::DaemonError;
