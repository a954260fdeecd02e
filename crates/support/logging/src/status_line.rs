//! A line on a terminal that is updated in place.

use super::{
    LINES,
    line_buffer::{ERASE_LINE, LineBuffer},
};
use cluster_config::Environment;
use rustix::{fd::AsFd, termios::tcgetwinsize};
use std::{
    io::{self, IsTerminal, Stderr, Write},
    sync::Arc,
};

/// The width assumed if the terminal does not report one.
const USUAL_WIDTH: usize = 80;

/// A terminal line that is updated in place, below any log output. It is erased on drop.
#[derive(Debug)]
pub struct StatusLine(Place);

#[derive(Debug)]
enum Place {
    /// Draw the status line on standard error, below the log output.
    BelowLog(Arc<LineBuffer<Stderr>>),
    /// Draw the status line on standard output, which nothing else writes to while the line is shown.
    Output,
}

impl StatusLine {
    /// Creates a status line, or returns `None` if there is no terminal that can erase text. Logging must already be
    /// initialised.
    pub fn on_terminal(environment: &Environment) -> Option<Self> {
        if environment.text("TERM").is_none_or(|kind| kind == "dumb") {
            return None;
        }
        if io::stderr().is_terminal() {
            return Some(Self(Place::BelowLog(Arc::clone(LINES.get()?))));
        }
        // Construct `Self` lazily, because its `Drop` writes to standard output.
        io::stdout().is_terminal().then(|| Self(Place::Output))
    }

    /// Replaces the status with `text`, truncated to the terminal's width.
    pub fn show(&self, text: &str) {
        match &self.0 {
            Place::BelowLog(lines) => lines.show_status(&fitted(text, width(io::stderr()))),
            Place::Output => write(&format!("{ERASE_LINE}{}", fitted(text, width(io::stdout())))),
        }
    }

    /// Replaces the status line with a final message that is not erased.
    pub fn finish(self, text: &str) {
        match &self.0 {
            Place::BelowLog(lines) => lines.push(format!("{text}\n").as_bytes(), true),
            Place::Output => write(&format!("{ERASE_LINE}{text}\n")),
        }
    }
}

impl Drop for StatusLine {
    fn drop(&mut self) {
        match &self.0 {
            Place::BelowLog(lines) => lines.show_status(""),
            Place::Output => write(ERASE_LINE),
        }
    }
}

fn write(text: &str) {
    let mut out = io::stdout().lock();
    // Ignore errors: a failed write means that the terminal is gone.
    let _ = out.write_all(text.as_bytes()).and_then(|()| out.flush());
}

fn width(terminal: impl AsFd) -> usize {
    tcgetwinsize(terminal)
        .ok()
        .map(|size| usize::from(size.ws_col))
        .filter(|width| *width > 0)
        .unwrap_or(USUAL_WIDTH)
}

/// Truncates `text` to fit on one line of a terminal that is `width` columns wide.
fn fitted(text: &str, width: usize) -> String {
    // Leave the last column empty, because filling it would wrap the cursor to the next line.
    let room = width.saturating_sub(1);
    if text.chars().count() <= room {
        return text.to_owned();
    }
    text.chars().take(room.saturating_sub(1)).chain(['…']).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_stays_within_its_line() {
        assert_eq!(fitted("12345", 6), "12345");
        assert_eq!(fitted("12345", 5), "123…");
        assert_eq!(fitted("äöüßé", 5), "äöü…");
        assert_eq!(fitted("12345", 1), "…");
    }
}
