//! Command-line parsing and help output that are compatible with Go IPFS Cluster's binaries
//! (reference/cluster-ctl.md#command-lines).
//!
//! A program declares its commands with `clap`. [`Program`] parses the arguments in all forms that Go's programs
//! accept, and [`Stop`] says what to print if there is no command to run.

mod examples;
mod help;
mod manuals;
mod program;
mod reference;
mod rewrite;
mod stop;
mod suggestion;

pub use help::Sections;
pub use manuals::Manuals;
pub use program::{FlagsOfGo, Program};
pub use stop::{GO_CLUSTER_VERSION, SUITE_VERSION, Stop};
