//! A progress bar for long-running `state` commands, shown only if standard error is a terminal.

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use std::{
    fs::File,
    io::{self, IsTerminal, Read},
    path::Path,
    time::Duration,
};

const DRAW_EVERY: Duration = Duration::from_millis(200);

const BYTES: &str = "{msg} {bar:24} {bytes} of {total_bytes}, {eta} left";
const SOME_BYTES: &str = "{spinner} {msg} {bytes} ({elapsed})";
const PINS: &str = "{msg} {bar:24} {human_pos} of {human_len} pins, {eta} left";
const PINS_AND_SHARDS: &str = "{msg} {bar:24} {human_pos} of {human_len} whole pins and shards, {eta} left";
const LINES: &str = "{msg} {bar:24} {human_pos} of {human_len} lines, {eta} left";
const SOME_LINES: &str = "{spinner} {msg} {human_pos} lines ({elapsed})";
const SOME_ROWS: &str = "{spinner} {msg} {human_pos} rows ({elapsed})";

/// A progress bar on standard error, shown only on a terminal and cleared on drop.
#[derive(Debug)]
pub(crate) struct Progress {
    bar: ProgressBar,
}

impl Progress {
    /// Creates a progress bar for reading `file`. It shows no total if `file` is a pipe or other special file.
    pub(crate) fn of_file(doing: &'static str, file: &File) -> Self {
        let size = file.metadata().ok().filter(|metadata| metadata.is_file()).map(|metadata| metadata.len());
        Self::shown(doing, size, if size.is_some() { BYTES } else { SOME_BYTES })
    }

    /// Creates a progress indicator that counts the bytes read from an input of unknown size.
    pub(crate) fn of_input(doing: &'static str) -> Self {
        Self::shown(doing, None, SOME_BYTES)
    }

    /// Creates a progress bar for writing pins to `file` (`None` for standard output). `pins` is the total, if known.
    pub(crate) fn of_pins(doing: &'static str, pins: Option<u64>, file: Option<&Path>) -> Self {
        // No bar is needed if the pins themselves are printed to the terminal.
        if file.is_none() && io::stdout().is_terminal() {
            return Self { bar: ProgressBar::hidden() };
        }
        Self::shown(doing, pins, if pins.is_some() { PINS } else { SOME_LINES })
    }

    /// Creates a progress bar for writing `pins` pins to a store.
    pub(crate) fn of_pins_to_store(doing: &'static str, pins: u64) -> Self {
        Self::shown(doing, Some(pins), PINS)
    }

    /// Creates a progress bar for the `lines` of an export, each of which may be a pin or a shard.
    pub(crate) fn of_lines(doing: &'static str, lines: u64) -> Self {
        Self::shown(doing, Some(lines), LINES)
    }

    /// Creates a progress indicator that counts the rows written, without a total.
    pub(crate) fn of_rows(doing: &'static str) -> Self {
        Self::shown(doing, None, SOME_ROWS)
    }

    fn shown(doing: &'static str, end: Option<u64>, template: &str) -> Self {
        let bar = ProgressBar::with_draw_target(end, ProgressDrawTarget::stderr())
            .with_style(style(template))
            .with_message(doing);
        if !bar.is_hidden() {
            bar.enable_steady_tick(DRAW_EVERY);
        }
        Self { bar }
    }

    /// Makes a bar of pins say that it counts shards too, if there are any `shards` among its total.
    pub(crate) fn with_shards(self, shards: u64) -> Self {
        if shards > 0 {
            self.bar.set_style(style(PINS_AND_SHARDS));
        }
        self
    }

    /// Changes the text before the bar. Returns false if no bar is shown.
    pub(crate) fn describe(&self, doing: String) -> bool {
        self.bar.set_message(doing);
        !self.bar.is_hidden()
    }

    pub(crate) fn advance(&self, by: u64) {
        self.bar.inc(by);
    }

    /// Wraps `input` so that reading from it advances the progress bar.
    pub(crate) fn reading<R: Read>(&self, input: R) -> impl Read + use<R> {
        self.bar.wrap_read(input)
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

fn style(template: &str) -> ProgressStyle {
    // The fallback is never used: a test checks that all templates are valid.
    ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_templates_are_read() {
        for template in [BYTES, SOME_BYTES, PINS, PINS_AND_SHARDS, LINES, SOME_LINES, SOME_ROWS] {
            ProgressStyle::with_template(template).unwrap();
        }
    }
}
