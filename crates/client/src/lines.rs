//! Streams of one JSON object per line, read in constant memory.

use crate::{AnswerProblem, BodyFrames, ClientError, Host, TransportError};
use bytes::{Buf, Bytes, BytesMut};
use cluster_api_types::{Error, GlobalPinInfo, StreamEnd, VerbosePinInfo, json};
use futures_core::Stream;
use http::HeaderMap;
use serde::de::DeserializeOwned;
use std::{
    marker::PhantomData,
    pin::Pin,
    task::{Context, Poll, ready},
};

/// Maximum size in bytes of a streamed line or a non-streaming response body. Enough for a status that lists thousands
/// of peers.
const MAX_PIECE: usize = 16 << 20;

/// The HTTP trailer in which the server reports an error that cut a streamed response short
/// (reference/rest-api.md#answers-and-errors).
const STREAM_ERROR: &str = "x-stream-error";

/// A stream of objects, decoded as they arrive. It ends after the first error. Use [`Lines::next`] or the [`Stream`]
/// implementation.
pub struct Lines<T> {
    body: Option<BodyFrames>,
    buffer: BytesMut,
    /// How many bytes at the start of the buffer were already searched for a line ending.
    searched: usize,
    /// Whether a [`StreamEnd`] is still to come.
    awaits_end: bool,
    host: Host,
    request: String,
    item: PhantomData<fn() -> T>,
}

impl Lines<GlobalPinInfo> {
    /// Also reads the activity of the peers, which a [verbose](crate::Client::verbose) client gets.
    pub fn with_activity(self) -> Lines<VerbosePinInfo> {
        let Self { body, buffer, searched, awaits_end, host, request, item: _ } = self;
        Lines { body, buffer, searched, awaits_end, host, request, item: PhantomData }
    }
}

impl<T: DeserializeOwned> Lines<T> {
    pub(crate) fn new(body: BodyFrames, awaits_end: bool, host: Host, request: String) -> Self {
        Self {
            body: Some(body),
            buffer: BytesMut::new(),
            searched: 0,
            awaits_end,
            host,
            request,
            item: PhantomData,
        }
    }

    /// Returns the host that is sending this response.
    pub fn host(&self) -> &Host {
        &self.host
    }

    /// Waits for the next object; `None` at the end.
    ///
    /// # Errors
    /// When the connection fails, the server reports an error at the end, or a line is not the expected object.
    ///
    /// # Cancel safety
    /// Nothing is lost when the future is dropped.
    pub async fn next(&mut self) -> Option<Result<T, ClientError>> {
        std::future::poll_fn(|cx| Pin::new(&mut *self).poll_next(cx)).await
    }

    /// Takes the next non-empty line from the buffer. Once the body has ended, the last line needs no trailing newline.
    fn take_line(&mut self) -> Option<BytesMut> {
        loop {
            let line = match self.buffer.iter().skip(self.searched).position(|b| *b == b'\n') {
                Some(at) => {
                    let line = self.buffer.split_to(self.searched + at);
                    self.buffer.advance(1);
                    line
                }
                None if self.body.is_none() && !self.buffer.is_empty() => self.buffer.split(),
                None => {
                    self.searched = self.buffer.len();
                    return None;
                }
            };
            self.searched = 0;
            if !line.trim_ascii().is_empty() {
                return Some(line);
            }
        }
    }

    fn end(&mut self, error: ClientError) -> Poll<Option<Result<T, ClientError>>> {
        self.body = None;
        self.awaits_end = false;
        self.buffer.clear();
        Poll::Ready(Some(Err(error)))
    }

    /// Ends the stream because its end line is missing. A reverse proxy may end a broken response like a whole one.
    fn end_as_cut(&mut self) -> Poll<Option<Result<T, ClientError>>> {
        let source = TransportError::new("the answer was cut off before its end");
        self.end(ClientError::Transport { host: self.host.clone(), source })
    }

    fn problem(&self, problem: AnswerProblem) -> ClientError {
        ClientError::Answer { host: self.host.clone(), request: self.request.clone(), problem }
    }
}

