//! Reads request bodies. If an endpoint ignores the body, it is drained so that the connection can be reused.

use bytes::{Bytes, BytesMut};
use http::{StatusCode, Version, header, request::Parts};
use http_body::{Body, Frame, SizeHint};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use std::{
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};
use tokio::runtime::Handle;

/// The maximum request body size, in bytes, for endpoints that discard the body.
const MAX_IGNORED: u64 = 1 << 20;

/// Maximum size of a buffered body, in bytes; enough for a `POST /peers` with hundreds of addresses. Kept small because
/// bodies are buffered before authentication.
const MAX_WHOLE: u64 = 64 << 10;

/// Default timeout for reading a request body.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);

/// How long to keep draining a rejected request's body, so that the client receives the response (see [`linger`]).
const LINGER: Duration = Duration::from_secs(2);

/// Why a body was not read to its end. The connection cannot be used again after such an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum BodyError {
    #[error("the body of the request is larger than {limit} bytes")]
    TooLarge { limit: u64 },
    #[error("the body of the request did not arrive in time")]
    Late,
    /// The body is malformed, or the client disconnected.
    #[error("the body of the request cannot be read")]
    Broken,
}

impl BodyError {
    pub(crate) fn status(self) -> StatusCode {
        match self {
            Self::TooLarge { .. } => StatusCode::PAYLOAD_TOO_LARGE,
            Self::Late => StatusCode::REQUEST_TIMEOUT,
            Self::Broken => StatusCode::BAD_REQUEST,
        }
    }
}

/// Reads a body to the end. Unless `keep` is set, discards the data and returns an empty buffer.
pub(crate) async fn read(body: Incoming, keep: bool, timeout: Option<Duration>) -> Result<Bytes, BodyError> {
    if body.is_end_stream() {
        return Ok(Bytes::new());
    }
    read_to_end(body, keep, timeout.unwrap_or(DEFAULT_TIMEOUT)).await
}

async fn read_to_end(mut body: Incoming, keep: bool, timeout: Duration) -> Result<Bytes, BodyError> {
    let limit = if keep { MAX_WHOLE } else { MAX_IGNORED };
    if body.size_hint().lower() > limit {
        linger(body);
        return Err(BodyError::TooLarge { limit });
    }
    let mut kept = BytesMut::new();
    let reading = async {
        let mut total = 0;
        while let Some(frame) = body.frame().await {
            let frame = frame.map_err(|_| BodyError::Broken)?;
            let Ok(data) = frame.into_data() else { continue };
            total += data.len() as u64;
            if total > limit {
                return Err(BodyError::TooLarge { limit });
            }
            if keep {
                kept.extend_from_slice(&data);
            }
        }
        Ok(kept.freeze())
    };
    let outcome = tokio::time::timeout(timeout, reading).await.unwrap_or(Err(BodyError::Late));
    if matches!(outcome, Err(BodyError::TooLarge { .. })) {
        linger(body);
    }
    outcome
}

/// Timeout for each read from a streamed request body.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BodyTimeout(pub(crate) Duration);

impl BodyTimeout {
    pub(crate) fn new(timeout: Option<Duration>) -> Self {
        Self(timeout.unwrap_or(DEFAULT_TIMEOUT))
    }
}

/// Returns whether the client waits for `100 Continue` before it sends the body. hyper sends that as soon as the server
/// starts to read the body.
pub(crate) fn expects_continue(head: &Parts) -> bool {
    let expected = head.headers.get(header::EXPECT);
    head.version == Version::HTTP_11
        && expected.is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"100-continue"))
}

/// A streamed request body with no size limit. If dropped early, it keeps draining the client's data in the background
/// for a limited time (see [`linger`]).
pub(crate) struct Upload {
    /// `None` after the end of the body.
    body: Option<Incoming>,
    /// Whether the client sends the body, rather than waiting for `100 Continue`.
    is_sending: bool,
}

impl Upload {
    pub(crate) fn new(head: &Parts, body: Incoming) -> Self {
        Self { body: Some(body), is_sending: !expects_continue(head) }
    }
}

impl Body for Upload {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        self.is_sending = true;
        let Some(body) = &mut self.body else { return Poll::Ready(None) };
        let frame = ready!(Pin::new(body).poll_frame(context));
        if !matches!(frame, Some(Ok(_))) {
            self.body = None;
        }
        Poll::Ready(frame.map(|frame| frame.map_err(|_| BodyError::Broken)))
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(Incoming::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        self.body.as_ref().map_or(SizeHint::with_exact(0), Incoming::size_hint)
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        if let Some(body) = self.body.take_if(|body| self.is_sending && !body.is_end_stream()) {
            linger(body);
        }
    }
}

/// Reads and discards the rest of a body in the background while the response is sent. Closing a connection with unread
/// bytes resets it, and the client could lose the response.
fn linger(mut body: Incoming) {
    // The Tokio runtime may already be gone if the body is dropped during process exit.
    if let Ok(runtime) = Handle::try_current() {
        runtime.spawn(tokio::time::timeout(
            LINGER,
            async move { while let Some(Ok(_)) = body.frame().await {} },
        ));
    }
}
