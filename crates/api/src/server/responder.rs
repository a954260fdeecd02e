//! Request handling common to all APIs: body reading, access log, metrics and traces.

pub(crate) mod http_metrics;
mod reply_body;
pub(crate) mod request_body;
mod traced;

use super::{
    access_log::{AccessLog, file::AccessLogFile},
    activity::{Activity, Busy},
    api_name::ApiName,
    http_api::{BodyUse, HttpApi},
    reply::Reply,
    stopping::Stopping,
};
use axum::body::Body;
use http::{HeaderMap, HeaderValue, Request, Response, Version, header, request::Parts};
use http_metrics::HttpMetrics;
use hyper::body::Incoming;
use opentelemetry::trace::FutureExt as _;
use reply_body::ReplyBody;
use request_body::{BodyError, BodyTimeout, Upload};
use std::{convert::Infallible, net::IpAddr, sync::Arc, time::Duration};
use traced::Traced;

/// Answers the requests of all connections of a server.
pub(crate) struct Responder {
    pub(crate) api: Arc<dyn HttpApi>,
    pub(crate) log: Option<Arc<AccessLogFile>>,
    pub(crate) metrics: Option<HttpMetrics>,
    pub(crate) read_timeout: Option<Duration>,
    pub(crate) stopping: Stopping,
}

impl Responder {
    pub(crate) fn name(&self) -> ApiName {
        self.api.name()
    }

    pub(crate) async fn answer(
        self: Arc<Self>,
        remote: IpAddr,
        activity: Arc<Activity>,
        request: Request<Incoming>,
    ) -> Result<Response<ReplyBody>, Infallible> {
        let (mut head, body) = request.into_parts();
        activity.trailers().clear();
        let forced_trailers = head.version == Version::HTTP_11 && !accepts_trailers(&head.headers);
        let busy = Busy::begin(activity, head.version == Version::HTTP_2);
        let mut measured = self
            .metrics
            .as_ref()
            .map(|metrics| metrics.begin(&head.method, http_body::Body::size_hint(&body).lower()));
        let mut log = AccessLog::start(self.name(), self.log.as_ref(), remote, &head);
        let traced = Traced::begin(self.name(), &head);
        let needs = self.api.needs(&head);
        if needs.stop {
            head.extensions.insert(self.stopping.clone());
        }
        let is_upload = needs.body == BodyUse::Streamed && !http_body::Body::is_end_stream(&body);
        let reply = match self.take(body, needs.body, &mut head).await {
            Ok(body) => {
                let request = Request::from_parts(head, body);
                let reply = self.api.answer(needs, request).with_context(traced.context()).await;
                // The rest of a refused upload was not read, so the connection cannot be used again.
                if is_upload && !reply.status().is_success() { close(reply) } else { reply }
            }
            Err(error) => close(self.api.refuse(error.status(), &error.to_string())),
        };
        if let Some(log) = &mut log {
            log.status = reply.status();
        }
        if let Some(measured) = &mut measured {
            measured.status = reply.status();
        }
        traced.answered(reply.status());
        Ok(reply.map(|inner| ReplyBody { inner, log, measured, _traced: traced, busy, forced_trailers }))
    }

    /// Buffers, discards or streams the request body, depending on `usage`.
    async fn take(&self, body: Incoming, usage: BodyUse, head: &mut Parts) -> Result<Body, BodyError> {
        if usage == BodyUse::Streamed {
            head.extensions.insert(BodyTimeout::new(self.read_timeout));
            return Ok(Body::new(Upload::new(head, body)));
        }
        request_body::read(body, usage == BodyUse::Whole, self.read_timeout).await.map(Body::from)
    }
}

/// Returns whether the client's header `TE` lists `trailers`. For other clients hyper drops all trailers.
fn accepts_trailers(headers: &HeaderMap) -> bool {
    let lists = headers.get_all(header::TE).iter().filter_map(|value| value.to_str().ok());
    lists.flat_map(|list| list.split(',')).any(|token| token.trim().eq_ignore_ascii_case("trailers"))
}

fn close(mut reply: Reply) -> Reply {
    reply.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    reply
}
