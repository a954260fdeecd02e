//! Failures of commands, and how they are printed (reference/cluster-ctl.md#exit-codes-and-errors).

use crate::{exit::Exit, output::Output, remedy, text::plain};
use cluster_client::{ClientError, api_types::Error};
use std::{fmt::Display, io, process::ExitCode};

/// Why a command failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    /// Something failed in this program, not at the server. Printed to standard error.
    #[error("error {doing}: {problem}")]
    Client {
        /// What the program was doing, such as "parsing path"; may be empty.
        doing: &'static str,
        problem: String,
    },
    /// A request failed. Its error object is printed to standard output.
    #[error(transparent)]
    Call(#[from] ClientError),
    /// A request failed while standard output is taken by content. Printed to standard error.
    #[error("error getting: {}", error_object(.0).message)]
    Download(ClientError),
    /// A timeout expired. The message matches Go IPFS Cluster's.
    #[error("error {doing}: context deadline exceeded")]
    Deadline {
        /// The action that timed out, for the error message.
        doing: &'static str,
    },
    /// `health content` has printed that a pin lacks copies, or `backup verify` what the cluster has lost.
    #[error("the content is not safe")]
    NotSafe,
    /// A command has printed why its verdict is not known.
    #[error("the verdict is not known")]
    NotKnown,
    #[error("error writing output: {0}")]
    Output(#[from] io::Error),
}

impl Failure {
    pub(crate) fn client(doing: &'static str, problem: impl Display) -> Self {
        Self::Client { doing, problem: problem.to_string() }
    }

    fn exit(&self) -> Exit {
        match self {
            Self::Call(error) | Self::Download(error) if error.code() != 0 => Exit::Server,
            Self::Client { .. } | Self::Call(_) | Self::Download(_) => Exit::Client,
            Self::Deadline { .. } => Exit::Deadline,
            Self::NotSafe => Exit::NotSafe,
            Self::NotKnown => Exit::NotKnown,
            // The reader of the output has closed the pipe, as `head` does. That is not an error.
            Self::Output(error) if error.kind() == io::ErrorKind::BrokenPipe => Exit::Success,
            Self::Output(_) => Exit::Client,
        }
    }

    /// Prints the failure and returns the exit code.
    pub(crate) fn report(self, output: &mut Output) -> ExitCode {
        let exit = self.exit();
        match &self {
            Self::Call(error) => {
                let printed = output.object(&error_object(error)).and_then(|()| output.flush());
                if printed.is_err() {
                    return exit.into();
                }
                if let Some(remedy) = remedy::of_refusal(error).filter(|_| !output.is_json()) {
                    eprint_line(&remedy);
                }
            }
            Self::Output(error) if error.kind() == io::ErrorKind::BrokenPipe => {}
            Self::NotSafe | Self::NotKnown => drop(output.flush()),
            other => eprint_line(other),
        }
        exit.into()
    }

    /// Prints the failure to standard error as plain text. For failures that occur before an `Output` exists.
    pub(crate) fn report_as_text(self) -> ExitCode {
        eprint_line(&self);
        self.exit().into()
    }
}

/// Returns the error object to print, with a troubleshooting hint appended to the message if there is one.
fn error_object(error: &ClientError) -> Error {
    let mut object = error.to_object();
    object.message += remedy::for_connection(error).unwrap_or_default();
    object
}

/// Writes lines to standard error. Ignores errors, because there is nowhere to report them.
pub(crate) fn eprint_line(text: &dyn Display) {
    use io::Write;
    let _ = text.to_string().split('\n').try_for_each(|line| writeln!(io::stderr(), "{}", plain(line)));
}

impl crate::text::Text for Error {
    fn write_text(&self, out: &mut dyn io::Write) -> io::Result<()> {
        writeln!(out, "An error occurred:")?;
        writeln!(out, "  Code: {}", self.code)?;
        writeln!(out, "  Message: {}", self.message)
    }
}
