//! The Kubo RPC API, or IPFS proxy (reference/ipfs-proxy.md): like Kubo's, but applies pin operations to the cluster.
//!
//! `call` decides which requests are intercepted and handled through [`ClusterApi`]. `ipfs_daemon` proxies all other
//! requests to the IPFS daemon unchanged. On a peer with an embedded node, `node` answers in the daemon's place.

mod add;
mod answer;
mod arguments;
mod browser_check;
mod call;
mod cid_base;
mod copied_headers;
mod embedded;
mod error;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
mod hop_headers;
mod import;
mod import_settings;
mod ipfs_daemon;
mod lines;
mod metering;
mod node;
mod origins;
mod pin_list;
mod pins;
mod piped_arguments;
mod put;
mod repo;
mod scopes;
mod service;
mod socket_connector;
mod tcp_connector;
mod upstream;

pub use node::NodeParts;

use arguments::Arguments;
use axum::{
    body::Body,
    extract::{Request, State},
    handler::Handler,
    middleware::from_fn_with_state,
};
use call::Call;
use cluster_api_server::{
    ApiName, BindError, HttpServer, ServerConfig,
    admission::{
        ONLY_FOR_OPERATOR,
        auth::{Logins, caller, cluster_for},
        token::post_token,
        web_pages::{Effect, WebPages},
    },
    reply::{ErrorForm, Reply},
    request_body::{self, BodyUse},
    upload::Uploads,
};
use cluster_core::{
    Multiaddr, PeerId,
    access::Scopes,
    ports::{BoxFuture, ClusterApi},
};
use copied_headers::CopiedHeaders;
use error::ProxyError;
use http::{HeaderMap, HeaderValue, Method, StatusCode, header, request::Parts};
use import_settings::KnownSettings;
use ipfs_daemon::{IpfsDaemon, NodeError};
use node::{Node, common_options::CommonOptions};
use service::Service;
use std::{sync::Arc, time::Duration};
use upstream::Upstream;

/// The `Server` header for intercepted calls. Scripts detect the proxy by matching `ipfs-cluster/ipfsproxy`.
const SERVER: &str = concat!("ipfs-cluster/ipfsproxy/", cluster_core::go_cluster_version!());

/// Settings of the proxy (reference/configuration.md#apiipfsproxy).
#[derive(Debug, Clone)]
pub struct ProxyConfig {
    /// HTTP server settings. The IPFS daemon's own settings take the place of `headers` and `cors`.
    pub server: ServerConfig,
    /// The address of the IPFS daemon's RPC; `None` if the peer has an embedded node.
    pub node: Option<Multiaddr>,
    /// Whether the daemon speaks HTTPS.
    pub node_https: bool,
    /// The `Authorization` header to send to the daemon. If the proxy requires authentication, this replaces the
    /// client's header, so that proxy passwords never reach the daemon.
    pub node_authorization: Option<HeaderValue>,
    /// Names of the daemon's response headers to copy into responses to intercepted calls (`extract_headers_extra`).
    pub copied_headers: Vec<String>,
    /// The daemon's RPC path to request in order to get the values of `copied_headers`.
    pub copied_headers_path: String,
    /// How long the values of `copied_headers` are cached; zero means forever.
    pub copied_headers_ttl: Duration,
    /// The ID of the local cluster peer.
    pub peer: PeerId,
}

