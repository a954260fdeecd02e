//! Repeats the trailer of a streamed response as its last line, because reverse proxies drop trailers
//! (reference/rest-api.md#answers-and-errors).

use super::{Reply, stream_error::STREAM_ERROR};
use axum::body::Body;
use cluster_api_types::{Error, StreamEnd, json};
use futures_util::{StreamExt, stream};
use http::{HeaderMap, HeaderValue, StatusCode, header};
use http_body::Frame;
use http_body_util::{BodyStream, StreamBody};
use std::sync::{Arc, OnceLock};

/// The extension of a response that ends with the line if it fails, even if the client has not asked for it.
#[derive(Debug, Clone, Copy)]
pub struct OnFailure;

/// The extension of a response whose line has this error, once it is set. The trailer has only a message.
#[derive(Debug, Clone, Default)]
pub struct KnownFailure(pub Arc<OnceLock<Error>>);

/// Adds the line to a streamed response if the client has asked for it, or if the response has [`OnFailure`].
pub(crate) fn append(mut reply: Reply, is_asked: bool) -> Reply {
    let is_wanted = is_asked || reply.extensions().get::<OnFailure>().is_some();
    if !is_wanted || reply.status() != StatusCode::OK || !reply.headers().contains_key(header::TRAILER) {
        return reply;
    }
    if is_asked {
        reply.headers_mut().insert(StreamEnd::HEADER, HeaderValue::from_static("line"));
    }
    let known = reply.extensions().get::<KnownFailure>().cloned();
    reply.map(|body| {
        let frames = BodyStream::new(body).flat_map(move |frame| {
            let error = frame.as_ref().ok().and_then(Frame::trailers_ref).map(error_in);
            let line = error.filter(|error| is_asked || error.is_some()).and_then(|error| {
                let end = match known.as_ref().and_then(|known| known.0.get()) {
                    Some(failure) if error.is_some() => StreamEnd::failed(failure.clone()),
                    _ => StreamEnd::new(error),
                };
                let mut line = Vec::new();
                json::to_line(&end, &mut line).ok().map(|()| Ok(Frame::data(line.into())))
            });
            stream::iter(line.into_iter().chain([frame]))
        });
        Body::new(StreamBody::new(frames))
    })
}

fn error_in(trailers: &HeaderMap) -> Option<String> {
    let errors = trailers.get_all(STREAM_ERROR).iter().filter(|value| !value.is_empty());
    let errors: Vec<_> = errors.map(|value| String::from_utf8_lossy(value.as_bytes())).collect();
    (!errors.is_empty()).then(|| errors.join("; "))
}
