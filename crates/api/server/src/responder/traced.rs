//! Traces: a span for each request (reference/observability.md#traces).

use crate::api_name::ApiName;
use http::{StatusCode, request::Parts};
use opentelemetry::{
    Context, KeyValue, global,
    trace::{SpanKind, Status, TraceContextExt, Tracer},
};
use opentelemetry_http::HeaderExtractor;

/// The span of one request. It lasts until the last byte of the response. It records nothing if traces are off or the
/// request is not sampled.
#[derive(Debug)]
pub(crate) struct Traced(Context);

impl Traced {
    /// Starts a span. Its parent is the span that the client names in the header `traceparent`.
    pub(crate) fn begin(name: ApiName, head: &Parts) -> Self {
        if !cluster_runtime::collects_traces() || name == ApiName::Metrics {
            return Self(Context::new());
        }
        let caller =
            global::get_text_map_propagator(|format| format.extract(&HeaderExtractor(&head.headers)));
        let tracer = global::tracer(name.log_name());
        let span = tracer.span_builder("request").with_kind(SpanKind::Server);
        let context = caller.with_span(tracer.build_with_context(span, &caller));
        let span = context.span();
        if span.is_recording() {
            let method = head.method.as_str();
            let path = head.uri.path();
            // Use only the first path segment in the span name: full paths contain CIDs, which would make every name
            // unique.
            let word = path.split('/').nth(1).unwrap_or_default();
            span.update_name(format!("{method} /{word}"));
            span.set_attribute(KeyValue::new("http.request.method", method.to_owned()));
            span.set_attribute(KeyValue::new("url.path", path.to_owned()));
        }
        Self(context)
    }

    /// Returns the trace context in which to handle the request, so that new spans become children of this one.
    pub(crate) fn context(&self) -> Context {
        self.0.clone()
    }

    pub(crate) fn answered(&self, status: StatusCode) {
        let span = self.0.span();
        span.set_attribute(KeyValue::new("http.response.status_code", i64::from(status.as_u16())));
        if status.is_server_error() {
            span.set_status(Status::error(""));
        }
    }
}
