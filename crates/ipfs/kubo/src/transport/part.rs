//! The parts in which the body of a response arrives.

use bytes::Bytes;

/// The HTTP trailer in which Kubo reports an error that occurs mid-response.
pub(super) const STREAM_ERROR: &str = "x-stream-error";

/// The next part of a response's body.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Part {
    Data(Bytes),
    /// The body is complete.
    End,
    /// The body has ended with this error message of the daemon.
    Failed(String),
}

impl Part {
    /// Makes the last part of a body from the value of the trailer [`STREAM_ERROR`].
    pub(super) fn last(error: Option<&[u8]>) -> Self {
        match error {
            None | Some([]) => Self::End,
            Some(message) => Self::Failed(String::from_utf8_lossy(message).into_owned()),
        }
    }
}
