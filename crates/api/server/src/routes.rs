//! Turns an API's table of endpoints into an axum router.

use crate::{
    admission::{self, Admission, ForTenants, Permission, Rules},
    request_body::BodyUse,
};
use axum::{
    Router,
    handler::Handler,
    middleware::from_fn_with_state,
    routing::{self, MethodRouter},
};
use http::{Method, StatusCode, header};
use std::{collections::BTreeMap, sync::Arc};

/// Shorthand for the bounds that axum requires of the state shared by handlers.
pub trait Shared: Clone + Send + Sync + 'static {}

impl<S: Clone + Send + Sync + 'static> Shared for S {}

/// A row of an API's table.
pub struct Endpoint<S> {
    /// The HTTP method.
    pub method: Method,
    /// `{name}` matches one segment, and `{*name}` the rest of the path.
    pub path: &'static str,
    /// What a client needs to call it.
    pub permission: Permission,
    /// How it treats a tenant's token.
    pub tenants: ForTenants,
    body: BodyUse,
    handler: MethodRouter<S>,
}

/// Declares a `GET` endpoint.
pub fn get<S: Shared, T: 'static>(
    path: &'static str,
    permission: Permission,
    tenants: ForTenants,
    handler: impl Handler<T, S>,
) -> Endpoint<S> {
    Endpoint::new(Method::GET, path, permission, tenants, routing::get(handler))
}

/// Declares a `POST` endpoint.
pub fn post<S: Shared, T: 'static>(
    path: &'static str,
    permission: Permission,
    tenants: ForTenants,
    handler: impl Handler<T, S>,
) -> Endpoint<S> {
    Endpoint::new(Method::POST, path, permission, tenants, routing::post(handler))
}

/// Declares a `PATCH` endpoint.
pub fn patch<S: Shared, T: 'static>(
    path: &'static str,
    permission: Permission,
    tenants: ForTenants,
    handler: impl Handler<T, S>,
) -> Endpoint<S> {
    Endpoint::new(Method::PATCH, path, permission, tenants, routing::patch(handler))
}

/// Declares a `DELETE` endpoint.
pub fn delete<S: Shared, T: 'static>(
    path: &'static str,
    permission: Permission,
    tenants: ForTenants,
    handler: impl Handler<T, S>,
) -> Endpoint<S> {
    Endpoint::new(Method::DELETE, path, permission, tenants, routing::delete(handler))
}

impl<S> Endpoint<S> {
    /// Returns who may call it, and its name, as `docs/reference/security.md` writes them.
    pub fn classify(&self) -> (String, String) {
        let scopes = match self.permission {
            Permission::Open => "none".to_owned(),
            Permission::LOGIN => "any".to_owned(),
            Permission::AnyOf(scopes) => scopes.names().join(" or "),
        };
        (
            format!("{scopes} | {:?}", self.tenants).to_lowercase(),
            format!("{} {}", self.method, self.path.replace("{*", "{")),
        )
    }

    /// Creates an endpoint that ignores the body.
    fn new(
        method: Method,
        path: &'static str,
        permission: Permission,
        tenants: ForTenants,
        handler: MethodRouter<S>,
    ) -> Self {
        Self { method, path, permission, tenants, body: BodyUse::Ignored, handler }
    }

    /// Declares how the handler reads the request body.
    pub fn body(self, body: BodyUse) -> Self {
        Self { body, ..self }
    }
}

/// Routes requests to the endpoints of `table`, whose handlers share `state`. Unknown paths and methods pass the same
/// layers as an endpoint that needs a login, so that a stranger learns nothing from them.
pub fn router<S: Shared>(table: Vec<Endpoint<S>>, state: S, admission: Admission) -> Router {
    let error = admission.error;
    let admission = Arc::new(admission);
    let admit = |rules| from_fn_with_state((admission.clone(), rules), admission::admit);
    let login = |body| admit(Rules { permission: Permission::LOGIN, tenants: ForTenants::Shared, body });
    let mut paths: BTreeMap<&str, Vec<Endpoint<S>>> = BTreeMap::new();
    for endpoint in table {
        paths.entry(endpoint.path).or_default().push(endpoint);
    }
    let not_found = move || async move { error(StatusCode::NOT_FOUND, "not found") };
    let not_found = not_found.layer(login(BodyUse::Ignored));
    let mut router = Router::new()
        .fallback(not_found.layer(from_fn_with_state(admission.clone(), admission::lead_to_page)));
    for (path, endpoints) in paths {
        let is_served = |method: &&str| endpoints.iter().any(|endpoint| endpoint.method == *method);
        let allowed =
            Vec::from_iter(["GET", "POST", "PATCH", "DELETE"].into_iter().filter(is_served)).join(", ");
        let not_allowed = move || async move { (StatusCode::METHOD_NOT_ALLOWED, [(header::ALLOW, allowed)]) };
        let not_allowed = |body| not_allowed.clone().layer(login(body));
        // axum would give HEAD to the handler of GET, but Go IPFS Cluster responds with 405.
        let mut methods = routing::any(not_allowed(BodyUse::Ignored)).head(not_allowed(BodyUse::Ignored));
        // `curl -T` uploads with PUT. Its user should learn that the method is wrong, not that the body is too large.
        if endpoints.iter().any(|endpoint| endpoint.body == BodyUse::Streamed) {
            methods = methods.put(not_allowed(BodyUse::Streamed));
        }
        for Endpoint { permission, tenants, body, handler, .. } in endpoints {
            methods = methods.merge(handler.route_layer(admit(Rules { permission, tenants, body })));
        }
        router = router.route(path, methods);
    }
    router.with_state(state)
}
