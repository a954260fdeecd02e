//! The trait through which the client reaches a host.

use crate::{ContactProblem, Host, TlsProblem};
use bytes::Bytes;
use futures_core::Stream;
use http_body::Frame;
use std::{error::Error, future::Future, io, pin::Pin};

/// A boxed future that may move between threads.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// The frames of a response's body: data, then trailers if there are any.
pub type BodyFrames = Pin<Box<dyn Stream<Item = Result<Frame<Bytes>, TransportError>> + Send>>;

/// A streaming request body. If the stream yields an error, the request is aborted.
pub type UploadBody = Pin<Box<dyn Stream<Item = io::Result<Bytes>> + Send>>;

/// The host could not be reached, or the connection failed before the response was complete.
#[derive(Debug, thiserror::Error)]
#[error("{}", text(&**.0))]
pub struct TransportError(#[source] Box<dyn Error + Send + Sync>);

impl TransportError {
    /// Creates a transport error from the underlying error.
    pub fn new(cause: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self(cause.into())
    }

    /// Returns the cause of a TLS failure, or `None` for other errors.
    pub fn tls_problem(&self) -> Option<TlsProblem> {
        TlsProblem::find(&*self.0)
    }

    /// Returns the reason connecting failed, or `None` if this is not a recognized connection error.
    pub fn contact_problem(&self) -> Option<ContactProblem> {
        ContactProblem::find(&*self.0)
    }
}

/// Formats an error. For a known TLS problem, uses its actionable message instead of the source chain.
fn text(error: &(dyn Error + 'static)) -> String {
    match TlsProblem::find(error) {
        Some(TlsProblem::Other) => format!("{}: {}", TlsProblem::Other, chain(error)),
        Some(problem) => problem.to_string(),
        None => chain(error),
    }
}

/// Joins the messages in an error's source chain, skipping duplicates. The outermost message alone ("error sending
/// request") is too vague.
fn chain(error: &(dyn Error + 'static)) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        let next = error.to_string();
        if !text.contains(&next) {
            text.push_str(": ");
            text.push_str(&next);
        }
        cause = error.source();
    }
    text
}

/// Sends one request to one host.
///
/// # Contract
/// The request's URI has only a path and a query; the connector adds scheme and host. The response's body is streamed
/// and ends with the trailers if there are any. An error means that there was no response: the client then tries the
/// next host. Connecting must have a time limit. Otherwise the client would wait for a dead host, and never try the
/// next.
///
/// # Cancel safety
/// Dropping the future or the body abandons the response. The server may still carry out the request.
pub trait Connector: Send + Sync + 'static {
    /// Sends `request` to `host`.
    fn send<'a>(
        &'a self,
        host: &'a Host,
        request: http::Request<Bytes>,
    ) -> BoxFuture<'a, Result<http::Response<BodyFrames>, TransportError>>;

    /// Like [`Connector::send`], with a streamed body of any length. The response may begin before the body has ended.
    /// The default implementation returns an error.
    fn upload<'a>(
        &'a self,
        _host: &'a Host,
        _request: http::Request<UploadBody>,
    ) -> BoxFuture<'a, Result<http::Response<BodyFrames>, TransportError>> {
        Box::pin(async { Err(TransportError::new("cannot upload to this kind of host")) })
    }
}
