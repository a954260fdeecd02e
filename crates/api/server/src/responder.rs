//! Wraps the service of every API. Records each request in the access log, metrics and traces, once its response has
//! been sent or aborted.

pub(crate) mod http_metrics;
mod traced;

use crate::{
    access_log::{self, file::AccessLogFile},
    activity::{Activity, Busy},
    api_name::ApiName,
    reply::{Reply, end_line, stream_error},
    request_body::{BodyTimeout, Upload},
};
use axum::{body::Body, extract::Request};
use bytes::Bytes;
use cluster_api_types::StreamEnd;
use http::{HeaderMap, Response, Version, header};
use http_body::{Body as _, Frame, SizeHint};
use http_metrics::HttpMetrics;
use hyper::body::Incoming;
use opentelemetry::trace::FutureExt as _;
use std::{
    convert::Infallible,
    fmt::Write as _,
    net::IpAddr,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::{Instant, SystemTime},
};
use tokio_util::sync::CancellationToken;
use tower::{ServiceExt, util::BoxCloneSyncService};
use traced::Traced;

/// The status that logs and metrics show when the client disconnected before it got a response.
const CLIENT_CLOSED_REQUEST: u16 = 499;

/// Answers the requests of all connections of a server.
pub(crate) struct Responder {
    pub(crate) name: ApiName,
    pub(crate) api: BoxCloneSyncService<Request, Reply, Infallible>,
    pub(crate) log: Option<AccessLogFile>,
    pub(crate) metrics: Option<HttpMetrics>,
    pub(crate) body_timeout: BodyTimeout,
}

impl Responder {
    /// Answers a request. Handlers find `stopping` and the [`BodyTimeout`] among its extensions.
    pub(crate) async fn answer(
        self: Arc<Self>,
        remote: IpAddr,
        activity: Arc<Activity>,
        stopping: CancellationToken,
        request: Request<Incoming>,
    ) -> Result<Response<RecordedBody>, Infallible> {
        let (mut head, body) = request.into_parts();
        head.extensions.insert(stopping);
        head.extensions.insert(self.body_timeout);
        *activity.trailers.lock() = None;
        if let Some(metrics) = &self.metrics {
            metrics.on_request(&head.method, body.size_hint().lower());
        }
        let is_logged = self.log.is_some() || self.name.logs_requests();
        let mut recorded = RecordedBody {
            inner: Body::empty(),
            busy: Busy::begin(activity, head.version == Version::HTTP_2),
            inserts_trailers: head.version == Version::HTTP_11 && !accepts_trailers(&head.headers),
            log_line: is_logged.then(|| access_log::request(remote, SystemTime::now().into(), &head)),
            traced: Traced::begin(self.name, &head),
            began: Instant::now(),
            status: CLIENT_CLOSED_REQUEST,
            bytes: 0,
            responder: self,
        };
        let asks_for_end =
            matches!(recorded.responder.name, ApiName::Rest) && head.headers.contains_key(StreamEnd::HEADER);
        let body = Upload::wrap(&head, body);
        let reply = recorded.responder.api.clone().oneshot(Request::from_parts(head, body));
        let reply = reply.with_context(recorded.traced.context()).await?;
        let (head, body) = end_line::append(reply, asks_for_end).into_parts();
        recorded.traced.answered(head.status);
        recorded.status = head.status.as_u16();
        recorded.inner = body;
        Ok(Response::from_parts(head, recorded))
    }
}

/// Returns whether the client's header `TE` lists `trailers`. For other clients hyper drops all trailers.
fn accepts_trailers(headers: &HeaderMap) -> bool {
    let lists = headers.get_all(header::TE).iter().filter_map(|value| value.to_str().ok());
    lists.flat_map(|list| list.split(',')).any(|token| token.trim().eq_ignore_ascii_case("trailers"))
}

/// The body of a response. It keeps its connection busy and its span open. Dropping it records the request.
pub(crate) struct RecordedBody {
    inner: Body,
    responder: Arc<Responder>,
    busy: Busy,
    /// Whether the connection's stream has to write the trailers, because hyper would drop them.
    inserts_trailers: bool,
    /// The line for the access log, as far as the request determines it.
    log_line: Option<String>,
    traced: Traced,
    began: Instant,
    status: u16,
    bytes: u64,
}

impl http_body::Body for RecordedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        self.busy.on_poll();
        let frame = ready!(Pin::new(&mut self.inner).poll_frame(cx));
        if let Some(Ok(frame)) = &frame {
            self.busy.offer();
            self.bytes += frame.data_ref().map_or(0, |data| data.len() as u64);
            if let Some(trailers) = frame.trailers_ref().filter(|_| self.inserts_trailers) {
                *self.busy.activity.trailers.lock() = Some(stream_error::lines(trailers));
            }
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}

impl Drop for RecordedBody {
    fn drop(&mut self) {
        let Self { responder, status, bytes, began, log_line, .. } = self;
        if let Some(metrics) = &responder.metrics {
            metrics.on_response(*status, *bytes, began.elapsed());
        }
        let Some(mut line) = log_line.take() else { return };
        _ = write!(line, " {status} {bytes}");
        match &responder.log {
            Some(file) => file.push(&line),
            None => responder.name.log_request(&line),
        }
    }
}
