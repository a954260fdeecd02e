//! Forwards requests of any length to the IPFS daemon, and returns its responses.

use crate::{
    hop_headers,
    socket_connector::SocketConnector,
    tcp_connector::{TcpConnector, Via},
};
use axum::body::Body;
use cluster_api_server::reply::Reply;
use cluster_core::{ErrorChain, Multiaddr};
use http::{
    HeaderMap, HeaderValue, Method, Request, Uri,
    header::{AUTHORIZATION, EXPECT, HOST, PROXY_AUTHORIZATION, TE},
    uri::{Authority, PathAndQuery, Scheme},
};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::{
    client::legacy::{Client, Error as ClientError},
    rt::{TokioExecutor, TokioTimer},
};
use multiaddr::Protocol;
use rustls_platform_verifier::ConfigVerifierExt;
use std::{path::Path, time::Duration};
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

/// How long an unused connection is kept.
const IDLE_LIMIT: Duration = Duration::from_secs(30);

/// Why the connection to the daemon cannot be set up.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// The address has an unsupported form.
    #[error("{0} is not an address of an IPFS daemon: use one such as /ip4/127.0.0.1/tcp/5001")]
    Kind(Multiaddr),
    /// The system has no CA certificates to verify the daemon's certificate with.
    #[error("cannot load the CA certificates of this system: {0}")]
    Tls(#[from] tokio_rustls::rustls::Error),
}

#[derive(Debug, thiserror::Error)]
#[error("cannot reach the IPFS daemon at {node}: {cause}")]
pub(crate) struct ForwardError {
    node: Multiaddr,
    cause: String,
}

enum Route {
    Port { client: Box<Client<HttpsConnector<TcpConnector>, Body>>, proxy_authorization: Option<HeaderValue> },
    Socket(Box<Client<SocketConnector, Body>>),
}

pub(crate) struct IpfsDaemon {
    route: Route,
    scheme: Scheme,
    authority: Authority,
    node: Multiaddr,
    /// Overrides the client's `Authorization` header. `None` forwards it unchanged; `Some(None)` removes it.
    authorization: Option<Option<HeaderValue>>,
}

impl IpfsDaemon {
    /// Sets up the HTTP client, without opening a connection.
    pub(crate) fn new(node: &Multiaddr, https: bool) -> Result<Self, NodeError> {
        let kind = || NodeError::Kind(node.clone());
        let mut parts = node.iter();
        let host = match parts.next() {
            Some(Protocol::Unix(path)) => {
                // A `/unix` multiaddress stores the socket path without its leading slash.
                let connector = SocketConnector::new(Path::new("/").join(&*path));
                let route = Route::Socket(builder().build(connector).into());
                let authority = Authority::from_static("localhost");
                let node = node.clone();
                return Ok(Self { route, scheme: Scheme::HTTP, authority, node, authorization: None });
            }
            Some(Protocol::Ip4(ip)) => ip.to_string(),
            Some(Protocol::Ip6(ip)) => format!("[{ip}]"),
            Some(Protocol::Dns(name) | Protocol::Dns4(name) | Protocol::Dns6(name)) => name.into_owned(),
            _ => return Err(kind()),
        };
        let Some(Protocol::Tcp(port)) = parts.next() else { return Err(kind()) };
        let https = https || parts.any(|part| matches!(part, Protocol::Https | Protocol::Tls));
        let authority = format!("{host}:{port}").parse().map_err(|_| kind())?;
        let scheme = if https { Scheme::HTTPS } else { Scheme::HTTP };
        let via =
            Via::from_environment(&format!("{scheme}://{host}:{port}").parse::<Uri>().map_err(|_| kind())?);
        let has_tls_proxy = matches!(via, Via::Forward(_)) && cluster_http_proxy::needs_ca_certificates();
        cluster_runtime::choose_tls_cryptography();
        let tls = match https || has_tls_proxy {
            true => ClientConfig::with_platform_verifier()?,
            // Plain HTTP needs no CA certificates. Loading them is slow, and fails on systems that have none.
            false => ClientConfig::builder_with_provider(cluster_runtime::tls_cryptography())
                .with_safe_default_protocol_versions()?
                .with_root_certificates(RootCertStore::empty())
                .with_no_client_auth(),
        };
        let proxy_authorization = via.authorization();
        let tcp = TcpConnector::new(via, tls.clone());
        let connector = HttpsConnectorBuilder::new()
            .with_tls_config(tls)
            .https_or_http()
            .enable_http1()
            .wrap_connector(tcp);
        let route = Route::Port { client: builder().build(connector).into(), proxy_authorization };
        Ok(Self { route, scheme, authority, node: node.clone(), authorization: None })
    }

