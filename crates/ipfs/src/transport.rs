//! Carries HTTP requests to the daemon.

mod local_client;

use crate::{
    config::{KuboConfig, KuboConfigError},
    endpoint::Route,
};
use cluster_core::ErrorChain;
use http::{HeaderMap, Method, Response};
use local_client::LocalClient;
use reqwest::{Body, Url};
use std::time::Duration;

/// Timeout for a TCP handshake. A daemon that listens answers far sooner.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// An HTTP client for one daemon.
#[derive(Debug)]
pub(crate) enum Transport {
    /// For plain TCP to a daemon on this machine, or at a link-local address.
    Local(LocalClient),
    /// For other machines, TLS and Unix sockets. `base` ends in `/api/v0/`.
    General { client: reqwest::Client, base: Url },
}

impl Transport {
    /// Sets up the client; opens no connection.
    pub(crate) fn new(config: &KuboConfig) -> Result<Self, KuboConfigError> {
        let endpoint = config.endpoint()?;
        let connect_timeout = CONNECT_TIMEOUT.min(config.ipfs_request_timeout);
        cluster_runtime::choose_tls_cryptography();
        if endpoint.route == Route::Direct
            && !endpoint.is_tls()
            && let Some(client) = LocalClient::new(&endpoint.base, connect_timeout)
        {
            return Ok(Self::Local(client));
        }
        let mut client = reqwest::Client::builder()
            .http1_only()
            .redirect(reqwest::redirect::Policy::none())
            .connect_timeout(connect_timeout)
            .pool_max_idle_per_host(config.max_connections);
        if !endpoint.is_tls() {
            // Without TLS, do not read the system's certificates: that takes time, and fails on systems that have none.
            client = client.tls_certs_only([]);
        }
        client = match endpoint.route {
            Route::Remote => client,
            Route::Direct => client.no_proxy(),
            Route::Socket(path) => client.no_proxy().unix_socket(path),
        };
        Ok(Self::General { client: client.build()?, base: endpoint.base })
    }

    /// Sends a request and waits for the response headers. `path` is everything after `/api/v0/`, with its arguments
    /// already encoded. An error is returned as text, without the URL.
    pub(crate) async fn post(
        &self,
        path: &str,
        headers: HeaderMap,
        body: Body,
    ) -> Result<Response<Body>, String> {
        match self {
            Self::Local(client) => {
                client.post(path, headers, body).await.map_err(|error| ErrorChain(&error).to_string())
            }
            Self::General { client, base } => {
                let (name, query) =
                    path.split_once('?').map_or((path, None), |(name, query)| (name, Some(query)));
                let mut url = base.clone();
                url.set_path(&format!("{}{name}", base.path()));
                url.set_query(query);
                let mut request = reqwest::Request::new(Method::POST, url);
                *request.headers_mut() = headers;
                *request.body_mut() = Some(body);
                client.execute(request).await.map(Response::from).map_err(cause_of)
            }
        }
    }
}

/// Describes an error of the transport, without the URL, which the caller adds.
pub(crate) fn cause_of(error: reqwest::Error) -> String {
    ErrorChain(&error.without_url()).to_string()
}
