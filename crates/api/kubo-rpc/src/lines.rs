//! Reads a response of the IPFS daemon line by line. Each line is an object, and the trailer may report an error.

use axum::body::Body;
use bytes::{Bytes, BytesMut};
use cluster_api_server::reply::stream_error::STREAM_ERROR;
use http::HeaderMap;
use http_body_util::BodyExt;

/// The maximum line length, in bytes. Reading fails on a longer line.
const LINE_LIMIT: usize = 1 << 20;

pub(crate) struct Lines {
    body: Body,
    buffer: BytesMut,
}

impl Lines {
    pub(crate) fn new(body: Body) -> Self {
        Self { body, buffer: BytesMut::new() }
    }

    /// Waits for the next line and returns it with its line ending; `None` after the last one.
    pub(crate) async fn next(&mut self) -> Result<Option<Bytes>, String> {
        loop {
            if let Some(end) = memchr::memchr(b'\n', &self.buffer) {
                return Ok(Some(self.buffer.split_to(end + 1).freeze()));
            }
            if self.buffer.len() > LINE_LIMIT {
                return Err("a line in the IPFS daemon's answer is longer than 1 MiB".to_owned());
            }
            match self.body.frame().await {
                Some(Ok(frame)) => match frame.into_data() {
                    Ok(data) => self.buffer.extend_from_slice(&data),
                    Err(frame) => frame.trailers_ref().map_or(Ok(()), reported)?,
                },
                Some(Err(error)) => return Err(format!("the IPFS daemon's answer was interrupted: {error}")),
                None if self.buffer.trim_ascii().is_empty() => return Ok(None),
                None => self.buffer.extend_from_slice(b"\n"),
            }
        }
    }
}

/// Returns the error that the trailers report, if any.
fn reported(trailers: &HeaderMap) -> Result<(), String> {
    match trailers.get(STREAM_ERROR).map(|text| String::from_utf8_lossy(text.as_bytes())) {
        Some(text) if !text.is_empty() => Err(text.into_owned()),
        _ => Ok(()),
    }
}
