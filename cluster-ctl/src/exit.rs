//! Exit codes (reference/cluster-ctl.md#exit-codes-and-errors).

use std::process::ExitCode;

/// The result of a command, as an exit code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Exit {
    /// The command succeeded.
    Success,
    /// An argument is not valid, no host could be reached, or something failed in this program.
    Client,
    /// The server answered with an error.
    Server,
    /// A pin has fewer living copies than its minimum.
    NotSafe,
    /// It is not known whether the content is safe, or whether a peer can be switched off.
    NotKnown,
    /// The time limit of `--wait-timeout` passed.
    Deadline,
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(match exit {
            Exit::Success => 0u8,
            Exit::Client => 1,
            Exit::Server => 2,
            Exit::NotSafe => 3,
            Exit::NotKnown => 4,
            Exit::Deadline => 62,
        })
    }
}