impl<T: DeserializeOwned> Stream for Lines<T> {
    type Item = Result<T, ClientError>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        loop {
            if let Some(line) = this.take_line() {
                if line.starts_with(StreamEnd::PREFIX) {
                    match json::from_slice::<Error>(&line) {
                        Ok(error) if error.code != 0 => return this.end(error.into()),
                        Ok(_) => this.awaits_end = false,
                        Err(_) => return this.end_as_cut(),
                    }
                    continue;
                }
                return match parse(&line) {
                    Ok(item) => Poll::Ready(Some(Ok(item))),
                    Err(_) if this.awaits_end && this.body.is_none() => this.end_as_cut(),
                    Err(problem) => {
                        let error = this.problem(problem);
                        this.end(error)
                    }
                };
            }
            let Some(body) = this.body.as_mut() else {
                return if this.awaits_end { this.end_as_cut() } else { Poll::Ready(None) };
            };
            match ready!(body.as_mut().poll_next(cx)) {
                None => this.body = None,
                Some(Err(source)) => {
                    let host = this.host.clone();
                    return this.end(ClientError::Transport { host, source });
                }
                Some(Ok(frame)) => match frame.into_data() {
                    Ok(data) if this.buffer.len() + data.len() > MAX_PIECE && !data.contains(&b'\n') => {
                        let error = this.problem(AnswerProblem::TooLong { limit: MAX_PIECE });
                        return this.end(error);
                    }
                    Ok(data) => this.buffer.extend_from_slice(&data),
                    Err(frame) => {
                        if let Some(error) = frame.trailers_ref().and_then(stream_error) {
                            return this.end(error.into());
                        }
                    }
                },
            }
        }
    }
}

/// Extracts the stream error from the trailers by joining the non-empty values. A server may send several values,
/// including an empty one (reference/rest-api.md#answers-and-errors).
fn stream_error(trailers: &HeaderMap) -> Option<Error> {
    let texts: Vec<String> = trailers
        .get_all(STREAM_ERROR)
        .iter()
        .map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned())
        .filter(|text| !text.is_empty())
        .collect();
    (!texts.is_empty()).then(|| Error::new(500, texts.join("; ")))
}

/// Reads a whole body of at most [`MAX_PIECE`] bytes.
pub(crate) async fn read_whole(
    mut body: BodyFrames,
    host: &Host,
    request: &str,
) -> Result<Bytes, ClientError> {
    let mut pieces = Vec::new();
    let mut length = 0;
    while let Some(frame) = std::future::poll_fn(|cx| body.as_mut().poll_next(cx)).await {
        let frame = frame.map_err(|source| ClientError::Transport { host: host.clone(), source })?;
        if let Ok(data) = frame.into_data() {
            length += data.len();
            if length > MAX_PIECE {
                return Err(ClientError::Answer {
                    host: host.clone(),
                    request: request.to_owned(),
                    problem: AnswerProblem::TooLong { limit: MAX_PIECE },
                });
            }
            pieces.push(data);
        }
    }
    Ok(pieces.concat().into())
}

/// Parses a body, or one of its lines.
pub(crate) fn parse<T: DeserializeOwned>(text: &[u8]) -> Result<T, AnswerProblem> {
    // Every field of a status is optional, so that API's answers below `/pins` would pass for one.
    if text.starts_with(br#"{"count":"#) || text.starts_with(br#"{"requestid":"#) {
        return Err(AnswerProblem::Json("it comes from a Pinning Service API".to_owned()));
    }
    json::from_slice(text).map_err(|error| AnswerProblem::Json(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use http_body::Frame;
    use std::task::Waker;

    /// A body that ends in order, without trailers.
    struct Relayed(Option<&'static str>);

    impl Stream for Relayed {
        type Item = Result<Frame<Bytes>, TransportError>;

        fn poll_next(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Self::Item>> {
            Poll::Ready(self.0.take().map(|text| Ok(Frame::data(text.into()))))
        }
    }

    #[test]
    fn the_end_line_tells_a_whole_answer_from_a_cut_one() {
        for (body, expected) in [
            ("1\n{\"end\":true}\n", None),
            ("1\n{\"end\":true,\"code\":500,\"message\":\"full\"}\n", Some("full (500)")),
            ("1\n", Some("cut off")),
            ("1\n{\"na", Some("cut off")),
            ("1\n{\"end\":true", Some("cut off")),
        ] {
            let host = Host::Tcp(([127, 0, 0, 1], 1).into());
            let mut lines = Lines::<u8>::new(Box::pin(Relayed(Some(body))), true, host, String::new());
            let mut next = || Pin::new(&mut lines).poll_next(&mut Context::from_waker(Waker::noop()));
            assert!(matches!(next(), Poll::Ready(Some(Ok(1)))), "{body}");
            if let Some(text) = expected {
                assert!(
                    matches!(next(), Poll::Ready(Some(Err(error))) if error.to_string().contains(text)),
                    "{body}"
                );
            }
            assert!(matches!(next(), Poll::Ready(None)), "{body}");
        }
    }
}
