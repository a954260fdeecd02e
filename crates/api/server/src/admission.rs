//! Layers for all endpoints: the check of web pages, authentication, CORS, redirects and common response headers.

pub mod auth;
pub mod cors;
pub mod redirect;
pub mod token;
pub mod web_pages;

use crate::{
    api_name::{self, ApiName},
    config::ServerConfig,
    reply::{ErrorForm, Reply},
    request_body::{self, BodyUse},
};
use auth::Logins;
use axum::{
    extract::{Request, State},
    middleware::Next,
};
use cluster_core::{
    access::{Caller, Scopes},
    ports::ClusterApi,
};
use cors::Cors;
use http::{HeaderName, HeaderValue, Method, StatusCode, header, request::Parts};
use http_body::Body as _;
use std::sync::Arc;
use web_pages::{Effect, WebPages};

/// What a client needs to call an endpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Permission {
    /// Nothing. Even web pages may call it.
    Open,
    /// One of these scopes. A user with a password has all of them, and so has anybody if the API has no users.
    AnyOf(Scopes),
}

impl Permission {
    /// Any password or token.
    pub const LOGIN: Self = Self::AnyOf(Scopes::ALL);
    /// Needs the scope `read`.
    pub const READ: Self = Self::AnyOf(Scopes::READ);
    /// Needs the scope `pin`.
    pub const PIN: Self = Self::AnyOf(Scopes::PIN);
    /// Needs the scope `unpin`.
    pub const UNPIN: Self = Self::AnyOf(Scopes::UNPIN);
    /// Needs the scope `admin`.
    pub const ADMIN: Self = Self::AnyOf(Scopes::ADMIN);
}

/// How an endpoint treats a tenant's token (reference/tenants.md#what-a-tenant-can-call).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ForTenants {
    /// It shows and changes only what is the tenant's.
    Own,
    /// It is the same for all, and tells nothing of anybody's pins.
    Shared,
    /// It is the operator's.
    Refused,
}

/// Why a tenant's token gets 403 for what is [`ForTenants::Refused`].
pub const ONLY_FOR_OPERATOR: &str =
    "a tenant's token may not make this request: it is about the whole cluster";

/// Who may call an endpoint, and what becomes of the body.
#[derive(Clone, Copy)]
pub(crate) struct Rules {
    pub(crate) permission: Permission,
    pub(crate) tenants: ForTenants,
    pub(crate) body: BodyUse,
}

/// The settings that the layers of an API share.
pub struct Admission {
    name: ApiName,
    web_pages: WebPages,
    logins: Logins,
    cors: Cors,
    headers: Vec<(HeaderName, HeaderValue)>,
    pub(crate) error: ErrorForm,
}

impl Admission {
    /// Creates the checks that `config` asks for. `error` formats refusals, and `cluster` verifies tokens.
    pub fn new(
        config: &ServerConfig,
        name: ApiName,
        error: ErrorForm,
        cluster: Option<Arc<ClusterApi>>,
    ) -> Self {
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
            logins: Logins { credentials: config.credentials.clone(), cluster },
            cors: Cors::new(config.cors.clone()),
            headers,
            error,
        }
    }
}

/// The layer around each endpoint. It is only one, because axum copies all inner layers for each layer of each request.
pub(crate) async fn admit(
    State((admission, rules)): State<(Arc<Admission>, Rules)>,
    request: Request,
    next: Next,
) -> Reply {
    let is_options = request.method() == Method::OPTIONS;
    let reply = match request.body().is_end_stream() {
        true => authorize(&admission, rules, request, next).await,
        // Boxed, because axum copies this function's future several times for each request.
        false => {
            let authorized = |request| authorize(&admission, rules, request, next);
            Box::pin(request_body::within_limit((rules.body, admission.error), request, authorized)).await
        }
    };
    add_headers(&admission, is_options, reply)
}

