//! Limits the size of request bodies and the time that they take.
//!
//! The limits of tower-http answer with a fixed text, and do not drain a body that the handler ignores. Clients need
//! errors in the format of the API, and a connection that stays usable: see the test `the_size_of_bodies_is_limited`.

use crate::{
    reply::{ErrorForm, Reply},
    reverse_proxy,
};
use axum::{
    body::Body,
    extract::{Request, State},
    middleware::Next,
};
use bytes::Bytes;
use http::{Extensions, HeaderValue, StatusCode, Version, header, request::Parts};
use http_body::{Body as _, Frame, SizeHint};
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

/// How long to keep draining a rejected request's body. Closing a connection with unread bytes resets it, and the
/// client could lose the response.
const LINGER: Duration = Duration::from_secs(2);

/// How an endpoint reads the body of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BodyUse {
    /// The body is unused. The server drains it so that the connection can be reused.
    Ignored,
    /// The server buffers the whole body before calling the handler.
    Whole,
    /// The handler receives the body as a stream, with no size limit.
    Streamed,
}

/// Why a body was not read to its end. The connection cannot be used again after such an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum BodyError {
    #[error("the body of the request is larger than {limit} bytes")]
    TooLarge { limit: u64 },
    #[error("the body of the request did not arrive in time")]
    Late,
    /// The body is malformed, or the client disconnected.
    #[error("the body of the request cannot be read")]
    Broken,
}

impl BodyError {
    /// Returns the HTTP status for this error.
    pub fn status(self) -> StatusCode {
        match self {
            Self::TooLarge { .. } => StatusCode::PAYLOAD_TOO_LARGE,
            Self::Late => StatusCode::REQUEST_TIMEOUT,
            Self::Broken => StatusCode::BAD_REQUEST,
        }
    }
}

/// [`within_limit`] as a layer.
pub async fn limit(State(rules): State<(BodyUse, ErrorForm)>, request: Request, next: Next) -> Reply {
    within_limit(rules, request, |request| next.run(request)).await
}

/// Drains, buffers or passes on the body of a request.
pub(crate) async fn within_limit<F: Future<Output = Reply>>(
    (usage, error): (BodyUse, ErrorForm),
    mut request: Request,
    next: impl FnOnce(Request) -> F,
) -> Reply {
    if request.body().is_end_stream() {
        return next(request).await;
    }
    if usage == BodyUse::Streamed {
        let reply = match reverse_proxy::is_relayed(&request) {
            true => Box::pin(reverse_proxy::answer_after_upload(request, next)).await,
            false => next(request).await,
        };
        // The rest of a refused upload was not read, so the connection cannot be used again.
        return if reply.status().is_success() { reply } else { close(reply) };
    }
    let timeout = BodyTimeout::of(request.extensions());
    let reading = read(std::mem::take(request.body_mut()), usage == BodyUse::Whole);
    match tokio::time::timeout(timeout, reading).await.unwrap_or(Err(BodyError::Late)) {
        Ok(body) => next(request.map(|_| body)).await,
        Err(cause) => close(error(cause.status(), &cause.to_string())),
    }
}

/// Reads a body to the end. Unless `keep` is set, discards the data and returns an empty body.
async fn read(mut body: Body, keep: bool) -> Result<Body, BodyError> {
    let limit = if keep { MAX_WHOLE } else { MAX_IGNORED };
    let mut kept = Vec::new();
    let mut total = 0;
    while body.size_hint().lower().saturating_add(total) <= limit {
        let Some(frame) = body.frame().await else { return Ok(kept.into()) };
        let data = frame.map_err(|_| BodyError::Broken)?.into_data().unwrap_or_default();
        total += data.len() as u64;
        if keep {
            kept.extend_from_slice(&data);
        }
    }
    Err(BodyError::TooLarge { limit })
}

fn close(mut reply: Reply) -> Reply {
    reply.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    reply
}

/// Timeout for reading a request body or, if it is streamed, for each read.
#[derive(Debug, Clone, Copy)]
pub struct BodyTimeout(Duration);

impl BodyTimeout {
    pub(crate) fn new(timeout: Option<Duration>) -> Self {
        Self(timeout.unwrap_or(DEFAULT_TIMEOUT))
    }

    /// Returns the timeout of the request that has these extensions.
    pub fn of(extensions: &Extensions) -> Duration {
        extensions.get::<Self>().map_or(DEFAULT_TIMEOUT, |timeout| timeout.0)
    }
}

/// Returns whether the client waits for `100 Continue` before it sends the body. hyper sends that as soon as the server
/// starts to read the body.
pub fn expects_continue(head: &Parts) -> bool {
    let expected = head.headers.get(header::EXPECT);
    head.version == Version::HTTP_11
        && expected.is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"100-continue"))
}

/// A request body. If dropped early, it keeps draining the client's data in the background, for at most [`LINGER`].
pub(crate) struct Upload {
    /// `None` after the end of the body.
    body: Option<Incoming>,
    /// Whether the client sends the body, rather than waiting for `100 Continue`.
    is_sending: bool,
}

impl Upload {
    pub(crate) fn wrap(head: &Parts, body: Incoming) -> Body {
        if body.is_end_stream() {
            return Body::empty();
        }
        Body::new(Self { body: Some(body), is_sending: !expects_continue(head) })
    }
}

impl http_body::Body for Upload {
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
        // The Tokio runtime may already be gone if the body is dropped during process exit.
        if let Some(mut body) = self.body.take_if(|body| self.is_sending && !body.is_end_stream())
            && let Ok(runtime) = Handle::try_current()
        {
            let draining = async move { while let Some(Ok(_)) = body.frame().await {} };
            runtime.spawn(tokio::time::timeout(LINGER, draining));
        }
    }
}
