//! Sends HTTP requests to the daemon and reads the responses (status, streamed body and trailers) within a deadline.

use crate::{
    answer::ErrorAnswer,
    config::{KuboConfig, KuboConfigError},
    lines::{Lines, MAX_LINE},
    metrics::KuboMetrics,
    throttle::Throttle,
    transport::{Part, ResponseBody, Transport},
};
use bytes::{Bytes, BytesMut};
use cluster_core::ports::ipfs_connector::IpfsError;
use futures_util::stream;
use http::{
    HeaderMap, HeaderValue, StatusCode,
    header::{AUTHORIZATION, CONTENT_LENGTH, CONTENT_TYPE},
};
use opentelemetry::{
    Context, KeyValue, global,
    trace::{SpanKind, Status, TraceContextExt, Tracer},
};
use opentelemetry_http::HeaderInjector;
use reqwest::Body;
use std::{convert::Infallible, time::Duration};
use tokio::time::Instant;

/// Maximum number of bytes read from the body of an error response.
pub(crate) const MAX_ERROR_BODY: usize = 4 * 1024;

/// The default size limit, in bytes, for a response that consists of a single JSON object.
pub(crate) const MAX_BODY: usize = 1024 * 1024;

/// A call's deadline, and whether missing it is reported as a timeout or as a stall.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Deadline {
    /// The instant at which the call times out.
    pub(crate) at: Instant,
    after: Duration,
    stall: bool,
}

impl Deadline {
    /// Creates a deadline `after` from now. Missing it is reported as a timeout.
    pub(crate) fn within(after: Duration) -> Self {
        Self { at: later(after), after, stall: false }
    }

    /// Creates a deadline for the next progress report, `after` from now. Missing it is reported as a stall.
    pub(crate) fn progress_within(after: Duration) -> Self {
        Self { at: later(after), after, stall: true }
    }

    /// Returns the earlier of two deadlines.
    pub(crate) fn sooner(self, other: Self) -> Self {
        if other.at < self.at { other } else { self }
    }
}

/// Returns `now + after`, or a century from now if the addition overflows.
fn later(after: Duration) -> Instant {
    let now = Instant::now();
    now.checked_add(after).unwrap_or(now + Duration::from_hours(24 * 36_500))
}

/// The low-level HTTP client for the daemon's RPC API.
#[derive(Debug)]
pub(crate) struct Rpc {
    transport: Transport,
    authorization: Option<HeaderValue>,
    node: String,
    throttle: Throttle,
    metrics: Option<KuboMetrics>,
}

impl Rpc {
    /// Sets up the client; opens no connection.
    pub(crate) fn new(config: &KuboConfig) -> Result<Self, KuboConfigError> {
        Ok(Self {
            transport: Transport::new(config)?,
            authorization: config.api_secret.as_ref().map(|secret| secret.header()),
            node: match crate::endpoint::Endpoint::from_multiaddr(&config.node) {
                Ok(endpoint) if endpoint.is_proxied() => {
                    format!("{} through a proxy (see HTTP_PROXY and NO_PROXY)", config.node)
                }
                _ => config.node.to_string(),
            },
            throttle: Throttle::new(),
            metrics: None,
        })
    }

    /// Counts requests in `metrics` from now on.
    pub(crate) fn measure(&mut self, metrics: KuboMetrics) {
        self.metrics = Some(metrics);
    }

