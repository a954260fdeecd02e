//! The errors of recording a program and of rebuilding its folder.

use super::event::Position;
use std::{io, path::PathBuf};

/// An error while tracing a program or reconstructing its data folder from the trace.
#[derive(Debug, thiserror::Error)]
pub enum PowercutError {
    /// Access to a file or folder failed.
    #[error("cannot {action} {path}: {source}")]
    Io {
        /// The action that failed, such as "create".
        action: &'static str,
        /// The file or folder.
        path: PathBuf,
        /// Why it failed.
        source: io::Error,
    },
    /// A line of the trace is not in the expected form.
    #[error("line {position} of the trace cannot be understood: {text}")]
    Line {
        /// The line number in the trace.
        position: Position,
        /// The start of the line.
        text: String,
    },
    /// The program did something to the folder that the simulation of power cuts does not support.
    #[error("line {position} of the trace does something that the simulation does not support: {call}")]
    Unsupported {
        /// The line number in the trace.
        position: Position,
        /// The call, and the file that it was applied to.
        call: String,
    },
    /// A recorded call uses a file that does not exist or is not open, according to the calls before it.
    #[error("line {position} of the trace does not fit the lines before it: {detail}")]
    LostTrack {
        /// The line number in the trace.
        position: Position,
        /// How the system call contradicts the earlier part of the trace.
        detail: String,
    },
    /// Replaying the whole recording does not reproduce the program's real folder.
    #[error("replaying the recorded calls does not result in the program's real folder: {difference}")]
    Unfaithful {
        /// The first difference between the real folder and the reconstructed one.
        difference: String,
    },
    /// `strace` failed to start the program, or exited unexpectedly.
    #[error("strace failed: {detail}")]
    Strace {
        /// What `strace` printed.
        detail: String,
    },
}

impl PowercutError {
    pub(super) fn io(action: &'static str, path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        move |source| Self::Io { action, path, source }
    }
}
