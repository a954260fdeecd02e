//! Streaming responses. An error before the first chunk results in status 500; a later error is sent in the trailer.

use super::error;
use crate::{
    rest::{add::answer::CHUNKED_OUTPUT, ndjson::push_line},
    server::reply::{
        Reply,
        stream_error::{self, STREAM_ERROR, announced},
    },
};
use axum::body::Body;
use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use http::{HeaderMap, HeaderValue, Response, StatusCode};
use http_body::Frame;
use http_body_util::StreamBody;
use std::convert::Infallible;

/// Streams `pieces` as the response body, stopping at the first error.
pub(super) async fn streamed<S>(mut pieces: S) -> Reply
where
    S: Stream<Item = Result<Bytes, String>> + Unpin + Send + 'static,
{
    let first = match pieces.next().await {
        Some(Err(text)) => return error::answer(StatusCode::INTERNAL_SERVER_ERROR, &text),
        first => first,
    };
    let body = StreamBody::new(frames(stream::iter(first).chain(pieces)));
    let mut reply = announced(Response::new(Body::new(body)));
    reply.headers_mut().insert(CHUNKED_OUTPUT, HeaderValue::from_static("1"));
    reply
}

fn frames<S>(pieces: S) -> impl Stream<Item = Result<Frame<Bytes>, Infallible>>
where
    S: Stream<Item = Result<Bytes, String>> + Unpin,
{
    stream::unfold(Some(pieces), async |pieces| {
        let mut pieces = pieces?;
        let error = match pieces.next().await {
            Some(Ok(bytes)) => return Some((Ok(Frame::data(bytes)), Some(pieces))),
            Some(Err(text)) => text,
            None => String::new(),
        };
        let trailers = HeaderMap::from_iter([(STREAM_ERROR, stream_error::value(&error))]);
        Some((Ok(Frame::trailers(trailers)), None))
    })
}

pub(super) fn line<T: serde::Serialize>(value: &T) -> Bytes {
    let mut line = Vec::new();
    push_line(value, &mut line);
    line.into()
}