/// Refuses web pages and clients without the endpoint's permission.
async fn authorize(admission: &Admission, rules: Rules, request: Request, next: Next) -> Reply {
    if rules.permission != Permission::Open {
        admission.logins.look_up(request.headers()).await;
    }
    let (request, by) = match check_caller(admission, rules, request) {
        Ok(checked) => checked,
        Err(refusal) => return *refusal,
    };
    let audited = by
        .filter(|_| rules.permission == Permission::ADMIN && !request.method().is_safe())
        .map(|by| (by, format!("{} {}", request.method(), request.uri().path())));
    // A pin must not wait for the entries of other clients' unpins.
    let may_remove = !request.method().is_safe()
        && ![Permission::Open, Permission::READ, Permission::PIN].contains(&rules.permission);
    let reply = cors_and_redirects(admission, request, next).await;
    if let Some((by, request)) = audited.filter(|_| reply.status().is_success()) {
        admission.logins.record(&by, request);
    }
    if may_remove {
        admission.logins.sync_audit_log().await;
    }
    reply
}

/// Returns the request and its caller, who is not known on an open endpoint.
fn check_caller(
    admission: &Admission,
    rules: Rules,
    request: Request,
) -> Result<(Request, Option<Caller>), Box<Reply>> {
    let Permission::AnyOf(needed) = rules.permission else { return Ok((request, None)) };
    let (mut head, body) = request.into_parts();
    let forbidden = |head: &Parts, message: &str| {
        let mut reply = (admission.error)(StatusCode::FORBIDDEN, message);
        admission.cors.decorate(&head.method, head.headers.get(header::ORIGIN), reply.headers_mut());
        Err(Box::new(reply))
    };
    // This comes first, so that a stranger's page cannot make the browser ask for the password.
    if let Err(unlisted) = admission.web_pages.check(&head, Effect::of_method(&head)) {
        return forbidden(
            &head,
            &unlisted.message(&format!("{}.cors_allowed_origins", admission.name.section())),
        );
    }
    let mut by = admission.logins.log_in(&mut head, admission.error)?;
    if by.tenant.is_none()
        && let Some(tenant) = admission.logins.tenant_concerned(&head)
    {
        by.acts_for = Some(tenant);
        head.extensions.insert(by.clone());
    }
    if by.tenant.is_some() && rules.tenants == ForTenants::Refused {
        return forbidden(&head, ONLY_FOR_OPERATOR);
    }
    if let Err(refusal) = by.check(needed, "make this request") {
        return forbidden(&head, &refusal.to_string());
    }
    Ok((Request::from_parts(head, body), Some(by)))
}

/// The layer that leads a browser from `/` of the REST API to the web page. Programs get 404 there, as in Go IPFS Cluster.
pub(crate) async fn lead_to_page(
    State(admission): State<Arc<Admission>>,
    request: Request,
    next: Next,
) -> Reply {
    let accepted = request.headers().get(header::ACCEPT).and_then(|types| types.to_str().ok());
    let wants_page = request.method().is_safe() && accepted.is_some_and(|types| types.contains("text/html"));
    match admission.name == ApiName::Rest && request.uri().path() == "/" && wants_page {
        true => redirect::to_page(),
        false => next.run(request).await,
    }
}

/// Answers preflights and paths that are not canonical, and adds the CORS headers.
async fn cors_and_redirects(admission: &Admission, request: Request, next: Next) -> Reply {
    if let Some(reply) = admission.cors.preflight(request.method(), request.headers()) {
        return reply;
    }
    let method = request.method().clone();
    let origin = request.headers().get(header::ORIGIN).cloned();
    let mut reply = match redirect::redirect(request.uri()) {
        Some(reply) => reply,
        None => next.run(request).await,
    };
    admission.cors.decorate(&method, origin.as_ref(), reply.headers_mut());
    reply
}

/// Adds the configured headers and the `Content-Type`.
fn add_headers(admission: &Admission, is_options: bool, mut reply: Reply) -> Reply {
    // Preflights, redirects and wrong methods get none, as in Go IPFS Cluster.
    if (is_options && reply.status().is_success()) || matches!(reply.status().as_u16(), 301 | 307 | 405) {
        return reply;
    }
    let headers = reply.headers_mut();
    let reply_has_type = headers.contains_key(header::CONTENT_TYPE);
    for (name, value) in &admission.headers {
        headers.append(name.clone(), value.clone());
    }
    // Like Go IPFS Cluster, append the JSON `Content-Type` even if the configured headers already include one.
    if !reply_has_type {
        headers.append(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    }
    reply
}
