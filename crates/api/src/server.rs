//! The HTTP server that every API of a peer uses. `bind` opens its ports, and `serve` answers requests.
//!
//! A request passes `listener` and `connections` (TLS, limits, time-outs, both HTTP versions on one port), then the
//! `responder` (bodies, access log, metrics, traces), and then the API, which implements `HttpApi`. An API combines
//! `admission` (web pages, users, CORS, redirects), `routes` and its own handlers.

mod access_log;
mod activity;
pub(crate) mod admission;
pub(crate) mod api_name;
pub(crate) mod bind_error;
pub(crate) mod config;
mod connections;
pub(crate) mod credentials;
pub(crate) mod error_status;
pub(crate) mod http_api;
pub(crate) mod listener;
pub(crate) mod reply;
pub(crate) mod responder;
pub(crate) mod routes;
pub(crate) mod stopping;
#[cfg(test)]
mod tests;
pub(crate) mod tls;

use access_log::file::AccessLogFile;
use bind_error::BindError;
use config::{ConnectionLimits, ServerConfig};
use connections::Connections;
use http_api::HttpApi;
use listener::{HttpStreams, Listener};
use responder::{Responder, http_metrics::HttpMetrics};
use std::{net::SocketAddr, path::PathBuf, sync::Arc, time::Duration};
use stopping::Stopping;
use tls::Tls;

/// An HTTP server for the API `A`, already bound to its listen addresses.
pub struct HttpServer<A> {
    api: A,
    read_header_timeout: Option<Duration>,
    max_header_bytes: usize,
    limits: ConnectionLimits,
    tls: Option<Tls>,
    log: Option<AccessLogFile>,
    listeners: Vec<Listener>,
    metrics: Option<HttpMetrics>,
}

impl<A> std::fmt::Debug for HttpServer<A> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("HttpServer")
            .field("addresses", &self.listening().collect::<Vec<_>>())
            .finish_non_exhaustive()
    }
}

impl<A> HttpServer<A> {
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
}

impl<A: HttpApi> HttpServer<A> {
    /// Binds all ports and sockets of an API. Connections are not accepted until [`HttpServer::serve`] runs.
    pub(crate) async fn bind_for(api: A, config: ServerConfig) -> Result<Self, BindError> {
        let name = api.name();
        let tls = config.tls.map(|files| Tls::load(name, files)).transpose();
        let tls =
            tls.map_err(|source| BindError::Tls { section: name.section(), source: Box::new(source) })?;
        let open = |path: PathBuf| {
            AccessLogFile::open(name, path.clone()).map_err(|source| BindError::Log {
                setting: name.log_file_setting(),
                path,
                source,
            })
        };
        let log = config.log_file.map(open).transpose()?;
        let listeners = Listener::bind_all(&config.listen, name.listen_setting()).await?;
        Ok(Self {
            api,
            read_header_timeout: config.read_header_timeout,
            max_header_bytes: config.max_header_bytes,
            limits: ConnectionLimits::default(),
            tls,
            log,
            listeners,
            metrics: None,
        })
    }

    /// Serves until `stop` completes. Then accepts no more connections, and gives running requests a few seconds to
    /// finish.
    ///
    /// # Cancel safety
    /// Dropping the future stops the listeners at once; running requests may finish.
    pub async fn serve(self, stop: impl Future<Output = ()>) {
        let (stop_all, stopping) = Stopping::new();
        let responder = Responder {
            api: Arc::new(self.api),
            log: self.log.map(Arc::new),
            metrics: self.metrics,
            read_timeout: self.limits.read_timeout,
            stopping,
        };
        let connections =
            Connections::new(responder, self.limits, self.read_header_timeout, self.max_header_bytes);
        Arc::new(connections).serve(self.listeners, self.tls, stop_all, stop).await;
    }
}
