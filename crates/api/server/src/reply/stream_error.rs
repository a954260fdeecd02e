//! The trailer `X-Stream-Error`, which reports an error that happened after the response headers were sent
//! (reference/rest-api.md#answers-and-errors).

use super::Reply;
use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, header};

/// The name of the trailer.
pub const STREAM_ERROR: HeaderName = HeaderName::from_static("x-stream-error");

/// The trailer's name, capitalized as it is sent to clients.
const ANNOUNCED: &str = "X-Stream-Error";

/// Announces the trailer in the header `Trailer`. Over HTTP/1 hyper removes that header from responses that cannot have
/// trailers (204, HTTP/1.0).
pub fn announced(mut reply: Reply) -> Reply {
    reply.headers_mut().insert(header::TRAILER, HeaderValue::from_static(ANNOUNCED));
    reply
}

/// Turns the text of an error into the value of the trailer. Control characters become spaces.
pub fn value(text: &str) -> HeaderValue {
    let text: Vec<u8> = text.bytes().map(|b| if b.is_ascii_control() { b' ' } else { b }).collect();
    HeaderValue::from_bytes(&text).unwrap_or_else(|_| HeaderValue::from_static("the stream failed"))
}

/// Formats the trailers as lines for the end of a chunked body.
pub(crate) fn lines(trailers: &HeaderMap) -> Bytes {
    let mut lines = Vec::new();
    for value in trailers.get_all(STREAM_ERROR) {
        for part in [ANNOUNCED.as_bytes(), b": ", value.as_bytes(), b"\r\n"] {
            lines.extend_from_slice(part);
        }
    }
    lines.into()
}
