//! The progress line for long-running commands. It is drawn on standard error, and only if that is a terminal.

use crate::{size::si_size, text::plain};
use cluster_transfer::UploadProgress;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use std::time::Duration;
use tokio::task::JoinHandle;

/// How long a command must run before the progress line appears. Most commands finish sooner.
const SHOW_AFTER: Duration = Duration::from_secs(1);

const DRAW_EVERY: Duration = Duration::from_millis(200);

const WAITING: &str = "{spinner} {msg} ({elapsed})";
const FETCHING: &str = "{spinner} {wide_msg} ({elapsed})";
const FETCHING_OF: &str = "{spinner} {bar:12} {wide_msg} ({elapsed})";
const RECEIVING: &str = "{spinner} {human_pos} received ({elapsed})";
const SENDING: &str = "{spinner} {decimal_bytes} sent, {decimal_bytes_per_sec} ({elapsed})";
const SENDING_OF: &str =
    "{spinner} {bar:20} {decimal_bytes} of {decimal_total_bytes} sent, {decimal_bytes_per_sec}, {eta} left";
const DOWNLOADING: &str =
    "{spinner} {decimal_bytes} received and verified, {decimal_bytes_per_sec} ({elapsed})";
const SENT: &str = "{spinner} all {decimal_bytes} sent, waiting for the peers to store them ({elapsed})";
const READING_OF: &str = "{spinner} {bar:20} {msg}, {eta} left";
const READ: &str = "{spinner} {msg}, waiting for the copies ({elapsed})";

#[derive(Debug)]
pub(crate) struct Progress {
    bar: ProgressBar,
    /// The task that makes the progress line visible after [`SHOW_AFTER`].
    shows: Option<JoinHandle<()>>,
}

impl Progress {
    /// Creates a progress line that is initially hidden.
    pub(crate) fn new() -> Self {
        let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::hidden())
            .with_style(style(WAITING))
            .with_message("waiting for an answer");
        Self { bar, shows: None }
    }

    /// Starts a timer that shows the progress line if the command is still running after [`SHOW_AFTER`].
    pub(crate) fn begin(&mut self) {
        let bar = self.bar.clone();
        self.shows = Some(tokio::spawn(async move {
            tokio::time::sleep(SHOW_AFTER).await;
            bar.set_draw_target(ProgressDrawTarget::stderr());
            if !bar.is_hidden() {
                bar.enable_steady_tick(DRAW_EVERY);
            }
        }));
    }

    /// Sets the message that tells the user what the command is waiting for.
    pub(crate) fn set_message(&self, text: impl Into<String>) {
        self.bar.set_style(style(WAITING));
        self.bar.set_message(plain(&text.into()).into_owned());
    }

    /// Shows how far a peer is with a pin, with a bar if its bytes and their total are known.
    pub(crate) fn set_fetch(&self, text: &str, bytes_of_total: Option<(u64, u64)>) {
        self.bar.set_style(style(if bytes_of_total.is_some() { FETCHING_OF } else { FETCHING }));
        let (bytes, total) = bytes_of_total.unwrap_or_default();
        self.bar.set_length(total);
        self.bar.set_position(bytes);
        self.bar.set_message(plain(text).into_owned());
    }

    /// Increments the count of received objects, which is shown when stdout is redirected.
    pub(crate) fn received(&self) {
        if self.bar.position() == 0 {
            self.bar.set_style(style(RECEIVING));
        }
        self.bar.inc(1);
    }

    pub(crate) fn begin_upload(&self, progress: &UploadProgress) {
        let whole = if progress.total.is_some() { SENDING_OF } else { SENDING };
        self.bar.set_style(style(if progress.is_incremental { READING_OF } else { whole }));
        self.bar.reset();
        progress.total.inspect(|total| self.bar.set_length(*total));
        self.set_uploaded(progress);
    }

    pub(crate) fn set_uploaded(&self, progress: &UploadProgress) {
        self.bar.set_position(progress.handled);
        self.bar.set_message(upload_summary(progress));
    }

    /// Shows that an upload only waits for the peers.
    pub(crate) fn end_upload(&self, progress: &UploadProgress) {
        self.set_uploaded(progress);
        self.bar.set_style(style(if progress.is_incremental { READ } else { SENT }));
    }

    pub(crate) fn set_downloaded(&self, bytes: u64) {
        self.bar.set_style(style(DOWNLOADING));
        self.bar.set_position(bytes);
    }

    /// Hides the progress line while `print` writes to the terminal.
    pub(crate) fn suspend<T>(&self, print: impl FnOnce() -> T) -> T {
        self.bar.suspend(print)
    }

    /// Clears the progress line permanently.
    pub(crate) fn end(&mut self) {
        if let Some(shows) = self.shows.take() {
            shows.abort();
            self.bar.finish_and_clear();
        }
    }
}

pub(crate) fn upload_summary(progress: &UploadProgress) -> String {
    let already_there = progress.handled.saturating_sub(progress.sent);
    format!("{} sent, {} already there", si_size(progress.sent), si_size(already_there))
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.end();
    }
}

fn style(template: &str) -> ProgressStyle {
    // The fallback is never used: a unit test checks that every template is valid.
    ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_spinner())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_templates_are_valid() {
        for template in [
            WAITING,
            FETCHING,
            FETCHING_OF,
            RECEIVING,
            SENDING,
            SENDING_OF,
            SENT,
            DOWNLOADING,
            READING_OF,
            READ,
        ] {
            ProgressStyle::with_template(template).unwrap();
        }
    }
}
