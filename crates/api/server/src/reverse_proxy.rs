//! Uploads that come through a reverse proxy (reference/rest-api.md#behind-a-reverse-proxy).
//!
//! nginx stops passing an upload on as soon as the response begins. So such a response has to wait. Other clients get it
//! while they send: `ipfs add` draws its progress bar from it.

use crate::reply::Reply;
use axum::{body::Body, extract::Request};
use futures_util::{StreamExt, stream};
use http::{
    Version,
    header::{CONTENT_LENGTH, CONTENT_TYPE, TE, TRANSFER_ENCODING, USER_AGENT},
};
use http_body_util::{BodyExt, BodyStream, StreamBody};
use std::task::Poll;
use tokio_util::sync::CancellationToken;

/// How many bytes of a response may wait. Beyond that, the upload fails.
const HELD_LIMIT: usize = 128 << 20;

pub(crate) const TOO_LONG: &str = "behind a reverse proxy the response must wait for the end of the upload, and this one is too long for that: \
     send the upload in parts, or directly to the peer";

/// The extension of an upload that has come through a reverse proxy.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Relayed;

/// Returns whether an upload seems to have come through a reverse proxy. A wrong yes only delays the response.
pub(crate) fn is_relayed(request: &Request) -> bool {
    let headers = request.headers();
    let is_named = ["forwarded", "via", "x-forwarded-for", "x-real-ip"]
        .into_iter()
        .any(|name| headers.contains_key(name));
    if is_named || request.version() == Version::HTTP_10 {
        return true;
    }
    // By default nginx does not name itself. But it removes `TE`, and writes the length of the body before all headers of
    // the client, whereas most clients name themselves or the type of the body first.
    let of_client = |name: &_| name == USER_AGENT || name == CONTENT_TYPE;
    let mut before_client = headers.keys().take_while(|name| !of_client(*name));
    request.version() == Version::HTTP_11
        && !headers.contains_key(TE)
        && headers.keys().any(of_client)
        && before_client.any(|name| name == CONTENT_LENGTH || name == TRANSFER_ENCODING)
}

/// Runs a request, and holds its response back until its body has been read or dropped.
pub(crate) async fn answer_after_upload<F: Future<Output = Reply>>(
    mut request: Request,
    next: impl FnOnce(Request) -> F,
) -> Reply {
    let uploaded = CancellationToken::new();
    let full = CancellationToken::new();
    let mut reading = Some(uploaded.clone().drop_guard());
    let is_full = full.clone();
    let end = stream::poll_fn(move |_| {
        let is_cut = reading.take().is_some() && is_full.is_cancelled();
        Poll::Ready(is_cut.then(|| Err(axum::Error::new(TOO_LONG))))
    });
    request.extensions_mut().insert(Relayed);
    let request = request.map(|body| {
        Body::from_stream(body.into_data_stream().take_until(full.clone().cancelled_owned()).chain(end))
    });
    let reply = next(request).await;
    if uploaded.is_cancelled() || !reply.status().is_success() {
        return reply;
    }
    let (head, mut body) = reply.into_parts();
    let mut held = Vec::new();
    let mut bytes = 0;
    while let Some(frame) = uploaded.run_until_cancelled(body.frame()).await {
        let Some(Ok(frame)) = frame else {
            held.extend(frame);
            body = Body::empty();
            break;
        };
        // A frame may be a small part of a large buffer, which it would keep alive.
        let frame = frame.map_data(|data| bytes::Bytes::copy_from_slice(&data));
        bytes += frame.data_ref().map_or(0, bytes::Bytes::len);
        held.push(Ok(frame));
        if bytes > HELD_LIMIT {
            full.cancel();
            break;
        }
    }
    Reply::from_parts(head, Body::new(StreamBody::new(stream::iter(held).chain(BodyStream::new(body)))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proxies_are_told_from_clients() {
        for (who, names, expected) in [
            ("nginx", "host connection transfer-encoding user-agent content-type", true),
            ("nginx before Node.js", "host content-length content-type", true),
            ("Caddy", "host user-agent transfer-encoding content-type te x-forwarded-for", true),
            ("ipfs", "host user-agent connection transfer-encoding content-type", false),
            ("curl", "host user-agent accept content-length content-type", false),
            ("a client that takes trailers", "host te content-length content-type", false),
            ("a bare client", "host transfer-encoding", false),
        ] {
            let request =
                names.split(' ').fold(Request::builder(), |request, name| request.header(name, "1"));
            assert_eq!(is_relayed(&request.body(Body::empty()).unwrap()), expected, "{who}");
        }
    }
}
