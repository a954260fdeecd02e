//! Finds the handler for the path of a request.

pub(crate) mod endpoint;

use super::{
    http_api::{BodyUse, Needs},
    reply::{ErrorForm, Reply, empty},
};
use axum::{Router, body::Body};
use endpoint::{Route, Shared};
use http::{HeaderValue, Method, Request, StatusCode, header, request::Parts};
use tower_service::Service as _;

pub(crate) struct Routes {
    router: Router,
    /// Method, path and requirements of each endpoint with non-default `Needs`.
    needs: Vec<(Method, &'static str, Needs)>,
    /// Path prefixes of the endpoints that read the pinset.
    pinset: Vec<&'static str>,
}

impl Routes {
    /// Creates routes from a table. Its handlers share the state `shared`; `error` makes the response for unknown
    /// paths.
    pub(crate) fn new<S: Shared>(table: Vec<Route<S>>, shared: S, error: ErrorForm) -> Self {
        let (mut router, mut needs, mut pinset) = (Router::new(), Vec::new(), Vec::new());
        for Route { path, endpoints, shows_pinset } in table {
            pinset.extend(shows_pinset.then_some(path));
            for endpoint in endpoints {
                router = router.route(path, endpoint.handler);
                if endpoint.needs != Needs::default() {
                    needs.push((endpoint.method, path, endpoint.needs));
                }
            }
        }
        let router = router
            .fallback(move || async move { error(StatusCode::NOT_FOUND, "not found") })
            .method_not_allowed_fallback(|| async { empty(StatusCode::METHOD_NOT_ALLOWED) })
            .with_state(shared);
        Self { router, needs, pinset }
    }

    /// Looks up the `Needs` of the endpoint that matches a request.
    pub(crate) fn needs(&self, head: &Parts) -> Needs {
        let path = head.uri.path();
        let is_endpoint = |(method, route, needs): &&(Method, &str, Needs)| {
            // `curl -T` uploads with PUT, which should get a 405. Treat the body as streamed, as for POST; otherwise
            // the server would try to drain it and respond with 413 if it is large.
            let is_put = head.method == Method::PUT && needs.body == BodyUse::Streamed;
            (*method == head.method || is_put) && fits(route, path)
        };
        let needs = self.needs.iter().find(is_endpoint).map_or_else(Needs::default, |(_, _, needs)| *needs);
        let pinset = head.method == Method::GET && self.pinset.iter().any(|begin| path.starts_with(begin));
        Needs { pinset, ..needs }
    }

    pub(crate) async fn answer(&self, mut request: Request<Body>) -> Reply {
        // axum routes HEAD to the GET handler, but Go IPFS Cluster responds with 405. Force a 405 by rewriting the
        // method to TRACE, which no route supports.
        if request.method() == Method::HEAD {
            *request.method_mut() = Method::TRACE;
        }
        let reply = self.router.clone().call(request).await.unwrap_or_else(|never| match never {});
        match reply.status() {
            StatusCode::METHOD_NOT_ALLOWED => without_head(reply),
            _ => reply,
        }
    }
}

/// Returns whether a path matches the pattern of a route, by the rules of the router.
fn fits(route: &str, path: &str) -> bool {
    let mut segments = path.split('/');
    for part in route.split('/') {
        let Some(segment) = segments.next() else { return false };
        match part.strip_prefix('{') {
            Some(name) if name.starts_with('*') => return !segment.is_empty() || segments.next().is_some(),
            Some(_) if !segment.is_empty() => {}
            _ if part == segment => {}
            _ => return false,
        }
    }
    segments.next().is_none()
}

/// Removes the HEAD method that axum adds to the `Allow` header.
fn without_head(mut reply: Reply) -> Reply {
    let allowed = reply.headers().get(header::ALLOW).and_then(|list| list.to_str().ok()).unwrap_or_default();
    let rest: Vec<&str> = allowed.split(',').filter(|method| !matches!(*method, "" | "HEAD")).collect();
    if let Ok(list) = HeaderValue::from_str(&rest.join(", ")) {
        reply.headers_mut().insert(header::ALLOW, list);
    }
    reply
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_in_braces_match_segments() {
        for (route, path) in
            [("/pins", "/pins"), ("/pins/{cid}", "/pins/a"), ("/a/{b}/c", "/a/x/c"), ("/a/{*b}", "/a/x/y")]
        {
            assert!(fits(route, path), "{route} {path}");
        }
        for (route, path) in [
            ("/pins", "/pins/"),
            ("/pins", "/pinsx"),
            ("/pins/{cid}", "/pins"),
            ("/pins/{cid}", "/pins/"),
            ("/pins/{cid}", "/pins/a/b"),
            ("/a/{b}/c", "/a/x/d"),
            ("/a/{*b}", "/a/"),
        ] {
            assert!(!fits(route, path), "{route} {path}");
        }
    }
}
