//! Middleware for all endpoints: the check of web pages, authentication, CORS, redirects and common response headers.

pub(crate) mod auth;
mod cors;
pub(crate) mod redirect;
pub(crate) mod token;
pub(crate) mod web_pages;

use super::{
    api_name::{self, ApiName},
    config::ServerConfig,
    credentials::Credentials,
    http_api::{Access, Needs},
    reply::{ErrorForm, Reply},
};
use axum::body::Body;
use cors::Cors;
use http::{HeaderName, HeaderValue, Method, Request, StatusCode, header, request::Parts};
use token::Authenticated;
use web_pages::{Effect, WebPages};

/// Checks requests before the endpoints of an API see them, and adds headers to the responses.
pub(crate) struct Admission {
    name: ApiName,
    web_pages: WebPages,
    credentials: Option<Credentials>,
    cors: Cors,
    headers: Vec<(HeaderName, HeaderValue)>,
    error: ErrorForm,
}

/// The request data needed later to set the response headers.
struct Admitted {
    method: Method,
    origin: Option<HeaderValue>,
}

impl Admission {
    pub(crate) fn new(config: &ServerConfig, name: ApiName, error: ErrorForm) -> Self {
        let pairs = config.headers.iter().flat_map(|(name, values)| values.iter().map(move |v| (name, v)));
        let headers = pairs.filter_map(|(header, value)| {
            let pair =
                HeaderName::try_from(header.as_str()).ok().zip(HeaderValue::try_from(value.as_str()).ok());
            if pair.is_none() {
                api_name::log!(
                    name,
                    warn,
                    name = header,
                    "ignoring a configured HTTP header: its name or value is not valid"
                );
            }
            pair
        });
        let headers = headers.collect();
        Self {
            name,
            web_pages: WebPages::new(config),
            credentials: config.credentials.clone(),
            cors: Cors::new(config.cors.clone()),
            headers,
            error,
        }
    }

    /// Runs all checks, then calls the endpoint if they pass.
    pub(crate) async fn answer(
        &self,
        needs: Needs,
        request: Request<Body>,
        endpoint: impl AsyncFnOnce(Request<Body>) -> Reply,
    ) -> Reply {
        let (mut head, body) = request.into_parts();
        match self.admit(&mut head, needs) {
            Ok(admitted) => self.complete(&admitted, endpoint(Request::from_parts(head, body)).await),
            Err(answer) => *answer,
        }
    }

    /// Checks whether a request may reach its endpoint. If not, returns the response to send instead.
    fn admit(&self, head: &mut Parts, needs: Needs) -> Result<Admitted, Box<Reply>> {
        let admitted =
            Admitted { method: head.method.clone(), origin: head.headers.get(header::ORIGIN).cloned() };
        // This comes first, so that a stranger's page cannot make the browser ask for the password.
        if needs.access != Access::Everybody
            && let Err(unlisted) = self.web_pages.check(head, Effect::of_method(head))
        {
            let message = unlisted.message(&format!("{}.cors_allowed_origins", self.name.section()));
            return Err(Box::new(self.complete(&admitted, (self.error)(StatusCode::FORBIDDEN, &message))));
        }
        if let Some(credentials) = &self.credentials
            && needs.access != Access::Everybody
            && head.method != Method::OPTIONS
        {
            let user = auth::check(credentials, &head.headers, self.error)
                .map_err(|refusal| Box::new(self.with_headers(*refusal)))?;
            if needs.access == Access::KnownUsers {
                head.extensions.insert(Authenticated { user, credentials: credentials.clone() });
            }
        }
        if let Some(reply) = self.cors.preflight(&head.method, &head.headers) {
            return Err(Box::new(reply));
        }
        match redirect::redirect(&head.uri) {
            Some(reply) => Err(Box::new(self.with_cors(&admitted, reply))),
            None => Ok(admitted),
        }
    }

    fn complete(&self, admitted: &Admitted, reply: Reply) -> Reply {
        let reply = self.with_cors(admitted, reply);
        // A 405 comes from the router, not from an endpoint. It gets no configured headers, as in Go IPFS Cluster.
        if reply.status() == StatusCode::METHOD_NOT_ALLOWED { reply } else { self.with_headers(reply) }
    }

    /// Builds the error response for a request that failed before reaching `admit`.
    pub(crate) fn refuse(&self, status: StatusCode, message: &str) -> Reply {
        self.with_headers((self.error)(status, message))
    }

    fn with_cors(&self, admitted: &Admitted, mut reply: Reply) -> Reply {
        self.cors.decorate(&admitted.method, admitted.origin.as_ref(), reply.headers_mut());
        reply
    }

    /// Adds the configured headers and the `Content-Type`.
    fn with_headers(&self, mut reply: Reply) -> Reply {
        let headers = reply.headers_mut();
        let reply_has_type = headers.contains_key(header::CONTENT_TYPE);
        for (name, value) in &self.headers {
            headers.append(name.clone(), value.clone());
        }
        // Like Go IPFS Cluster, append the JSON `Content-Type` even if the configured headers already include one.
        if !reply_has_type {
            headers.append(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
        }
        reply
    }
}
