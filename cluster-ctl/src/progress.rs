//! The progress line for long-running commands. It is drawn on standard error, and only if that is a terminal.

use crate::{size::si_size, text::plain};
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};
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

    /// Returns what shows the progress of an upload.
    pub(crate) fn upload_meter(&self) -> UploadMeter {
        UploadMeter { bar: self.bar.clone(), counts: Arc::default() }
    }

    /// Switches to showing download progress. Returns a callback to call with the size of each block.
    pub(crate) fn count_download(&self) -> impl Fn(u64) + use<> {
        self.bar.set_style(style(DOWNLOADING));
        let bar = self.bar.clone();
        move |bytes| bar.inc(bytes)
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

/// Counts the bytes of an upload, and shows them.
#[derive(Clone)]
pub(crate) struct UploadMeter {
    bar: ProgressBar,
    counts: Arc<Mutex<UploadCounts>>,
}

#[derive(Default, Clone, Copy)]
struct UploadCounts {
    total: Option<u64>,
    is_incremental: bool,
    sent: u64,
    skipped: u64,
    /// What earlier attempts have sent.
    sent_before: u64,
}

impl UploadMeter {
    /// Begins an attempt. `total` is the size of the content, if known.
    pub(crate) fn begin(&self, total: Option<u64>, is_incremental: bool) {
        let mut counts = self.counts.lock();
        let sent_before = counts.sent_before + counts.sent;
        *counts = UploadCounts { total, is_incremental, sent: 0, skipped: 0, sent_before };
        drop(counts);
        let plain = if total.is_some() { SENDING_OF } else { SENDING };
        self.bar.set_style(style(if is_incremental { READING_OF } else { plain }));
        self.bar.reset();
        total.inspect(|total| self.bar.set_length(*total));
        self.show();
    }

    pub(crate) fn on_sent(&self, bytes: u64) {
        let mut counts = self.counts.lock();
        counts.sent += bytes;
        if !counts.is_incremental {
            self.bar.inc(bytes);
            if counts.total == Some(counts.sent) {
                self.bar.set_style(style(SENT));
            }
        }
    }

    pub(crate) fn on_skipped(&self, bytes: u64) {
        self.counts.lock().skipped += bytes;
    }

    /// Brings the line of an incremental upload up to date.
    pub(crate) fn show(&self) {
        self.bar.set_position(self.handled());
        self.bar.set_message(self.summary());
    }

    pub(crate) fn on_all_read(&self) {
        self.show();
        self.bar.set_style(style(READ));
    }

    /// Returns the bytes that this attempt has sent or left out.
    pub(crate) fn handled(&self) -> u64 {
        let counts = self.counts.lock();
        counts.sent + counts.skipped
    }

    /// Returns the bytes that all attempts have sent.
    pub(crate) fn sent(&self) -> u64 {
        let counts = self.counts.lock();
        counts.sent + counts.sent_before
    }

    pub(crate) fn summary(&self) -> String {
        let sent = self.sent();
        let handled = self.handled();
        format!("{} sent, {} already there", si_size(sent), si_size(handled.saturating_sub(sent)))
    }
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
