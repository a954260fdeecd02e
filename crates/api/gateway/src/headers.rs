//! Headers that several kinds of response have.

use cluster_api_server::reply::{Reply, empty};
use http::{
    HeaderMap, HeaderValue, StatusCode,
    header::{self, IntoHeaderName},
};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, PercentEncode, percent_encode};
use std::time::Duration;

pub(crate) const RECORD_TYPE: &str = "application/vnd.ipfs.ipns-record";

/// All characters but those that never have a meaning in a URL.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Those of them that must be encoded in a path, or in HTML.
const IN_PATH: &AsciiSet = &RESERVED.remove(b'+').remove(b'=').remove(b',').remove(b'@');

/// Those that cannot stand for themselves in a part of a URL's path.
const IN_LOCATION: &AsciiSet = &IN_PATH
    .remove(b':')
    .remove(b';')
    .remove(b'&')
    .remove(b'$')
    .remove(b'!')
    .remove(b'*')
    .remove(b'\'')
    .remove(b'(')
    .remove(b')');

/// Sets a header, unless the value has characters that a header cannot have.
pub(crate) fn set(reply: &mut Reply, name: impl IntoHeaderName, value: impl AsRef<[u8]>) {
    if let Ok(value) = HeaderValue::from_bytes(value.as_ref()) {
        reply.headers_mut().insert(name, value);
    }
}

pub(crate) fn redirect(status: StatusCode, location: &str) -> Reply {
    let mut reply = empty(status);
    set(&mut reply, header::LOCATION, location);
    reply
}

pub(crate) fn cache_for(reply: &mut Reply, time: Duration) {
    set(reply, header::CACHE_CONTROL, format!("public, max-age={}", time.as_secs()));
}

/// Lets every web page read the response. The gateway has no users, so a page learns nothing that its author could not
/// ask for.
pub(crate) fn allow_all_origins(headers: &mut HeaderMap, methods: &'static str) {
    let exposed = "Content-Length, Content-Range, Ipfs-Uri, X-Chunked-Output, X-Ipfs-Path, X-Ipfs-Roots, X-Stream-Output";
    for (name, value) in [
        (header::ACCESS_CONTROL_ALLOW_ORIGIN, "*"),
        (header::ACCESS_CONTROL_ALLOW_METHODS, methods),
        (header::ACCESS_CONTROL_ALLOW_HEADERS, "Content-Type, Range, User-Agent, X-Requested-With"),
        (header::ACCESS_CONTROL_EXPOSE_HEADERS, exposed),
    ] {
        headers.insert(name, HeaderValue::from_static(value));
    }
}

/// Names the file in which a browser saves the response: in ASCII for old browsers, and exactly for the others.
pub(crate) fn set_file_name(reply: &mut Reply, is_download: bool, name: &str) {
    let kind = if is_download { "attachment" } else { "inline" };
    let ascii = name.replace(|letter: char| !letter.is_ascii(), "_");
    let ascii = encoded(ascii.as_bytes());
    let exact = encoded(name.as_bytes());
    set(
        reply,
        header::CONTENT_DISPOSITION,
        format!("{kind}; filename=\"{ascii}\"; filename*=UTF-8''{exact}"),
    );
}

/// Encodes a name for a URL. The result is also safe in HTML.
pub(crate) fn encoded(name: &[u8]) -> PercentEncode<'_> {
    percent_encode(name, RESERVED)
}

/// As [`encoded`], for a name in a path.
pub(crate) fn in_path(name: &[u8]) -> PercentEncode<'_> {
    percent_encode(name, IN_PATH)
}

/// As [`in_path`], but encodes as little as possible. The result is not safe in HTML.
pub(crate) fn in_location(name: &[u8]) -> PercentEncode<'_> {
    percent_encode(name, IN_LOCATION)
}
