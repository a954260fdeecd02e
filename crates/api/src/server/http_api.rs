//! The interface between a server and the API that it serves.

use super::{api_name::ApiName, reply::Reply};
use axum::body::Body;
use cluster_core::ports::BoxFuture;
use http::{Request, StatusCode, request::Parts};

/// An API that a server can serve.
pub trait HttpApi: Send + Sync + 'static {
    /// Identifies the API in logs and configuration.
    fn name(&self) -> ApiName;

    /// Returns the requirements (body handling, authentication and so on) of the endpoint that matches a request.
    fn needs(&self, head: &Parts) -> Needs;

    /// Handles a request, which the server has prepared according to [`HttpApi::needs`].
    fn answer(&self, needs: Needs, request: Request<Body>) -> BoxFuture<'_, Reply>;

    /// Answers a request whose body could not be read.
    fn refuse(&self, status: StatusCode, message: &str) -> Reply;
}

/// An endpoint's requirements, which determine how a request is checked and prepared before its handler runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Needs {
    /// How the endpoint consumes the request body.
    pub body: BodyUse,
    /// Who may call the endpoint.
    pub access: Access,
    /// Whether the endpoint streams indefinitely and so needs a shutdown signal. If set, the server adds a
    /// [`Stopping`](super::stopping::Stopping) to the request's extensions.
    pub stop: bool,
    /// Whether the endpoint reads the pinset, so that requests must be rejected until the pinset is ready.
    pub pinset: bool,
}

/// How an endpoint reads the body of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum BodyUse {
    /// The body is unused. The server drains it so that the connection can be reused.
    #[default]
    Ignored,
    /// The server buffers the whole body before calling the handler.
    Whole,
    /// The handler receives the body as a stream, with no size limit.
    Streamed,
}

/// Who may call an endpoint when authentication is enabled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Access {
    /// Any authenticated user.
    #[default]
    Users,
    /// Like `Users`, but also passes the user's name to the handler, as an
    /// [`Authenticated`](super::admission::token::Authenticated) request extension.
    KnownUsers,
    /// Anyone may call the endpoint, without authentication.
    Everybody,
}
