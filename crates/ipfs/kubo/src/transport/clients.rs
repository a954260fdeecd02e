//! Keeps one connection pool for each Tokio runtime.

use crate::{
    config::KuboConfig,
    endpoint::{Endpoint, Route},
};
use parking_lot::Mutex;
use reqwest::Client;
use std::time::Duration;
use tokio::runtime::{self, Handle};

/// Timeout for a TCP handshake. A daemon that listens answers far sooner.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The HTTP clients for one daemon.
///
/// A connection is driven by a task on the runtime that opened it. With a shared pool, a call from the REST API would
/// wait while the tracker's thread blocks on the store, and fail when that thread ends.
#[derive(Debug)]
pub(super) struct Clients {
    endpoint: Endpoint,
    connect_timeout: Duration,
    max_idle: usize,
    /// Never shrinks: a peer has a few runtimes, which live as long as it does.
    by_runtime: Mutex<Vec<(runtime::Id, Client)>>,
}

impl Clients {
    pub(super) fn new(endpoint: Endpoint, config: &KuboConfig) -> reqwest::Result<Self> {
        cluster_runtime::choose_tls_cryptography();
        let clients = Self {
            endpoint,
            connect_timeout: CONNECT_TIMEOUT.min(config.ipfs_request_timeout),
            max_idle: config.max_connections,
            by_runtime: Mutex::default(),
        };
        // Report missing CA certificates at the start, not at the first call.
        clients.build()?;
        Ok(clients)
    }

    /// Returns the client of the caller's runtime.
    pub(super) fn current(&self) -> reqwest::Result<Client> {
        let current = Handle::current().id();
        let mut clients = self.by_runtime.lock();
        if let Some((_, client)) = clients.iter().find(|(runtime, _)| *runtime == current) {
            return Ok(client.clone());
        }
        let client = self.build()?;
        clients.push((current, client.clone()));
        Ok(client)
    }

    fn build(&self) -> reqwest::Result<Client> {
        let mut client = Client::builder()
            .http1_only()
            .redirect(reqwest::redirect::Policy::none())
            .connect_timeout(self.connect_timeout)
            .pool_max_idle_per_host(self.max_idle);
        #[cfg(target_os = "linux")]
        {
            // By default, an upload would fail when Kubo takes no data for 30 s, as while it collects garbage.
            client = client.tcp_user_timeout(None);
        }
        if self.endpoint.is_proxied() && !self.endpoint.is_tls() {
            // Some proxies, such as tinyproxy, close each connection without saying so. The next upload would fail on it.
            client = client.pool_max_idle_per_host(0);
        }
        let has_tls_proxy =
            self.endpoint.route == Route::Remote && cluster_http_proxy::needs_ca_certificates();
        if !self.endpoint.is_tls() && !has_tls_proxy {
            // Without TLS, do not read the system's certificates: that takes time, and fails on systems that have none.
            client = client.tls_certs_only([]);
        }
        client = match &self.endpoint.route {
            Route::Remote => client.proxy(cluster_http_proxy::from_environment()),
            Route::Direct => client.no_proxy(),
            Route::Socket(path) => client.no_proxy().unix_socket(path.as_path()),
        };
        client.build()
    }
}
