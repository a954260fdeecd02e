//! Streamed responses: one JSON object per line, in constant memory (reference/rest-api.md#answers-and-errors).

use crate::errors::of_api;
use axum::body::Body;
use bytes::Bytes;
use cluster_api_server::reply::{
    Reply, empty,
    stream_error::{self, STREAM_ERROR, announced},
};
use cluster_core::{ErrorChain, ports::cluster_api::ApiError};
use futures_util::{Stream, StreamExt};
use http::{HeaderMap, HeaderValue, Response, StatusCode};
use http_body::Frame;
use std::{
    convert::Infallible,
    pin::Pin,
    task::{Context, Poll},
};

/// How many bytes to buffer before sending a body frame. Sending each line as its own frame is three times as
/// expensive.
const FRAME: usize = 48 * 1024;

/// Maximum number of errors reported per response. The stream ends when the limit is reached.
const MAX_ERRORS: usize = 16;

/// Streams `pages`, delaying the response until the first item arrives. If there are no items, responds with the first
/// error, or with 204 if there was none. Otherwise errors go into the trailer and do not interrupt the stream.
pub(crate) async fn answer<T, S, W>(pages: S, write: W) -> Reply
where
    S: Stream<Item = Result<Vec<T>, ApiError>> + Unpin + Send + 'static,
    T: Send + Unpin + 'static,
    W: FnMut(&T, &mut Vec<u8>) + Send + Unpin + 'static,
{
    answer_or(pages, write, of_api).await
}

/// Like [`answer`], but `refuse` makes the response if there is only an error.
pub(crate) async fn answer_or<T, S, W>(mut pages: S, write: W, refuse: fn(&ApiError) -> Reply) -> Reply
where
    S: Stream<Item = Result<Vec<T>, ApiError>> + Unpin + Send + 'static,
    T: Send + Unpin + 'static,
    W: FnMut(&T, &mut Vec<u8>) + Send + Unpin + 'static,
{
    let mut errors = Vec::new();
    let first = loop {
        match pages.next().await {
            Some(Ok(page)) if page.is_empty() => {}
            Some(Ok(page)) => break page,
            Some(Err(error)) if errors.len() < MAX_ERRORS => errors.push(error),
            Some(Err(_)) | None => {
                return match errors.first() {
                    Some(error) => refuse(error),
                    None => announced(empty(StatusCode::NO_CONTENT)),
                };
            }
        }
    };
    let errors = errors.iter().map(trailer_value).collect();
    lines(pages, first, write, errors)
}

/// Streams `pages` without waiting for the first page, which may take a long time. All errors go into the trailer.
pub(crate) fn follow<T, S, W>(pages: S, write: W) -> Reply
where
    T: Send + Unpin + 'static,
    S: Stream<Item = Result<Vec<T>, ApiError>> + Unpin + Send + 'static,
    W: FnMut(&T, &mut Vec<u8>) + Send + Unpin + 'static,
{
    let mut reply = lines(pages, Vec::new(), write, Vec::new());
    // Otherwise nginx keeps the lines until its buffer is full.
    reply.headers_mut().insert("x-accel-buffering", HeaderValue::from_static("no"));
    reply
}

fn lines<T, S, W>(pages: S, first: Vec<T>, write: W, errors: Vec<HeaderValue>) -> Reply
where
    T: Send + Unpin + 'static,
    S: Stream<Item = Result<Vec<T>, ApiError>> + Unpin + Send + 'static,
    W: FnMut(&T, &mut Vec<u8>) + Send + Unpin + 'static,
{
    let lines =
        Lines { pages, page: first, written: 0, write, buffer: Vec::new(), errors, state: State::Pages };
    announced(Response::new(Body::new(lines)))
}

fn trailer_value(error: &ApiError) -> HeaderValue {
    stream_error::value(&ErrorChain(error).to_string())
}

/// The body of a streamed response. It produces a frame only when the connection asks for one, and holds at most one
/// page and one frame.
struct Lines<T, S, W> {
    pages: S,
    page: Vec<T>,
    /// Number of items of `page` that are written. They stay in place, because moving them out would copy them.
    written: usize,
    write: W,
    buffer: Vec<u8>,
    errors: Vec<HeaderValue>,
    state: State,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    /// Still reading pages of items from the source stream.
    Pages,
    /// All lines are sent or in the buffer. The trailer is next.
    Trailer,
    End,
}

impl<T, S, W> Lines<T, S, W>
where
    S: Stream<Item = Result<Vec<T>, ApiError>> + Unpin,
    W: FnMut(&T, &mut Vec<u8>),
{
    /// Serializes items into the buffer until it holds a full frame, or the source stream is pending or exhausted.
    fn fill(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        loop {
            for item in &self.page[self.written..] {
                self.written += 1;
                if self.buffer.capacity() == 0 {
                    self.buffer.reserve(FRAME + 4096);
                }
                (self.write)(item, &mut self.buffer);
                if self.buffer.len() >= FRAME {
                    return Poll::Ready(());
                }
            }
            self.page = Vec::new();
            self.written = 0;
            match self.pages.poll_next_unpin(cx) {
                Poll::Pending => return Poll::Pending,
                Poll::Ready(Some(Ok(page))) => self.page = page,
                Poll::Ready(Some(Err(error))) => {
                    tracing::warn!(
                        target: "restapi", error = %ErrorChain(&error),
                        "cannot get the remaining items of a list while sending it; the client gets an incomplete \
                         list"
                    );
                    self.errors.push(trailer_value(&error));
                    if self.errors.len() >= MAX_ERRORS {
                        self.state = State::Trailer;
                        return Poll::Ready(());
                    }
                }
                Poll::Ready(None) => {
                    self.state = State::Trailer;
                    return Poll::Ready(());
                }
            }
        }
    }

    fn trailer(&mut self) -> HeaderMap {
        if self.errors.is_empty() {
            self.errors.push(HeaderValue::from_static(""));
        }
        let mut trailers = HeaderMap::new();
        for value in self.errors.drain(..) {
            trailers.append(STREAM_ERROR, value);
        }
        trailers
    }
}

impl<T, S, W> http_body::Body for Lines<T, S, W>
where
    S: Stream<Item = Result<Vec<T>, ApiError>> + Unpin,
    T: Unpin,
    W: FnMut(&T, &mut Vec<u8>) + Unpin,
{
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        if self.state == State::Pages {
            // If the next page is not ready, flush the buffered lines rather than wait for a full frame.
            let filled = self.fill(cx);
            if filled.is_pending() && self.buffer.is_empty() {
                return Poll::Pending;
            }
        }
        if !self.buffer.is_empty() {
            return Poll::Ready(Some(Ok(Frame::data(Bytes::from(std::mem::take(&mut self.buffer))))));
        }
        match self.state {
            State::Pages | State::Trailer => {
                self.state = State::End;
                let trailer = self.trailer();
                Poll::Ready(Some(Ok(Frame::trailers(trailer))))
            }
            State::End => Poll::Ready(None),
        }
    }

    fn is_end_stream(&self) -> bool {
        self.state == State::End
    }
}
