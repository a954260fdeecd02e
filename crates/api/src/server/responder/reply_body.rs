//! The body of a response. After it was sent or aborted, the request is recorded in the access log, metrics and traces.

use super::{http_metrics::Measured, traced::Traced};
use crate::server::{access_log::AccessLog, activity::Busy, reply::stream_error};
use axum::body::Body;
use bytes::Bytes;
use http_body::{Frame, SizeHint};
use std::{
    pin::Pin,
    task::{Context, Poll, ready},
};

/// A response body that keeps its connection marked as busy. Dropping it writes the access log entry and records the
/// metrics.
#[derive(Debug)]
pub(crate) struct ReplyBody {
    pub(crate) inner: Body,
    pub(crate) log: Option<Box<AccessLog>>,
    pub(crate) measured: Option<Measured>,
    /// Keeps the request's tracing span open until the response body is dropped.
    pub(crate) _traced: Traced,
    pub(crate) busy: Busy,
    /// Whether to splice trailers directly into the socket's output. hyper drops them for HTTP/1.1 clients that omit
    /// `TE: trailers`, but Go IPFS Cluster always sends them.
    pub(crate) forced_trailers: bool,
}

impl http_body::Body for ReplyBody {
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
            let bytes = frame.data_ref().map_or(0, |data| data.len() as u64);
            if let Some(log) = &mut self.log {
                log.bytes += bytes;
            }
            if let Some(measured) = &mut self.measured {
                measured.bytes += bytes;
            }
        }
        if self.forced_trailers
            && let Some(Ok(frame)) = &frame
            && let Some(trailers) = frame.trailers_ref()
        {
            self.busy.activity().trailers().put(stream_error::lines(trailers));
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
