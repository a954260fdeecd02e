//! Splits the body of a bulk request into groups of lines as it arrives.

use axum::body::{Body, BodyDataStream};
use bytes::{Buf, BytesMut};
use cluster_api_server::request_body::BodyError;
use futures_util::{FutureExt, StreamExt};
use http::StatusCode;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// The maximum line length, in bytes. Large enough for any valid pin.
const MAX_LINE: usize = 2 << 20;

/// Maximum number of lines per group. A group's changes run concurrently, so that the store can batch the writes.
const GROUP_LINES: usize = 512;

/// A group of lines is considered full once it reaches this many bytes.
const GROUP_BYTES: usize = 2 << 20;

/// A line number, and either the line's content or the error that stopped reading at that line.
pub(super) type Line = (u64, Result<Vec<u8>, ReadError>);

/// Why the rest of a request was not read.
#[derive(Debug, thiserror::Error)]
pub(super) enum ReadError {
    #[error("the line is longer than {MAX_LINE} bytes; nothing after it was read")]
    TooLong,
    #[error("more than {MAX_LINE} bytes of empty lines follow each other; nothing after them was read")]
    Blank,
    /// The client disconnected, paused for too long, or sent a malformed body.
    #[error("the request was interrupted: {0}; its remaining lines were not processed")]
    Broken(String),
    #[error("the peer is stopping; the remaining lines of the request were not processed")]
    Stopping,
}

impl ReadError {
    /// Returns the HTTP status code to report for this error in the line's outcome.
    pub(super) fn status(&self) -> StatusCode {
        match self {
            Self::TooLong | Self::Blank | Self::Broken(_) => StatusCode::BAD_REQUEST,
            Self::Stopping => StatusCode::SERVICE_UNAVAILABLE,
        }
    }
}

pub(super) struct Lines {
    body: BodyDataStream,
    /// How long the client may pause while the server waits for data.
    timeout: Duration,
    stopping: CancellationToken,
    buffer: BytesMut,
    /// How many bytes at the start of the buffer were already searched for a line ending.
    scanned: usize,
    number: u64,
    /// The bytes of the empty lines since the last other one.
    blank: usize,
    ended: bool,
    unread: Option<ReadError>,
}

impl Lines {
    pub(super) fn new(body: Body, timeout: Duration, stopping: CancellationToken) -> Self {
        Self {
            body: body.into_data_stream(),
            timeout,
            stopping,
            buffer: BytesMut::new(),
            scanned: 0,
            number: 0,
            blank: 0,
            ended: false,
            unread: None,
        }
    }

    /// Waits for one line, then adds any lines already received, up to `GROUP_LINES` and `GROUP_BYTES`. Returns an
    /// empty group at the end of the body.
    pub(super) async fn group(&mut self) -> Vec<Line> {
        let mut group: Vec<Line> = self.next().await.into_iter().collect();
        let size = |(_, line): &Line| line.as_ref().map_or(0, Vec::len);
        let mut bytes: usize = group.iter().map(size).sum();
        while !group.is_empty() && group.len() < GROUP_LINES && bytes < GROUP_BYTES {
            let Some(Some(line)) = self.next().now_or_never() else { break };
            bytes += size(&line);
            group.push(line);
        }
        group
    }

    /// Waits for more of the body or its end.
    ///
    /// # Cancel safety
    /// Nothing is lost when the future is dropped.
    pub(super) async fn fill(&mut self) {
        // The timeout covers only this read: time spent processing earlier lines must not count against the client.
        let read = tokio::select! {
            biased;
            () = self.stopping.cancelled() => Err(ReadError::Stopping),
            read = tokio::time::timeout(self.timeout, self.body.next()) => match read {
                Ok(None) => Ok(None),
                Ok(Some(Ok(data))) => Ok(Some(data)),
                Ok(Some(Err(error))) => Err(ReadError::Broken(error.to_string())),
                Err(_) => Err(ReadError::Broken(BodyError::Late.to_string())),
            },
        };
        match read {
            Ok(Some(data)) => self.buffer.extend_from_slice(&data),
            Ok(None) => self.ended = true,
            Err(unread) => self.give_up(unread),
        }
    }

    /// Waits for the next line that is not empty.
    ///
    /// # Cancel safety
    /// Nothing is lost when the future is dropped.
    async fn next(&mut self) -> Option<Line> {
        loop {
            if let Some(line) = self.take() {
                self.number += 1;
                if line.trim_ascii().is_empty() {
                    self.blank += line.len() + 1;
                    if self.blank > MAX_LINE {
                        self.give_up(ReadError::Blank);
                    }
                    continue;
                }
                self.blank = 0;
                return Some((self.number, Ok(line)));
            }
            if self.ended {
                return self.unread.take().map(|unread| (self.number + 1, Err(unread)));
            }
            if self.buffer.len() > MAX_LINE {
                self.give_up(ReadError::TooLong);
            } else {
                self.fill().await;
            }
        }
    }

