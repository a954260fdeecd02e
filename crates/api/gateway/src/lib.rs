//! The gateway (reference/gateway.md): serves the cluster's content to browsers and to clients that verify it.
//!
//! `address` reads which content is asked for, and `request` in which form. `content` finds it, and `answer` chooses the
//! response: a `file`, a `listing`, a `car` or a `tar`. All get their `blocks` from this peer, or else from others.

mod address;
mod answer;
pub mod blocks;
mod car;
mod conditions;
mod content;
mod content_type;
pub mod error;
pub mod file;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
mod headers;
mod listing;
mod page;
mod range;

mod redirects;
mod request;
mod route;
mod routing;
pub mod seen;
mod subdomain;
pub mod tar;
pub mod target;
#[cfg(test)]
mod tests;
mod url_path;

use address::{Host, Route};
use axum::{
    body::Body,
    extract::{Request, State},
    handler::Handler,
    middleware::{Next, from_fn},
};
use cluster_api_server::{
    ApiName, BindError, HttpServer, ServerConfig,
    reply::{ErrorForm, Reply, empty},
    request_body::{self, BodyUse},
    visitors::Visitor,
};
use cluster_core::ports::{BoxFuture, ContentBlocks};
use cluster_fetch::{ContentReader, OutsideSources};
use cluster_ipns::{Denylist, NameError, PublicRouting, Resolver};
use error::GatewayError;
use http::{HeaderValue, Method, StatusCode, Version, request::Parts};
use http_body_util::BodyExt;
use request::{Format, GatewayRequest};
use std::sync::Arc;
use tokio::sync::Semaphore;

/// What the gateway serves, and under which hosts.
#[derive(Clone)]
pub struct GatewayParts {
    /// This peer's blocks.
    pub local: Arc<dyn ContentBlocks>,
    /// Reads those, and the blocks of the other peers.
    pub reader: Arc<ContentReader>,
    /// Supplies blocks from outside the cluster. Without it, no visitor's request searches the public network.
    pub strangers: Option<OutsideSources>,
    /// The public network, if this peer is on it.
    pub public: Option<Arc<dyn PublicRouting>>,
    /// Resolves names.
    pub names: Resolver,
    /// What is not served.
    pub denylist: Denylist,
    /// The hosts below which each root has a subdomain.
    pub subdomain_hosts: Vec<String>,
    /// The hosts of the links to this gateway. They keep `/ipfs/` and `/ipns/` if they are also websites.
    pub own_hosts: Vec<String>,
    /// Whether a host with a DNSLink is served as that website.
    pub websites: bool,
    /// Whether `/routing/v1` is served.
    pub routing_api: bool,
}

struct Gateway {
    parts: Arc<GatewayParts>,

    publishing: Arc<Semaphore>,
}

/// Binds the ports and sockets of the gateway.
///
/// # Errors
/// When an address is not valid or in use, or the access log cannot be used.
pub fn bind(config: ServerConfig, parts: GatewayParts) -> BoxFuture<'static, Result<HttpServer, BindError>> {
    Box::pin(async move {
        let limit = from_fn(async |request: Request, next: Next| match *request.method() {
            // Its body is read once the request has a turn.
            Method::PUT => next.run(request).await,
            _ => {
                request_body::limit(State((BodyUse::Ignored, error::plain as ErrorForm)), request, next).await
            }
        });
        HttpServer::bind(ApiName::Gateway, respond.layer(limit).with_state(Gateway::new(parts)), config).await
    })
}

impl Gateway {
    fn new(mut parts: GatewayParts) -> Arc<Self> {
        parts.names = parts.names.for_visitors(parts.denylist.clone(), parts.strangers.is_some());
        let publishing = Arc::new(Semaphore::new(routing::MAX_PUBLISHING));
        Arc::new(Self { parts: Arc::new(parts), publishing })
    }

