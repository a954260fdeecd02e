//! Carries HTTP requests to the daemon.

mod body_decoder;
mod local_client;
mod part;

pub(crate) use part::Part;

use crate::{
    config::{KuboConfig, KuboConfigError},
    endpoint::Route,
};
use cluster_core::ErrorChain;
use http::{HeaderMap, HeaderValue, Method, StatusCode, header::TE};
use http_body_util::BodyExt;
use local_client::{LocalBody, LocalClient};
use part::STREAM_ERROR;
use reqwest::{Body, Url};
use std::time::Duration;

/// Timeout for a TCP handshake. A daemon that listens answers far sooner.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// An HTTP client for one daemon.
#[derive(Debug)]
pub(crate) struct Transport {
    /// Makes the calls that have no body, if the daemon is on this machine or at a link-local address, without TLS.
    local: Option<LocalClient>,
    /// Makes all other calls.
    general: reqwest::Client,
    /// Ends in `/api/v0/`.
    base: Url,
}

/// The body of a response, which has yet to be read.
#[derive(Debug)]
pub(crate) enum ResponseBody<'a> {
    Local(LocalBody<'a>),
    General(Body),
}

impl Transport {
    /// Sets up the client; opens no connection.
    pub(crate) fn new(config: &KuboConfig) -> Result<Self, KuboConfigError> {
        let endpoint = config.endpoint()?;
        let connect_timeout = CONNECT_TIMEOUT.min(config.ipfs_request_timeout);
        cluster_runtime::choose_tls_cryptography();
        let is_local = endpoint.route == Route::Direct && !endpoint.is_tls();
        let local = LocalClient::new(&endpoint.base, connect_timeout).filter(|_| is_local);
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
        Ok(Self { local, general: client.build()?, base: endpoint.base })
    }

    /// Sends a request and waits for the response headers. `path` is everything after `/api/v0/`, with its arguments
    /// already encoded. An error is returned as text, without the URL.
    pub(crate) async fn post(
        &self,
        path: &str,
        headers: HeaderMap,
        body: Option<Body>,
    ) -> Result<(StatusCode, ResponseBody<'_>), String> {
        match (&self.local, body) {
            (Some(client), None) => match client.post(path, &headers).await {
                Ok((status, body)) => Ok((status, ResponseBody::Local(body))),
                Err(error) => Err(ErrorChain(&error).to_string()),
            },
            // Boxed, so that it does not enlarge the future of every local call.
            (_, body) => Box::pin(self.post_general(path, headers, body.unwrap_or_default())).await,
        }
    }

    async fn post_general(
        &self,
        path: &str,
        mut headers: HeaderMap,
        body: Body,
    ) -> Result<(StatusCode, ResponseBody<'_>), String> {
        let (name, query) = path.split_once('?').map_or((path, None), |(name, query)| (name, Some(query)));
        let mut url = self.base.clone();
        url.set_path(&format!("{}{name}", self.base.path()));
        url.set_query(query);
        // Ask for trailers, which carry streaming errors. Kubo always sends them, but other servers need this header.
        headers.insert(TE, HeaderValue::from_static("trailers"));
        let mut request = reqwest::Request::new(Method::POST, url);
        *request.headers_mut() = headers;
        *request.body_mut() = Some(body);
        let response = http::Response::from(self.general.execute(request).await.map_err(cause_of)?);
        Ok((response.status(), ResponseBody::General(response.into_body())))
    }
}

impl ResponseBody<'_> {
    /// Reads the next part of the body. An error is returned as text.
    ///
    /// # Cancel safety
    /// Dropping the future loses nothing.
    pub(crate) async fn next(&mut self) -> Result<Part, String> {
        match self {
            Self::Local(body) => body.next().await.map_err(|error| ErrorChain(&error).to_string()),
            Self::General(body) => Ok(match body.frame().await.transpose().map_err(cause_of)? {
                None => Part::End,
                Some(frame) => match frame.into_data() {
                    Ok(data) => Part::Data(data),
                    Err(frame) => {
                        let error = frame.trailers_ref().and_then(|trailers| trailers.get(STREAM_ERROR));
                        Part::last(error.map(HeaderValue::as_bytes))
                    }
                },
            }),
        }
    }
}

/// Describes an error of the transport, without the URL, which the caller adds.
fn cause_of(error: reqwest::Error) -> String {
    ErrorChain(&error.without_url()).to_string()
}
