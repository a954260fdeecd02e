//! Error categories, which determine the HTTP status and the exit code.

/// The category of an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ErrorKind {
    /// The request is invalid; retrying will not help.
    Invalid,
    /// The requested resource does not exist.
    NotFound,
    /// The requested resource existed, but has been discarded.
    Gone,
    /// The current state forbids the change: a precondition failed, or a rule of the pinset rejects it.
    Conflict,
    /// An idempotency key was reused for a different request.
    Mismatch,
    /// The caller is not allowed to do what it requests.
    Forbidden,
    /// A resource is exhausted or temporarily read-only; the caller should retry later.
    Busy,
    /// Something this peer depends on does not answer.
    Unavailable,
    /// A deadline passed and nothing was changed.
    Timeout,
    /// The outcome is not known: the change may have been made.
    Unknown,
    /// This version cannot do what was requested.
    Unsupported,
    /// The process cannot go on.
    Fatal,
    /// A bug, or a failure that fits no other class.
    Internal,
}
