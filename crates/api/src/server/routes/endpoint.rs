//! The `Route` and `Endpoint` types that make up an API's routing table.

use crate::server::http_api::{Access, BodyUse, Needs};
use axum::{
    handler::Handler,
    routing::{self, MethodRouter},
};
use http::Method;

/// Shorthand for the bounds that axum requires of the state shared by handlers.
pub(crate) trait Shared: Clone + Send + Sync + 'static {}

impl<S: Clone + Send + Sync + 'static> Shared for S {}

/// A path pattern with one endpoint per HTTP method. `{name}` matches one segment, and `{*name}` the rest of the path.
pub(crate) struct Route<S> {
    pub(crate) path: &'static str,
    pub(crate) endpoints: Vec<Endpoint<S>>,
    pub(crate) shows_pinset: bool,
}

pub(crate) fn at<S>(path: &'static str, endpoints: impl Into<Vec<Endpoint<S>>>) -> Route<S> {
    Route { path, endpoints: endpoints.into(), shows_pinset: false }
}

impl<S> Route<S> {
    /// Declares that GET requests to this path, and to all paths that begin with it, read the pinset. They are refused
    /// while the pinset is not ready.
    pub(crate) fn shows_pinset(self) -> Self {
        Self { shows_pinset: true, ..self }
    }
}

/// The handler for one HTTP method on a route.
pub(crate) struct Endpoint<S> {
    pub(crate) method: Method,
    pub(crate) handler: MethodRouter<S>,
    pub(crate) needs: Needs,
    #[cfg_attr(not(test), expect(dead_code, reason = "tests compare the documents with the table"))]
    pub(crate) is_documented: bool,
}

pub(crate) fn get<S: Shared, T: 'static>(handler: impl Handler<T, S>) -> Endpoint<S> {
    Endpoint::new(Method::GET, routing::get(handler))
}

pub(crate) fn post<S: Shared, T: 'static>(handler: impl Handler<T, S>) -> Endpoint<S> {
    Endpoint::new(Method::POST, routing::post(handler))
}

pub(crate) fn delete<S: Shared, T: 'static>(handler: impl Handler<T, S>) -> Endpoint<S> {
    Endpoint::new(Method::DELETE, routing::delete(handler))
}

impl<S> Endpoint<S> {
    fn new(method: Method, handler: MethodRouter<S>) -> Self {
        Self { method, handler, needs: Needs::default(), is_documented: true }
    }

    /// Sets how the endpoint reads the body.
    pub(crate) fn body(mut self, body: BodyUse) -> Self {
        self.needs.body = body;
        self
    }

    /// Sets who may use the endpoint.
    pub(crate) fn access(mut self, access: Access) -> Self {
        self.needs.access = access;
        self
    }

    /// Makes the server's shutdown signal (`Stopping`) available to the handler as a request extension.
    pub(crate) fn until_stop(mut self) -> Self {
        self.needs.stop = true;
        self
    }

    /// Exempts the endpoint from the tests that compare routes with the docs, because it duplicates a documented route.
    pub(crate) fn undocumented(self) -> Self {
        Self { is_documented: false, ..self }
    }
}
