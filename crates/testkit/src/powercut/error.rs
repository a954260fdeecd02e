//! The errors of recording a program and of rebuilding its folder.

use super::event::Position;
use std::{io, path::PathBuf};

/// Why a recording or a rebuilt folder cannot be made or trusted.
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
        /// Number of the line.
        position: Position,
        /// The start of the line.
        text: String,
    },
    /// The program did something to the folder that the simulation of power cuts does not support.
    #[error("line {position} of the trace does something that the simulation does not support: {call}")]
    Unsupported {
        /// Number of the line.
        position: Position,
        /// The call, and the file that it was applied to.
        call: String,
    },
    /// A recorded call uses a file that does not exist or is not open, according to the calls before it.
    #[error("line {position} of the trace does not fit the lines before it: {detail}")]
    LostTrack {
        /// Number of the line.
        position: Position,
        /// The contradiction.
        detail: String,
    },
    /// Replaying the whole recording does not reproduce the program's real folder.
    #[error("replaying the recorded calls does not result in the program's real folder: {difference}")]
    Unfaithful {
        /// The first difference.
        difference: String,
    },
    /// `strace` did not start the program, or ended by itself.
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