/// Why the proxy cannot start.
#[derive(Debug, thiserror::Error)]
pub enum StartProxyError {
    /// The server could not bind its listeners.
    #[error(transparent)]
    Bind(#[from] BindError),
    /// The address of the daemon cannot be used.
    #[error("api.ipfsproxy.node_multiaddress: {0}")]
    Node(#[from] NodeError),
}

impl ProxyConfig {
    /// Like [`ServerConfig::check`], and also checks the address of the IPFS daemon.
    ///
    /// # Errors
    /// The one with which binding would fail.
    pub fn check(&self) -> Result<(), StartProxyError> {
        self.node.iter().try_for_each(|node| IpfsDaemon::new(node, self.node_https).map(drop))?;
        Ok(self.server.check(ApiName::Proxy)?)
    }
}

struct Proxy {
    service: Arc<Service>,
    logins: Logins,
    origins: origins::Origins,
    web_pages: WebPages,
    copied: CopiedHeaders,
}

/// Binds the ports and sockets of the IPFS proxy. `embedded` is the peer's node, if it has one.
///
/// # Errors
/// When an address is not valid or in use, or the access log cannot be used.
pub fn bind(
    config: ProxyConfig,
    cluster: Arc<ClusterApi>,
    embedded: Option<NodeParts>,
) -> BoxFuture<'static, Result<HttpServer, StartProxyError>> {
    Box::pin(async move {
        let credentials = config.server.credentials.clone();
        let mut daemon = config.node.map(|node| IpfsDaemon::new(&node, config.node_https)).transpose()?;
        if credentials.is_some() {
            daemon = daemon.map(|daemon| daemon.with_authorization(config.node_authorization));
        }
        let daemon = daemon.map_or(Upstream::Embedded, |daemon| Upstream::Daemon(daemon.into()));
        let copied =
            CopiedHeaders::new(config.copied_headers_path, &config.copied_headers, config.copied_headers_ttl);
        let logins = Logins { credentials, cluster: Some(cluster.clone()) };
        let service = Service {
            cluster,
            daemon,
            node: embedded.map(|parts| Arc::new(Node::new(parts))),
            peer: config.peer,
            uploads: Uploads::default(),
            import_settings: KnownSettings::default(),
        };
        let origins = origins::Origins::new(&config.server);
        let web_pages = WebPages::new(&ServerConfig { cors: Default::default(), ..config.server.clone() });
        let proxy = Arc::new(Proxy { service: Arc::new(service), logins, origins, web_pages, copied });
        let limit = from_fn_with_state((BodyUse::Streamed, error::answer as ErrorForm), request_body::limit);
        Ok(HttpServer::bind(ApiName::Proxy, respond.layer(limit).with_state(proxy), config.server).await?)
    })
}

impl Proxy {
    /// Refuses the request of a web page that may not use the proxy. Otherwise returns the CORS headers for `call`.
    async fn admit_page(&self, head: &Parts, call: Option<Call>) -> Result<HeaderMap, Box<Reply>> {
        // The cluster answers its calls even if they come by GET, as for an image.
        let effect = if call.is_some() { Effect::Changes } else { Effect::of_method(head) };
        let daemon = &self.service.daemon;
        match self.web_pages.check(head, effect) {
            Err(unlisted) => browser_check::check_listed(daemon, &head.headers, &unlisted).await,
            Ok(()) if call.is_some() => browser_check::check(daemon, head).await,
            // The daemon judges a forwarded request itself.
            Ok(()) => Ok(HeaderMap::new()),
        }
    }

    /// Handles an intercepted call. `from_daemon` are headers for the response.
    async fn answer_call(&self, call: Call, head: Parts, body: Body, from_daemon: HeaderMap) -> Reply {
        let copied = self.copied.read(&self.service.daemon, &head.headers).await;
        let options = CommonOptions::of(self.service.node.as_deref(), call, &head);
        let answered = options.apply_to(Box::pin(self.service.clone().answer(call, head, body))).await;
        let mut reply = answered.unwrap_or_else(|error| error.reply());
        // Order matters: headers copied for the setting `extract_headers_extra` override all others.
        for headers in [from_daemon, copied] {
            reply.headers_mut().extend(headers);
        }
        with_own_headers(reply)
    }
}

impl Service {
    /// Refuses to forward a read of what is taken down. Only Kubo's own denylist can keep that out of a folder's archive.
    async fn check_takedowns(&self, head: &Parts) -> Result<(), ProxyError> {
        let denied = self.cluster.takedowns().ok().map(|takedowns| takedowns.denied());
        let Some(denied) =
            denied.filter(|denied| !denied.is_empty() && scopes::needed(None, head) == Scopes::READ)
        else {
            return Ok(());
        };
        for text in Arguments::of(&head.uri).plain() {
            text.split('/')
                .filter_map(cluster_unixfs::cid_format::parse)
                .try_for_each(|cid| denied.check(&cid))?;
            if let Ok(path) = pins::path(&text)
                && let Ok(cid) = self.cluster.pins.resolve(path).await
            {
                denied.check(&cid)?;
            }
        }
        Ok(())
    }