    async fn answer(&self, head: &Parts, body: Body) -> Result<Reply, GatewayError> {
        let admit = |visitor: &Visitor| visitor.admit_response().ok_or(GatewayError::Busy);
        let permit = head.extensions.get().map(admit).transpose()?;
        let reply = match self.route(head).await? {
            Route::Routing(_) if !self.parts.routing_api => return Err(GatewayError::NoEndpoint),
            Route::Routing(names) => Box::pin(self.routing(head, &names, body)).await?,
            _ if head.method == Method::PUT => return Err(GatewayError::Method),
            Route::Redirect(status, location) => headers::redirect(status, &location),
            Route::Content(address) => {
                let request = GatewayRequest::read(head, *address)?;
                let mut reply = Box::pin(self.content(&request)).await.map_err(|error| match error {
                    GatewayError::NotHeld(cid) if request.only_if_cached => GatewayError::NotCached(cid),
                    other => other,
                })?;
                if let Some(uri) = request.address.uri(head.uri.path().ends_with('/')) {
                    headers::set(&mut reply, "ipfs-uri", uri);
                }
                reply
            }
        };
        // The body keeps the permit until it is sent.
        Ok(reply.map(|body| Body::new(body.map_frame(move |frame| (frame, &permit).0))))
    }

    async fn route(&self, head: &Parts) -> Result<Route, GatewayError> {
        // The announced address must lead to blocks without a redirect, also if its name is that of a website.
        if head.extensions.get::<Visitor>().is_some_and(|visitor| visitor.is_direct)
            && let Ok(route) = Route::of(head, &[])
            && is_trustless(head, &route)
        {
            return Ok(route);
        }
        let hosts = &self.parts.subdomain_hosts;
        let route = Route::of(head, hosts);
        let is_for_gateway = !matches!(route, Err(GatewayError::NoContentPath));
        let is_own = |host: &Host<'_>| {
            subdomain::split(host, hosts).is_some()
                || (is_for_gateway
                    && [hosts, &self.parts.own_hosts]
                        .iter()
                        .any(|hosts| subdomain::is_listed(host.name, hosts)))
        };
        let Some(host) = Host::of(head).filter(|host| !is_own(host)) else {
            return route;
        };
        let Ok(domain) = host.name.parse() else { return route };
        if !self.parts.websites && self.parts.names.assignment(&domain).is_none() {
            return route;
        }
        match self.parts.names.link(&domain).await {
            Ok(_) => Ok(Route::of_website(head, &host, domain)),
            // Without name servers, paths like `/ipfs/…` still work.
            Err(error @ NameError::NoAnswer(_)) if !is_for_gateway => Err(error.into()),
            Err(_) => route,
        }
    }
}

/// Returns whether a request is for what a client verifies itself. No browser shows such a response, so its origin does not matter.
fn is_trustless(head: &Parts, route: &Route) -> bool {
    match route {
        Route::Content(address) => GatewayRequest::read(head, (**address).clone())
            .is_ok_and(|request| matches!(request.format, Format::Raw | Format::Car(_) | Format::Record)),
        Route::Routing(_) => true,
        Route::Redirect(..) => false,
    }
}

async fn respond(State(gateway): State<Arc<Gateway>>, mut head: Parts, body: Body) -> Reply {
    // This does what the manual asks of a reverse proxy.
    let is_direct = head.extensions.get::<Visitor>().is_some_and(|visitor| visitor.is_direct);
    if is_direct {
        head.headers.remove("x-forwarded-host");
        head.headers.insert("x-forwarded-proto", HeaderValue::from_static("https"));
    }
    let mut reply = match head.method {
        Method::PUT | Method::CONNECT if is_direct => GatewayError::Method.reply(),
        Method::GET | Method::HEAD | Method::PUT => {
            gateway.answer(&head, body).await.unwrap_or_else(|error| error.reply())
        }
        Method::OPTIONS => empty(StatusCode::OK),
        // A browser may use the gateway as its proxy. Whichever host it names, the tunnel leads to the gateway itself.
        Method::CONNECT if head.version < Version::HTTP_2 => empty(StatusCode::OK),
        _ => GatewayError::Method.reply(),
    };
    if head.method == Method::HEAD {
        *reply.body_mut() = Body::empty();
    }
    let takes_records = !is_direct && head.uri.path().starts_with("/routing/v1/ipns/");
    let methods = if takes_records { "GET, HEAD, OPTIONS, PUT" } else { "GET, HEAD, OPTIONS" };
    headers::allow_all_origins(reply.headers_mut(), methods);
    reply
}