    /// Replaces the `Authorization` header of all requests; `None` removes it.
    pub(crate) fn with_authorization(self, authorization: Option<HeaderValue>) -> Self {
        Self { authorization: Some(authorization), ..self }
    }

    /// Forwards a request and returns once the response headers arrive. There is no timeout, because some RPC calls
    /// block indefinitely. The call is cancelled when the client disconnects.
    pub(crate) async fn forward(&self, request: Request<Body>) -> Result<Reply, ForwardError> {
        let (mut head, body) = request.into_parts();
        // An HTTP/2 request has its host in the URI instead of the header `Host`.
        if let Some(host) = head.uri.authority().and_then(|host| host.as_str().parse().ok()) {
            head.headers.entry(HOST).or_insert(host);
        }
        hop_headers::remove(&mut head.headers);
        // Do not forward `Expect`: the proxy sends `100 Continue` to the client itself.
        head.headers.remove(EXPECT);
        let uri = head.uri.into_parts().path_and_query.unwrap_or(PathAndQuery::from_static("/"));
        let mut request = Request::new(body);
        *request.method_mut() = head.method;
        *request.headers_mut() = head.headers;
        self.send(uri, request).await
    }

    /// Sends a request to the daemon on the proxy's own behalf.
    pub(crate) async fn call(&self, path: PathAndQuery, headers: HeaderMap) -> Result<Reply, ForwardError> {
        let mut request = Request::new(Body::empty());
        *request.method_mut() = Method::POST;
        *request.headers_mut() = headers;
        self.send(path, request).await
    }

    async fn send(&self, path: PathAndQuery, mut request: Request<Body>) -> Result<Reply, ForwardError> {
        request.headers_mut().insert(TE, HeaderValue::from_static("trailers"));
        if let Some(authorization) = &self.authorization {
            request.headers_mut().remove(AUTHORIZATION);
            request.headers_mut().extend(authorization.iter().map(|value| (AUTHORIZATION, value.clone())));
        }
        let uri = Uri::builder().scheme(self.scheme.clone()).authority(self.authority.clone());
        let uri = uri.path_and_query(path).build().map_err(|error| self.failed(&error))?;
        *request.uri_mut() = uri;
        let response = match &self.route {
            Route::Port { client, proxy_authorization } => {
                request
                    .headers_mut()
                    .extend(proxy_authorization.clone().map(|value| (PROXY_AUTHORIZATION, value)));
                client.request(request).await
            }
            Route::Socket(client) => client.request(request).await,
        };
        let mut reply = response.map_err(|error: ClientError| self.failed(&error))?.map(Body::new);
        hop_headers::remove(reply.headers_mut());
        Ok(reply)
    }

    fn failed(&self, error: &(dyn std::error::Error + 'static)) -> ForwardError {
        ForwardError { node: self.node.clone(), cause: ErrorChain(error).to_string() }
    }
}

fn builder() -> hyper_util::client::legacy::Builder {
    let mut builder = Client::builder(TokioExecutor::new());
    builder.pool_timer(TokioTimer::new()).pool_idle_timeout(IDLE_LIMIT);
    builder
}