    /// Removes a complete line from the buffer. At the end of the body, the last line needs no line ending.
    fn take(&mut self) -> Option<Vec<u8>> {
        if let Some(end) = self.buffer[self.scanned..].iter().position(|byte| *byte == b'\n') {
            let line = self.buffer.split_to(self.scanned + end).to_vec();
            self.buffer.advance(1);
            self.scanned = 0;
            return Some(line);
        }
        self.scanned = self.buffer.len();
        let rest = self.ended && !self.buffer.is_empty();
        rest.then(|| {
            self.scanned = 0;
            self.buffer.split().to_vec()
        })
    }

    fn give_up(&mut self, unread: ReadError) {
        self.ended = true;
        self.unread = Some(unread);
        self.buffer.clear();
        self.scanned = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use futures_util::stream;
    use std::{convert::Infallible, time::Instant};
    use tokio::sync::mpsc;

    const TIMEOUT: Duration = Duration::from_secs(20);

    /// Returns a request body and a sender that feeds it chunk by chunk.
    fn parts() -> (mpsc::Sender<&'static str>, Body) {
        let (sender, receiver) = mpsc::channel(4);
        let parts = stream::unfold(receiver, async |mut receiver: mpsc::Receiver<_>| {
            receiver.recv().await.map(|part| (Ok::<_, Infallible>(part), receiver))
        });
        (sender, Body::from_stream(parts))
    }

    #[tokio::test(start_paused = true)]
    async fn groups_are_limited_in_lines_and_bytes() {
        let stopping = CancellationToken::new();
        let sizes = async |body: String| {
            let mut lines = Lines::new(Body::from(body), TIMEOUT, stopping.clone());
            let mut sizes = Vec::new();
            loop {
                let group = lines.group().await;
                if group.is_empty() {
                    return sizes;
                }
                sizes.push(group.len());
            }
        };
        assert_eq!(sizes("a\n".repeat(GROUP_LINES + 3)).await, [GROUP_LINES, 3]);
        let long = "x".repeat(GROUP_BYTES * 3 / 4) + "\n";
        assert_eq!(sizes(long.repeat(5)).await, [2, 2, 1]);
        assert_eq!(sizes("\n\n".to_owned()).await, [0; 0]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_line_in_many_pieces_is_read_once() {
        const PIECES: usize = 300_000;
        let stopping = CancellationToken::new();
        let pieces = (0..PIECES).map(|_| Ok::<_, Infallible>(Bytes::from_static(b"x")));
        let body = Body::from_stream(stream::iter(pieces));
        let begin = Instant::now();
        let group = Lines::new(body, TIMEOUT, stopping).group().await;
        assert_eq!(group[0].1.as_ref().unwrap().len(), PIECES);
        // Guards against quadratic behaviour: rescanning the whole buffer for each chunk would take minutes, instead of
        // a second or two in a debug build.
        assert!(begin.elapsed() < Duration::from_secs(30), "{:?}", begin.elapsed());
    }

    #[tokio::test(start_paused = true)]
    async fn time_spent_between_reads_does_not_count_against_the_client() {
        let stopping = CancellationToken::new();
        let (sender, receiver) = parts();
        let timeout = Duration::from_millis(300);
        let mut lines = Lines::new(receiver, timeout, stopping);
        sender.send("a\n").await.unwrap();
        assert_eq!(lines.group().await.len(), 1);
        tokio::time::sleep(2 * timeout).await;
        // Send only after the read has started, so that the reader has to wait and an expired timeout would fire.
        let (group, _) = tokio::join!(lines.group(), sender.send("b\n"));
        assert_eq!(group[0].1.as_deref().unwrap(), b"b");
        let late = lines.group().await;
        let error = late[0].1.as_ref().unwrap_err().to_string();
        assert!(error.contains("did not arrive in time"), "{error}");
        assert!(lines.group().await.is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn a_stop_ends_the_reading() {
        let stop = CancellationToken::new();
        let (sender, receiver) = parts();
        let mut lines = Lines::new(receiver, TIMEOUT, stop.clone());
        sender.send("a\n\nhalf").await.unwrap();
        assert_eq!(lines.group().await.len(), 1);
        let (group, ()) = tokio::join!(lines.group(), async { stop.cancel() });
        let (number, unread) = &group[0];
        assert_eq!((*number, unread.as_ref().unwrap_err().status().as_u16()), (3, 503));
        assert!(lines.group().await.is_empty());
    }
}
