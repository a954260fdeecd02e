//! Streaming responses. An error before the first chunk results in status 500; a later error is sent in the
//! trailer, and as a last line, which Kubo's clients understand and no reverse proxy drops.

use crate::error;
use axum::body::Body;
use bytes::Bytes;
use cluster_api_server::{
    reply::{
        Reply, push_line,
        stream_error::{self, STREAM_ERROR, announced},
    },
    upload::reports::CHUNKED_OUTPUT,
};
use futures_util::{Stream, StreamExt, stream};
use http::{HeaderMap, HeaderValue, Response, StatusCode};
use http_body::Frame;
use http_body_util::StreamBody;
use std::convert::Infallible;

/// Streams `pieces` as the response body, stopping at the first error.
pub(crate) async fn streamed<S>(pieces: S) -> Reply
where
    S: Stream<Item = Result<Bytes, String>> + Unpin + Send + 'static,
{
    // It is polled again even if it is empty.
    let mut pieces = pieces.fuse();
    let first = match pieces.next().await {
        Some(Err(text)) => return error::answer(StatusCode::INTERNAL_SERVER_ERROR, &text),
        first => first,
    };
    chunked(frames(stream::iter(first).chain(pieces)))
}

/// Sends `lines` that tell of a failure themselves, so that its `summary` is only in the trailer.
pub(crate) fn failed(lines: Vec<Bytes>, summary: &str) -> Reply {
    chunked(stream::iter(lines.into_iter().map(Frame::data).chain([trailer(summary)]).map(Ok)))
}

fn chunked(frames: impl Stream<Item = Result<Frame<Bytes>, Infallible>> + Send + 'static) -> Reply {
    let mut reply = announced(Response::new(Body::new(StreamBody::new(frames))));
    reply.headers_mut().insert(CHUNKED_OUTPUT, HeaderValue::from_static("1"));
    reply
}

fn frames<S>(pieces: S) -> impl Stream<Item = Result<Frame<Bytes>, Infallible>>
where
    S: Stream<Item = Result<Bytes, String>> + Unpin,
{
    let frames = stream::unfold(Some((pieces, true)), async |state| {
        let (mut pieces, is_line_whole) = state?;
        let text = match pieces.next().await {
            Some(Ok(bytes)) => {
                let is_line_whole = bytes.last().map_or(is_line_whole, |last| *last == b'\n');
                return Some(([Some(Frame::data(bytes)), None], Some((pieces, is_line_whole))));
            }
            Some(Err(text)) => text,
            None => String::new(),
        };
        Some((ending(&text, is_line_whole), None))
    });
    frames.flat_map(|frames| stream::iter(frames.into_iter().flatten().map(Ok)))
}

/// Returns the last frames of a stream. `text` is its error, or empty.
pub(crate) fn ending(text: &str, is_line_whole: bool) -> [Option<Frame<Bytes>>; 2] {
    // An object that breaks off shows the failure by itself.
    let last = (is_line_whole && !text.is_empty()).then(|| Frame::data(line(&error::of(text))));
    [last, Some(trailer(text))]
}

fn trailer(text: &str) -> Frame<Bytes> {
    Frame::trailers(HeaderMap::from_iter([(STREAM_ERROR, stream_error::value(text))]))
}

pub(crate) fn line<T: serde::Serialize>(value: &T) -> Bytes {
    let mut line = Vec::new();
    push_line(value, &mut line);
    line.into()
}
