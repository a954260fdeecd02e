//! Sends one request for each of many items, and counts the outcomes.

use crate::{failure::Failure, remedy::is_unknown_request, session::Session, text::Text};
use cluster_client::{Client, ClientError};
use futures_util::{StreamExt, stream};
use serde::Serialize;
use std::{
    cell::Cell,
    fmt::Display,
    future::ready,
    io::{self, Write},
    time::Duration,
};
use tokio::time::{Instant, sleep};

/// Concurrent requests share the peer's writes to its disk.
const CONCURRENCY: usize = 64;

/// The `Retry-After` of a busy peer.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// For how long one request is repeated while the peer is busy, or limits a tenant's rate.
const RETRY_LIMIT: Duration = Duration::from_mins(5);

/// Calls `request` for each item, and prints a line such as `unpinned 3, failed 1`, where `verb` is `unpinned`. The items
/// that fail are named on standard error. An error that all further requests would get too ends the batch.
pub(crate) async fn for_each<T: Display>(
    Session { client, output }: &mut Session,
    verb: &str,
    items: &[T],
    request: impl AsyncFn(&Client, &T) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let mut done = 0;
    let mut failed = 0;
    let mut fatal = None;
    let is_stopped = Cell::new(false);
    let mut server_errors_in_a_row = 0;
    // The requests in flight are awaited also after a fatal error, so that the counts are right.
    let mut outcomes = stream::iter(items)
        .take_while(|_| ready(!is_stopped.get()))
        .map(async |item| {
            let deadline = Instant::now() + RETRY_LIMIT;
            loop {
                match request(client, item).await {
                    Err(Failure::Call(error)) if error.code() == 429 && Instant::now() < deadline => {
                        sleep(RETRY_AFTER).await;
                    }
                    outcome => return (item, outcome),
                }
            }
        })
        .buffer_unordered(CONCURRENCY);
    while let Some((item, outcome)) = outcomes.next().await {
        // A cluster without a majority fails each request, and only after a time limit.
        let is_server_error = matches!(&outcome, Err(Failure::Call(error)) if error.code() >= 500);
        server_errors_in_a_row = if is_server_error { server_errors_in_a_row + 1 } else { 0 };
        match outcome {
            Ok(()) => done += 1,
            Err(Failure::Call(error)) if is_fatal(&error) || server_errors_in_a_row >= CONCURRENCY => {
                is_stopped.set(true);
                fatal.get_or_insert(error);
            }
            Err(error) => {
                failed += 1;
                output.note(&format!("{item}: {error}"));
            }
        }
        output.progress().set_message(format!("{verb} {done} of {}", items.len()));
    }
    if let Some(error) = fatal {
        output.note(&format!("stopped early: {verb} {done} of {}", items.len()));
        return Err(error.into());
    }
    output.object(&Summary { verb, done, failed })?;
    outcome(failed, items.len())
}

pub(crate) fn outcome(failed: u64, count: usize) -> Result<(), Failure> {
    match failed {
        0 => Ok(()),
        _ => Err(Failure::client("in a batch", format!("{failed} of {count} failed"))),
    }
}

fn is_fatal(error: &ClientError) -> bool {
    matches!(error.code(), 0 | 401 | 403 | 429) || is_unknown_request(error)
}

#[derive(Serialize)]
struct Summary<'a> {
    #[serde(skip)]
    verb: &'a str,
    done: u64,
    failed: u64,
}

impl Text for Summary<'_> {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "{} {}, failed {}", self.verb, self.done, self.failed)
    }
}
