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
        Self { end: true, error: error.map(|message| Error { code: 500, message }) }
    }

    /// Gives the error another code than 500.
    #[must_use]
    pub fn with_code(self, code: i32) -> Self {
        Self { error: self.error.map(|error| Error { code, ..error }), ..self }
    }
}
