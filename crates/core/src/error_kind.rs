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
    /// The change conflicts with the current state: a precondition failed, or pinset validation rejected it.
    Conflict,
    /// An idempotency key was reused for a different request.
    Mismatch,
    /// The caller is not allowed to do what it requests.
    Forbidden,
    /// A resource is exhausted or temporarily read-only; the caller should retry later.
    Busy,
    /// A service that this peer depends on, such as the IPFS daemon, is not responding.
    Unavailable,
    /// A deadline passed and nothing was changed.
    Timeout,
    /// The outcome is not known: the change may have been made.
    Unknown,
    /// The requested operation is not supported.
    Unsupported,
    /// An unrecoverable error: the process cannot continue.
    Fatal,
    /// A bug, or a failure that fits no other class.
    Internal,
}
