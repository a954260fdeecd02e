//! The HTTP server that every API of a peer uses. `bind` opens its ports, and `serve` answers requests.

use crate::{
    access_log::file::AccessLogFile,
    api_name::ApiName,
    bind_error::BindError,
    config::{ConnectionLimits, ServerConfig},
    connections::{Connections, TakeWebSocket},
    listener::{HttpStreams, Listener},
    reply::Reply,
    request_body::BodyTimeout,
    responder::{Responder, http_metrics::HttpMetrics},
    tls::{self, Tls},
};
use axum::extract::Request;
use std::{convert::Infallible, fmt, net::SocketAddr, path::PathBuf, sync::Arc, time::Duration};
use tokio::task::JoinSet;
use tokio_rustls::rustls::{self, server::ResolvesServerCert};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};
use tower::{Service, util::BoxCloneSyncService};

/// An HTTP server for one API, already bound to its listen addresses. Connections are not accepted until
/// [`HttpServer::serve`] runs.
pub struct HttpServer {
    name: ApiName,
    api: BoxCloneSyncService<Request, Reply, Infallible>,
    read_header_timeout: Option<Duration>,
    max_header_bytes: usize,
    limits: ConnectionLimits,
    tls: Option<Arc<rustls::ServerConfig>>,
    /// The files of the certificate, if it comes from files.
    tls_files: Option<Tls>,
    web_sockets: Option<TakeWebSocket>,
    is_plain_on_loopback: bool,
    log: Option<AccessLogFile>,
    listeners: Vec<Listener>,
    metrics: Option<HttpMetrics>,
}

impl fmt::Debug for HttpServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HttpServer")
            .field("name", &self.name)
            .field("listeners", &self.listeners)
            .finish_non_exhaustive()
    }
}

impl HttpServer {
    /// Serves HTTPS, with the certificate that `certificates` has at the time of each handshake.
    ///
    /// # Errors
    /// When the TLS library cannot be set up.
    pub fn with_certificates(self, certificates: Arc<dyn ResolvesServerCert>) -> Result<Self, BindError> {
        let tls = tls::settings(certificates).map_err(|source| BindError::tls(self.name, source))?;
        Ok(Self { tls: Some(tls), ..self })
    }

    /// Lets clients on this machine leave out TLS. The certificate is not for their address, and may not exist yet.
    #[must_use]
    pub fn with_plain_http_on_loopback(self) -> Self {
        Self { is_plain_on_loopback: true, ..self }
    }

    /// Hands the connections that ask for a WebSocket to `take`.
    #[must_use]
    pub fn with_web_sockets(self, take: Option<TakeWebSocket>) -> Self {
        Self { web_sockets: take, ..self }
    }

    /// Replaces the default limits of connections.
    #[must_use]
    pub fn with_limits(self, limits: ConnectionLimits) -> Self {
        Self { limits, ..self }
    }

    /// Also serves externally accepted connections, such as libp2p streams. These do not use TLS.
    #[must_use]
    pub fn with_streams(mut self, streams: HttpStreams) -> Self {
        self.listeners.push(Listener::Streams(streams));
        self
    }

    /// Records metrics of requests.
    #[must_use]
    pub fn with_metrics(self, metrics: HttpMetrics) -> Self {
        Self { metrics: Some(metrics), ..self }
    }

    /// Returns which API it serves.
    pub fn name(&self) -> ApiName {
        self.name
    }

    /// Returns whether the TCP listeners use HTTPS.
    pub fn is_secure(&self) -> bool {
        self.tls.is_some()
    }

    /// Returns the listen addresses for logging: `host:port` for TCP, the path for Unix sockets.
    pub fn listening(&self) -> impl Iterator<Item = String> {
        self.listeners.iter().map(Listener::to_string)
    }

    /// Returns the TCP ports it listens on, in the order of the configuration.
    pub fn local_addrs(&self) -> Vec<SocketAddr> {
        self.listeners.iter().filter_map(Listener::local_addr).collect()
    }

    /// Binds all ports and sockets of an API.
    ///
    /// # Errors
    /// When an address is not valid or in use, or the files for HTTPS or the access log cannot be used.
    pub async fn bind<A>(name: ApiName, api: A, config: ServerConfig) -> Result<Self, BindError>
    where
        A: Service<Request, Response = Reply, Error = Infallible, Future: Send>
            + Clone
            + Send
            + Sync
            + 'static,
    {
        let tls_files = config.load_tls(name)?;
        let open = |path: PathBuf| {
            AccessLogFile::open(name, path.clone()).map_err(|source| BindError::log(name, path, source))
        };
        let log = config.log_file.map(open).transpose()?;
        let listeners = Listener::bind_all(&config.listen, name.listen_setting()).await?;
        Ok(Self {
            name,
            api: BoxCloneSyncService::new(api),
            read_header_timeout: config.read_header_timeout,
            max_header_bytes: config.max_header_bytes,
            limits: ConnectionLimits::default(),
            tls: tls_files.as_ref().map(Tls::settings),
            tls_files,
            web_sockets: None,
            is_plain_on_loopback: false,
            log,
            listeners,
            metrics: None,
        })
    }

    /// Binds the ports on which this server, which must be the gateway, is served to strangers without a proxy.
    ///
    /// # Errors
    /// As [`HttpServer::bind`].
    pub async fn bind_https(&self, config: ServerConfig) -> Result<Self, BindError> {
        Self::bind(ApiName::Https, self.api.clone(), config).await
    }

    /// Serves until `stop` completes. Then accepts no more connections, and gives running requests a few seconds to
    /// finish.
    ///
    /// # Cancel safety
    /// Dropping the future closes the listeners and all connections.
    pub async fn serve(self, stop: impl Future<Output = ()>) {
        let stopping = CancellationToken::new();
        let (mut serving, _renewing) = self.start(&stopping);
        stop.await;
        stopping.cancel();
        while serving.join_next().await.is_some() {}
    }

    /// Starts a task for each listener, and one that reloads the certificate.
    fn start(self, stopping: &CancellationToken) -> (JoinSet<()>, Option<impl Send + use<>>) {
        let Self {
            name, api, read_header_timeout, max_header_bytes, limits, log, listeners, metrics, ..
        } = self;
        let body_timeout = BodyTimeout::new(limits.read_timeout);
        let renewing = self.tls_files.map(|files| AbortOnDropHandle::new(tokio::spawn(files.renew())));
        let connections = Arc::new(Connections {
            is_plain_on_loopback: self.is_plain_on_loopback,
            responder: Arc::new(Responder { name, api, log, metrics, body_timeout }),
            tls: self.tls.map(Into::into),
            web_sockets: self.web_sockets,

            limits,
            read_header_timeout,
            max_header_bytes,
        });
        let mut serving = JoinSet::new();
        for listener in listeners {
            serving.spawn(connections.clone().serve(listener, stopping.clone()));
        }
        (serving, renewing)
    }
}

#[cfg(test)]
mod tests;