    /// Sends a request and waits for the response headers, converting an error status to an [`IpfsError`]. `path` is
    /// everything after `/api/v0/`, with its arguments already encoded.
    pub(crate) async fn open<'a>(
        &'a self,
        path: &'a str,
        deadline: Deadline,
    ) -> Result<Answer<'a>, IpfsError> {
        self.execute(path, deadline, HeaderMap::new(), None).await
    }

    /// Like [`Rpc::open`], but uploads a file that consists of `pieces`. Calls `on_sent` as each piece goes out.
    pub(crate) async fn upload<'a>(
        &'a self,
        path: &'a str,
        deadline: Deadline,
        mut pieces: Vec<Bytes>,
        on_sent: impl Fn() + Send + 'static,
    ) -> Result<Answer<'a>, IpfsError> {
        let boundary = format!("{:032x}", rand::random::<u128>());
        let head = format!(
            "--{boundary}\r\nContent-Disposition: form-data; name=\"file\"; filename=\"file\"\r\n\
             Content-Type: application/octet-stream\r\n\r\n"
        );
        pieces.insert(0, head.into());
        pieces.push(format!("\r\n--{boundary}--\r\n").into());
        let content_type = HeaderValue::try_from(format!("multipart/form-data; boundary={boundary}"))
            .map_err(|error| self.unreachable(path, error.to_string()))?;
        // A known length spares the daemon the decoding of a chunked body.
        let length: usize = pieces.iter().map(Bytes::len).sum();
        let headers = HeaderMap::from_iter([(CONTENT_TYPE, content_type), (CONTENT_LENGTH, length.into())]);
        let pieces = pieces.into_iter().inspect(move |_| on_sent()).map(Ok::<_, Infallible>);
        self.execute(path, deadline, headers, Some(Body::wrap_stream(stream::iter(pieces)))).await
    }

    async fn execute<'a>(
        &'a self,
        path: &'a str,
        deadline: Deadline,
        mut headers: HeaderMap,
        body: Option<Body>,
    ) -> Result<Answer<'a>, IpfsError> {
        if let Some(secret) = &self.authorization {
            headers.insert(AUTHORIZATION, secret.clone());
        }
        let span = traced(path, &mut headers);
        let request = async {
            self.throttle.pass().await;
            let began = Instant::now();
            let response = self.transport.post(path, headers, body).await;
            if let Some(metrics) = &self.metrics {
                let status = response.as_ref().ok().map(|(status, _)| status.as_u16());
                metrics.answered(status, began.elapsed());
            }
            response
        };
        let (status, body) = match tokio::time::timeout_at(deadline.at, request).await {
            // The deadline may have passed while the call was throttled because the daemon is unreachable. In that
            // case, report the connection error rather than a timeout.
            Err(_) => match self.throttle.last_error() {
                Some(cause) => return Err(self.unreachable(path, cause)),
                None => return Err(self.too_late(path, deadline)),
            },
            Ok(Err(cause)) => {
                self.throttle.failed(&cause);
                span.span().set_status(Status::error(cause.clone()));
                return Err(self.unreachable(path, cause));
            }
            Ok(Ok(response)) => {
                self.throttle.answered();
                response
            }
        };
        span.span().set_attribute(KeyValue::new("http.response.status_code", i64::from(status.as_u16())));
        let mut answer = Answer { rpc: self, path, body, lines: Lines::default(), _span: span };
        if status == StatusCode::OK { Ok(answer) } else { Err(answer.refusal(status, deadline).await) }
    }

    /// Makes the error for a call that missed its deadline.
    pub(crate) fn too_late(&self, path: &str, deadline: Deadline) -> IpfsError {
        let node = self.node.clone();
        let path = path.to_owned();
        let after = deadline.after;
        if deadline.stall {
            IpfsError::Stalled { node, path, after }
        } else {
            IpfsError::Timeout { node, path, after }
        }
    }

    /// Makes the error for an answer that is not in the expected form.
    pub(crate) fn bad_answer(&self, path: &str, cause: impl Into<String>) -> IpfsError {
        IpfsError::BadAnswer { node: self.node.clone(), path: path.to_owned(), cause: cause.into() }
    }

    fn unreachable(&self, path: &str, cause: String) -> IpfsError {
        IpfsError::Unreachable { node: self.node.clone(), path: path.to_owned(), cause }
    }
}

/// Starts the trace span of a call (reference/observability.md#traces) and passes its context on to the daemon. Does
/// nothing if no traces are collected.
fn traced(path: &str, headers: &mut HeaderMap) -> Context {
    if !cluster_runtime::collects_traces() {
        return Context::new();
    }
    let caller = Context::current();
    let tracer = global::tracer("ipfshttp");
    let span = tracer.span_builder("request").with_kind(SpanKind::Client);
    let context = caller.with_span(tracer.build_with_context(span, &caller));
    if context.span().is_recording() {
        let name = path.split('?').next().unwrap_or_default().to_owned();
        context.span().update_name(format!("ipfs {name}"));
    }
    global::get_text_map_propagator(|format| format.inject_context(&context, &mut HeaderInjector(headers)));
    context
}

