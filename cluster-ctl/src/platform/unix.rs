//! Folders, special files and signals on Linux and macOS.

use futures_util::future::select_all;
use signal_hook::low_level::emulate_default_handler;
use std::{
    env,
    fs::{self, FileType},
    os::unix::fs::FileTypeExt,
    path::PathBuf,
};
use tokio::signal::unix::{SignalKind, signal};

/// The variable that [`config_folder`] needs.
pub(crate) const HOME_VARIABLE: &str = "HOME";

/// Not below the home of the user database: a script that clears its environment gets no context.
pub(crate) fn config_folder() -> Option<PathBuf> {
    Some(PathBuf::from(env::var_os(HOME_VARIABLE)?).join(".config"))
}

pub(crate) fn cache_folder() -> Option<PathBuf> {
    let chosen = env::var_os("XDG_CACHE_HOME").map(PathBuf::from).filter(|folder| folder.is_absolute());
    chosen.or_else(|| Some(PathBuf::from(env::var_os(HOME_VARIABLE)?).join(".cache")))
}

pub(crate) fn is_pipe(kind: FileType) -> bool {
    kind.is_fifo()
}

pub(crate) fn is_character_device(kind: FileType) -> bool {
    kind.is_char_device()
}

/// A signal that was caught, so that the program can clean up.
pub(crate) struct Signal(i32);

impl Signal {
    /// Ends the program as the signal would have.
    pub(crate) fn end_program(self) -> ! {
        _ = emulate_default_handler(self.0);
        std::process::exit(128 + self.0)
    }
}

/// Runs `work`. At a signal, it is dropped.
pub(crate) async fn until_signal<T>(work: impl Future<Output = T>) -> Result<T, Signal> {
    let kinds = [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup(), SignalKind::quit()];
    let listen = |kind: SignalKind| Some((kind.as_raw_value(), signal(kind).ok()?));
    let mut signals = Vec::from_iter(kinds.into_iter().filter(|kind| !is_ignored(*kind)).filter_map(listen));
    if signals.is_empty() {
        return Ok(work.await);
    }
    let next = signals
        .iter_mut()
        .map(|(number, signal)| Box::pin(async { signal.recv().await.map_or(0, |()| *number) }));
    tokio::select! {
        done = Box::pin(work) => Ok(done),
        (number, ..) = select_all(next) => Err(Signal(number)),
    }
}

/// Returns whether the program was started to outlive this signal, as by `nohup`. A handler would undo that.
fn is_ignored(kind: SignalKind) -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask =
        status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    // Only Linux says so. Elsewhere, `nohup` is assumed.
    mask.map_or(kind == SignalKind::hangup(), |mask| (mask >> (kind.as_raw_value() - 1)) & 1 == 1)
}
