//! The line that ends a streamed response (reference/rest-api.md#answers-and-errors).

use crate::Error;
use serde::Serialize;

/// Says in the body what the trailer says, for clients behind a reverse proxy that drops trailers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct StreamEnd {
    end: bool,
    #[serde(flatten)]
    error: Option<Error>,
}

impl StreamEnd {
    /// The header with which a request asks for this line, and a response promises it. Its value is `line`.
    pub const HEADER: &str = "x-stream-end";

    /// How this line begins, and no other.
    pub const PREFIX: &[u8] = b"{\"end\":true";

    /// Returns the end of a stream that is complete, or that has failed with `error`.
    pub fn new(error: Option<String>) -> Self {
        Self { end: true, error: error.map(|message| Error::new(500, message)) }
    }

    /// Returns the end of a stream that has failed, with all that is known about the error.
    pub fn failed(error: Error) -> Self {
        Self { end: true, error: Some(error) }
    }
}