/// A streaming `200 OK` response from the daemon. Dropping it before the body is fully read closes the connection.
#[derive(Debug)]
pub(crate) struct Answer<'a> {
    rpc: &'a Rpc,
    path: &'a str,
    body: ResponseBody,
    lines: Lines,
    /// Keeps the request's trace span open until the response is dropped.
    _span: Context,
}

impl Answer<'_> {
    /// Returns the next line, or `None` once the response has ended cleanly.
    pub(crate) async fn next_line(&mut self, deadline: Deadline) -> Result<Option<Bytes>, IpfsError> {
        loop {
            match self.lines.next_line() {
                Ok(Some(line)) => return Ok(Some(line)),
                Ok(None) => {}
                Err(_) => return Err(self.bad(format!("a line is longer than {MAX_LINE} bytes"))),
            }
            match self.next_piece(deadline).await? {
                Some(piece) => self.lines.push(&piece),
                None => return Ok(self.lines.rest()),
            }
        }
    }

    /// Reads the whole response body, failing if it exceeds `limit` bytes.
    pub(crate) async fn whole(mut self, deadline: Deadline, limit: usize) -> Result<Bytes, IpfsError> {
        let mut whole = BytesMut::new();
        while let Some(piece) = self.next_piece(deadline).await? {
            if whole.len() + piece.len() > limit {
                return Err(self.bad(format!("it is longer than {limit} bytes")));
            }
            whole.extend_from_slice(&piece);
        }
        Ok(whole.freeze())
    }

    /// Makes the error for an answer that is not in the expected form.
    pub(crate) fn bad(&self, cause: impl Into<String>) -> IpfsError {
        self.rpc.bad_answer(self.path, cause)
    }

    /// Wraps an error message that the daemon sent mid-stream, after it had already responded with status 200.
    pub(crate) fn api(&self, message: String) -> IpfsError {
        IpfsError::from_daemon(self.path.to_owned(), StatusCode::OK.as_u16(), message)
    }

    async fn next_piece(&mut self, deadline: Deadline) -> Result<Option<Bytes>, IpfsError> {
        match tokio::time::timeout_at(deadline.at, self.body.next()).await {
            Err(_) => Err(self.rpc.too_late(self.path, deadline)),
            Ok(Err(cause)) => Err(self.rpc.unreachable(self.path, cause)),
            Ok(Ok(Part::Data(piece))) => Ok(Some(piece)),
            Ok(Ok(Part::End)) => Ok(None),
            Ok(Ok(Part::Failed(message))) => Err(self.api(message)),
        }
    }

    /// Converts an HTTP error response into an `IpfsError` (reference/behaviour.md#calls-to-ipfs).
    async fn refusal(&mut self, status: StatusCode, deadline: Deadline) -> IpfsError {
        let mut start = Vec::new();
        while start.len() < MAX_ERROR_BODY {
            match self.next_piece(deadline).await {
                Ok(Some(piece)) => {
                    let room = MAX_ERROR_BODY - start.len();
                    start.extend_from_slice(&piece[..piece.len().min(room)]);
                }
                // Ignore read errors: a partial error body is more informative than the reason it was cut short.
                Ok(None) | Err(_) => break,
            }
        }
        let path = self.path.to_owned();
        let status = status.as_u16();
        match serde_json::from_slice::<ErrorAnswer>(&start) {
            Ok(ErrorAnswer { message }) => IpfsError::from_daemon(path, status, message),
            Err(_) => {
                let mut body = String::from_utf8_lossy(&start).trim_end().to_owned();
                if body.contains("API.Authorizations") {
                    body.push_str(
                        " Set the daemon's secret in ipfs_connector.ipfshttp.api_secret or api_secret_file.",
                    );
                }
                IpfsError::Http { path, status, body }
            }
        }
    }
}
