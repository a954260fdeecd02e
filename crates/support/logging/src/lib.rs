//! Logs to standard error, with levels per component (reference/cluster-service.md#command-lines,
//! reference/observability.md#logs).

mod json_lines;
mod levels;
mod line_buffer;
mod named_peers;
mod status_line;

pub use levels::{LogLevelError, LogLevels};
pub use status_line::StatusLine;

use cluster_config::Environment;
use cluster_core::pasted::bare;
use json_lines::JsonLines;
use line_buffer::{LineBuffer, Lines};
use std::{
    io::{self, IsTerminal, Stderr},
    sync::{Arc, OnceLock},
};
use tracing_subscriber::{layer::SubscriberExt, registry::Registry, util::SubscriberInitExt};

/// Why logging cannot start.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// The list of log levels cannot be parsed.
    #[error(transparent)]
    Levels(#[from] LogLevelError),
    /// The log writer thread could not be spawned.
    #[error("cannot start the thread that writes the log: {0}")]
    Thread(#[source] io::Error),
}

/// The buffer for this process's log lines.
static LINES: OnceLock<Arc<LineBuffer<Stderr>>> = OnceLock::new();

/// Writes all buffered lines. To be called before the process ends or prints its last message.
pub fn flush() {
    if let Some(lines) = LINES.get() {
        lines.flush();
    }
}

/// Initialises logging for the process; later calls have no effect. Lines below warning level are buffered, so call
/// [`flush`] before exiting. `levels` is the value of `--loglevel`, and falls back to `IPFS_CLUSTER_LOG_LEVEL`, then
/// `GOLOG_LOG_LEVEL`. `GOLOG_LOG_FMT` selects `json`, `color` or `nocolor`.
///
/// # Errors
/// The levels cannot be parsed, or the writer thread cannot be spawned.
pub fn start(levels: Option<&str>, debug: bool, environment: &Environment) -> Result<(), LogError> {
    let text = levels.or_else(|| environment.text("IPFS_CLUSTER_LOG_LEVEL")).map(str::to_owned);
    // `GOLOG_LOG_LEVEL` uses `component=level`; convert it to the `component:level` syntax of `--loglevel`.
    let general = || environment.text("GOLOG_LOG_LEVEL").map(|text| text.replace('=', ":"));
    let text = text.or_else(general).unwrap_or_default();
    let levels = if debug { LogLevels::debug() } else { LogLevels::parse(bare(&text))? };
    for component in levels.overwritten() {
        eprintln!("overwriting existing {component} log level");
    }
    let format = bare(environment.text("GOLOG_LOG_FMT").unwrap_or_default());
    let color = match format {
        "color" => true,
        "nocolor" => false,
        _ => io::stderr().is_terminal(),
    };
    let registry = Registry::default().with(levels.targets());
    let buffer = match LINES.get() {
        Some(buffer) => Arc::clone(buffer),
        None => {
            let started = LineBuffer::start(io::stderr()).map_err(LogError::Thread)?;
            Arc::clone(LINES.get_or_init(|| started))
        }
    };
    let lines = tracing_subscriber::fmt::layer().with_writer(Lines(buffer));
    // This fails only if a subscriber is already installed, for example by another peer in the same process.
    let _ = match format {
        "json" => registry.with(lines.event_format(JsonLines)).try_init(),
        _ => registry.with(lines.with_ansi(color).fmt_fields(named_peers::NamedPeers)).try_init(),
    };
    Ok(())
}
