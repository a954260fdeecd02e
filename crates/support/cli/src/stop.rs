//! Early exits from argument parsing, such as `--help` and usage errors.

use std::{
    io::{self, Write},
    process::ExitCode,
};

/// The version that scripts read.
pub const GO_CLUSTER_VERSION: &str = cluster_core::go_cluster_version!();

/// The version of this suite.
pub const SUITE_VERSION: &str = env!("CARGO_PKG_VERSION");

/// Exit code for a command that does not exist.
const UNKNOWN_COMMAND: u8 = 3;

/// The reason the program exits without running a command, along with the message to print.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Stop {
    /// The version line of Go IPFS Cluster.
    Version(String),
    /// Help output. Also used when a command group such as `pin` is given without a subcommand.
    Show(String),
    /// No subcommand was given. Contains the program's help text.
    NoCommand(String),
    /// A usage error. Holds the error message followed by the command's help.
    Usage(String),
    /// The command does not exist.
    UnknownCommand {
        /// The unrecognized command name.
        name: String,
        /// The path of the parent command; empty at the top level.
        group: Vec<String>,
        /// The text to print.
        text: String,
    },
}

impl Stop {
    /// Prints the text and returns the exit code: 0 for `Version`, `Show` and `NoCommand`, 1 for `Usage`, 3 for `UnknownCommand`
    /// (reference/cluster-ctl.md#exit-codes-and-errors).
    pub fn report(&self) -> ExitCode {
        match self {
            Self::Version(text) => {
                let status = print(io::stdout().lock(), text, ExitCode::SUCCESS);
                // Scripts for Go IPFS Cluster read the standard output, so our own version stays out of it.
                print(io::stderr().lock(), &format!("ipfs-cluster-rs {SUITE_VERSION}\n"), status)
            }
            Self::Show(text) | Self::NoCommand(text) => print(io::stdout().lock(), text, ExitCode::SUCCESS),
            Self::Usage(text) => print(io::stdout().lock(), text, ExitCode::FAILURE),
            Self::UnknownCommand { text, .. } => {
                print(io::stderr().lock(), text, ExitCode::from(UNKNOWN_COMMAND))
            }
        }
    }
}

/// Prints a text, and returns the given exit code.
pub(crate) fn print(mut out: impl Write, text: &str, code: ExitCode) -> ExitCode {
    // Ignore write errors: a closed pipe is not a failure, and there is nowhere to report any other error.
    let _ = out.write_all(text.as_bytes());
    code
}
