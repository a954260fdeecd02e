//! Streams a response body in chunks, and ends it as the test's script specifies.

use super::{
    End, Step,
    answer::{Piece, error_object, list, perform},
    request::Call,
    shared::{OpenCall, Shared},
};
use bytes::Bytes;
use hyper::{
    HeaderMap,
    body::Frame,
    header::{HeaderName, HeaderValue},
};
use std::{io, sync::Arc, vec};

/// The HTTP trailer that reports errors which occur after the status and headers were sent.
const STREAM_ERROR: HeaderName = HeaderName::from_static("x-stream-error");

/// A response body that the mock is streaming to a client.
pub(crate) struct Flow {
    call: Call,
    progress: vec::IntoIter<Step>,
    end: End,
    at: At,
    /// The call counts as running until the body is dropped.
    _open: OpenCall,
    shared: Arc<Shared>,
}

enum At {
    Progress,
    /// A pin listing is in progress, and resumes after this CID.
    Listing(Box<str>),
    /// The last JSON object has been sent, but the body has not been terminated yet.
    Last,
    Over,
}

type Piecewise = Option<Result<Frame<Bytes>, io::Error>>;

impl Flow {
    pub(crate) fn new(
        call: Call,
        progress: Vec<Step>,
        end: End,
        open: OpenCall,
        shared: Arc<Shared>,
    ) -> Self {
        Self { call, progress: progress.into_iter(), end, at: At::Progress, _open: open, shared }
    }

    /// Returns the next piece of the body, or `None` after the last one.
    pub(crate) async fn next(&mut self) -> Piecewise {
        match std::mem::replace(&mut self.at, At::Over) {
            At::Progress => match self.progress.next() {
                Some(step) => {
                    self.at = At::Progress;
                    tokio::time::sleep(step.after).await;
                    text(progress_line(step))
                }
                None => self.finish(None).await,
            },
            At::Listing(after) => self.finish(Some(after)).await,
            At::Last => self.close().await,
            At::Over => None,
        }
    }

    /// Returns the call's result, which follows the progress lines. Depending on `self.end`, the result may be
    /// truncated or omitted.
    async fn finish(&mut self, after: Option<Box<str>>) -> Piecewise {
        let listing = self.call.endpoint.is_listing();
        let says_all = matches!(self.end, End::Proper);
        let says_own = matches!(self.end, End::Endless(_));
        if says_own || (!listing && !says_all && self.end != End::HalfObject) {
            return self.close().await;
        }
        if let End::Hang | End::Break | End::Trailer(_) | End::ErrorLine(_) | End::Early = self.end
            && after.is_some()
        {
            return self.close().await;
        }
        let said = match &after {
            Some(after) => Ok(list(&self.call, Some(after), &self.shared.state.lock())),
            None => perform(&self.call, &mut self.shared.state.lock()),
        };
        match said {
            Ok(Piece { bytes: said, next: Some(next) }) if says_all => {
                self.at = At::Listing(next);
                text(said)
            }
            Ok(Piece { bytes: said, .. }) => {
                self.at = At::Last;
                match self.end {
                    End::Proper => text(said),
                    // Truncate the response in the middle of its last JSON object.
                    End::HalfObject => text(said[..said.len().saturating_sub(6)].to_owned()),
                    _ => {
                        // Send only the first half of the response, cut at a line boundary.
                        let half = said[..said.len() / 2]
                            .iter()
                            .rposition(|byte| *byte == b'\n')
                            .map_or(0, |at| at + 1);
                        text(said[..half].to_owned())
                    }
                }
            }
            Err(message) => trailer(&message),
        }
    }

    async fn close(&mut self) -> Piecewise {
        match std::mem::take(&mut self.end) {
            End::Proper | End::Early | End::HalfObject | End::Status(..) => None,
            End::Hang => std::future::pending().await,
            End::Error(message) | End::Trailer(message) => trailer(&message),
            End::ErrorLine(message) => text(error_object(&message)),
            End::Break => {
                // Yield, so that the server flushes the earlier chunks before the connection breaks.
                tokio::task::yield_now().await;
                Some(Err(io::Error::other("scripted to break")))
            }
            End::Garbage(bytes) => Some(Ok(Frame::data(bytes.into()))),
            End::Endless(bytes) => {
                self.at = At::Last;
                self.end = End::Endless(bytes.clone());
                // This endless stream is always ready, so yield to avoid starving other tasks.
                tokio::task::yield_now().await;
                Some(Ok(Frame::data(bytes)))
            }
        }
    }
}

fn text(text: impl Into<Bytes>) -> Piecewise {
    Some(Ok(Frame::data(text.into())))
}

fn trailer(message: &str) -> Piecewise {
    let value = HeaderValue::from_str(message).unwrap_or(HeaderValue::from_static("unprintable"));
    Some(Ok(Frame::trailers(HeaderMap::from_iter([(STREAM_ERROR, value)]))))
}

/// Formats a `pin/add` progress line. Fields that are zero are omitted, as in Kubo.
fn progress_line(step: Step) -> String {
    let blocks = (step.blocks > 0).then(|| format!("\"Progress\":{}", step.blocks));
    let bytes = step.bytes.filter(|b| *b > 0).map(|b| format!("\"Bytes\":{b}"));
    let fields: Vec<String> = blocks.into_iter().chain(bytes).collect();
    format!("{{{}}}\n", fields.join(","))
}
