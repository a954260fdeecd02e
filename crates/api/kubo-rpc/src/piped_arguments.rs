//! Reads arguments that were piped to the `ipfs` CLI, as in `ipfs pin add < list`. They arrive as a multipart body.

use crate::error::ProxyError;
use axum::body::Body;
use cluster_api_server::{
    request_body::BodyTimeout,
    upload::multipart::{Multipart, MultipartError, MultipartEvent},
};
use http::{header::CONTENT_TYPE, request::Parts};
use http_body_util::BodyExt;

/// Largest list of arguments, in bytes: about 130,000 CIDs.
const LIMIT: usize = 8 << 20;

/// Returns the arguments, one per line. A body that is not a form has no arguments.
pub(crate) async fn read(head: &Parts, body: Body) -> Result<Vec<String>, ProxyError> {
    let text = parts(head, body).await?;
    let text = String::from_utf8_lossy(&text);
    Ok(text.lines().map(str::trim).filter(|line| !line.is_empty()).map(str::to_owned).collect())
}

/// Returns the parts of the form, each with a line end after it.
pub(crate) async fn parts(head: &Parts, mut body: Body) -> Result<Vec<u8>, ProxyError> {
    let kind = head.headers.get(CONTENT_TYPE).map_or(&b""[..], |kind| kind.as_bytes());
    if !kind.starts_with(b"multipart/") {
        return Ok(Vec::new());
    }
    let silence = BodyTimeout::of(&head.extensions);
    let mut form = Multipart::of(&head.headers)?;
    let mut text = Vec::new();
    loop {
        match form.next_event()? {
            Some(MultipartEvent::Data(bytes)) => text.extend_from_slice(&bytes),
            Some(MultipartEvent::PartEnd) => text.push(b'\n'),
            Some(MultipartEvent::Part(_)) => {}
            Some(MultipartEvent::End) => break,
            None => match tokio::time::timeout(silence, body.frame()).await {
                Ok(Some(Ok(frame))) => {
                    if let Ok(bytes) = frame.into_data() {
                        form.push(bytes);
                    }
                }
                Ok(Some(Err(_))) => {
                    return Err(ProxyError::PipedArguments("the list of arguments was interrupted"));
                }
                Ok(None) => return Err(MultipartError::Truncated.into()),
                Err(_) => {
                    return Err(ProxyError::PipedArguments("the list of arguments did not arrive in time"));
                }
            },
        }
        if text.len() > LIMIT {
            return Err(ProxyError::PipedArguments(
                "the list of arguments is longer than 8 MiB: send it in parts",
            ));
        }
    }
    Ok(text)
}