    async fn answer(self: Arc<Self>, call: Call, head: Parts, body: Body) -> Result<Reply, ProxyError> {
        if call == Call::PinList {
            self.cluster.consistency.check_readable().await?;
        }
        Arguments::of(&head.uri).check_switches(call.switches())?;
        let api = &*cluster_for(&head, &self.cluster);
        match call {
            Call::PinAdd => pins::add(&self, api.into(), &head, body).await,
            Call::PinRemove => pins::remove(&self, &*api.pins, &*api.pinset, &head, body).await,
            Call::PinUpdate => {
                pins::update(&self, api.into(), api.optional.own_claims.as_deref(), &head).await
            }
            Call::PinList => pin_list::list(&self, &*api.pinset, &head).await,
            Call::Add => add::add(&self, &head, body).await,
            Call::Node(command) => command.answer(self, head, body).await,
            Call::Put(put) => put::put(self, put, head, body).await,
            Call::Import if caller(&head).tenant.is_some() => import::add_car(&self, &head, body).await,
            Call::Import => import::import(self, head, body).await,
            Call::RepoStat => Ok(repo::stat(&self, &*api.statuses, &head).await),
            Call::CollectGarbage => Ok(repo::collect_garbage(self.cluster.health()?.clone(), &head).await),
        }
    }
}

async fn respond(State(proxy): State<Arc<Proxy>>, request: Request) -> Reply {
    let (mut head, body) = request.into_parts();
    let Some(origin) = proxy.origins.admit(&head) else { return dispatch(&proxy, head, body).await };
    // Before the login, since a browser sends no credentials with a preflight.
    if let Some(reply) = proxy.origins.cors.preflight(&head.method, &head.headers) {
        return reply;
    }
    origins::remove_signs_of_browser(&mut head);
    let method = head.method.clone();
    let mut reply = Box::pin(dispatch(&proxy, head, body)).await;
    proxy.origins.cors.decorate(&method, Some(&origin), reply.headers_mut());
    reply
}

async fn dispatch(proxy: &Proxy, mut head: Parts, body: Body) -> Reply {
    proxy.logins.look_up(&head.headers).await;
    let by = match proxy.logins.log_in(&mut head, error::answer) {
        Ok(by) => by,
        Err(refusal) => return with_own_headers(*refusal),
    };
    let call = proxy.service.node.as_ref().and_then(|_| Call::of_node(&head)).or_else(|| Call::of(&head));
    // A tenant's `admin` is about its tokens, of which the proxy has no call.
    if by.tenant.is_some() && scopes::needed(call, &head) == Scopes::ADMIN {
        return with_own_headers(error::answer(StatusCode::FORBIDDEN, ONLY_FOR_OPERATOR));
    }
    if let Err(refusal) = scopes::check(&by, call, &head) {
        return with_own_headers(ProxyError::Api(refusal.into()).reply());
    }
    let from_daemon = match proxy.admit_page(&head, call).await {
        Ok(headers) => headers,
        Err(refusal) => return with_own_headers(*refusal),
    };
    // Among the calls that need `admin` are some that only read, but the proxy cannot tell which.
    if scopes::needed(call, &head) == Scopes::ADMIN && head.method != Method::OPTIONS {
        proxy.logins.record(&by, format!("{} {}", head.method, head.uri.path()));
    }
    let api = cluster_for(&head, &proxy.service.cluster);
    let is_for_daemon =
        matches!(call, None | Some(Call::Put(_))) && scopes::needed(call, &head) == Scopes::PIN;
    let (body, meter) = metering::counted(body, api.optional.own_claims.as_deref().filter(|_| is_for_daemon));
    // A pin or a read must not wait for the entries of other clients' unpins.
    let may_remove =
        call == Some(Call::PinUpdate) || ![Scopes::READ, Scopes::PIN].contains(&scopes::needed(call, &head));
    let reply = match call {
        Some(call) => proxy.answer_call(call, head, body, from_daemon).await,
        None => forward(proxy, head, body).await,
    };
    if may_remove {
        proxy.logins.sync_audit_log().await;
    }
    meter.refusal().map_or(reply, |refusal| with_own_headers(ProxyError::Api(refusal).reply()))
}

async fn forward(proxy: &Proxy, head: Parts, body: Body) -> Reply {
    if let Err(refusal) = Box::pin(proxy.service.check_takedowns(&head)).await {
        return with_own_headers(refusal.reply());
    }
    let request = Request::from_parts(head, body);
    // The proxy serves `/token` itself; Kubo has no such endpoint.
    if proxy.logins.credentials.is_some()
        && request.method() == Method::POST
        && request.uri().path() == "/token"
    {
        return with_own_headers(post_token(&request, error::answer));
    }
    let forwarded = proxy.service.daemon.forward(request).await;
    forwarded.unwrap_or_else(|error| with_own_headers(ProxyError::from(error).reply()))
}

/// Adds the headers common to all responses that the proxy generates itself.
fn with_own_headers(mut reply: Reply) -> Reply {
    let headers = reply.headers_mut();
    headers.insert(header::SERVER, HeaderValue::from_static(SERVER));
    headers.entry(header::CONTENT_TYPE).or_insert(HeaderValue::from_static("application/json"));
    reply
}
