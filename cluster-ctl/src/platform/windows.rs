//! Folders, special files and signals on Windows.

use std::{env, fs::FileType, path::PathBuf};

/// The variable that [`config_folder`] needs.
pub(crate) const HOME_VARIABLE: &str = "APPDATA";

/// The exit status of a program that Ctrl-C has ended.
const STATUS_CONTROL_C_EXIT: u32 = 0xC000_013A;

pub(crate) fn config_folder() -> Option<PathBuf> {
    env::var_os(HOME_VARIABLE).map(PathBuf::from)
}

pub(crate) fn cache_folder() -> Option<PathBuf> {
    env::var_os("LOCALAPPDATA").map(PathBuf::from)
}

pub(crate) fn is_pipe(_: FileType) -> bool {
    false
}

pub(crate) fn is_character_device(_: FileType) -> bool {
    false
}

/// A Ctrl-C that was caught, so that the program can clean up.
pub(crate) struct Signal;

impl Signal {
    /// Ends the program as Ctrl-C would have.
    pub(crate) fn end_program(self) -> ! {
        std::process::exit(STATUS_CONTROL_C_EXIT.cast_signed())
    }
}

/// Runs `work`. At Ctrl-C, it is dropped.
pub(crate) async fn until_signal<T>(work: impl Future<Output = T>) -> Result<T, Signal> {
    tokio::select! {
        done = Box::pin(work) => Ok(done),
        Ok(()) = tokio::signal::ctrl_c() => Err(Signal),
    }
}
