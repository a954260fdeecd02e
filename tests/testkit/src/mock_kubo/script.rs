//! Scripts with which tests control how the mock responds.

use bytes::Bytes;
use std::time::Duration;
use tokio::sync::watch;

/// Describes a mock response: its initial delay, its progress lines (`pin/add` only), and how it ends.
#[derive(Debug, Clone, Default)]
pub struct Script {
    /// The mock does nothing until the sender of this is dropped.
    pub held: Option<watch::Receiver<()>>,
    /// How long the mock then waits before it starts responding.
    pub delay: Duration,
    /// The progress updates to stream before the final result.
    pub progress: Vec<Step>,
    /// How the answer ends.
    pub end: End,
}

/// One progress update in a scripted response.
#[derive(Debug, Clone, Copy)]
pub struct Step {
    /// How long to wait after the previous update before sending this one.
    pub after: Duration,
    /// The cumulative block count to report.
    pub blocks: u64,
    /// Bytes fetched so far. `None` omits the field, as Kubo did before version 0.40.
    pub bytes: Option<u64>,
}

/// How a scripted response ends.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum End {
    /// Completes normally, as Kubo would.
    #[default]
    Proper,
    /// Hangs forever. Data that was already sent still reaches the client.
    Hang,
    /// Responds with this HTTP status and body, unless the response has already started.
    Status(u16, Vec<u8>),
    /// Responds with status 500 and Kubo's error object. Acts like [`End::Trailer`] if the response has already
    /// started.
    Error(String),
    /// Ends with this message in the `X-Stream-Error` trailer.
    Trailer(String),
    /// Writes a JSON error object to the body, then ends the body normally.
    ErrorLine(String),
    /// Ends without an error, but omits the last JSON object (`pin/add`) or the second half of the list (`pin/ls`,
    /// `repo/gc`).
    Early,
    /// Ends without an HTTP error, but in the middle of a JSON object.
    HalfObject,
    /// Drop the connection before sending the final JSON object.
    Break,
    /// Sends these bytes instead of Kubo's response.
    Garbage(Vec<u8>),
    /// Repeats these bytes forever.
    Endless(Bytes),
}

impl Script {
    /// Creates a script that responds normally after `delay`.
    pub fn after(delay: Duration) -> Self {
        Self { delay, ..Self::default() }
    }

    /// Creates a script that responds immediately and finishes with `end`.
    pub fn ending(end: End) -> Self {
        Self { end, ..Self::default() }
    }

    /// Adds `count` progress lines, sent at intervals of `every`. Each line raises the reported block count by one and
    /// the byte count by `bytes`.
    #[must_use]
    pub fn with_progress(mut self, count: u64, every: Duration, bytes: Option<u64>) -> Self {
        let steps = (1..=count).map(|n| Step { after: every, blocks: n, bytes: bytes.map(|b| b * n) });
        self.progress.extend(steps);
        self
    }
}
