//! HTTP and HTTPS over TCP, HTTP over Unix sockets.

use crate::{BodyFrames, BoxFuture, CertificateCheck, Connector, Host, TransportError, UploadBody};
use bytes::Bytes;
use futures_core::Stream;
use http_body::{Body, Frame};
use std::{
    collections::HashMap,
    path::PathBuf,
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

/// How long connecting may take. The time of the request itself is limited only by the caller's timeout.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// How long an unused connection is kept. The pool can have connections that never carried a request, and a peer closes
/// those after 5 seconds (`read_header_timeout`). A request sent at that moment would fail.
const KEEP_UNUSED: Duration = Duration::from_secs(3);

/// A connector based on reqwest. Honours `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY` as Go does, except for loopback and
/// link-local addresses.
#[derive(Debug)]
pub struct ReqwestConnector {
    direct: Option<reqwest::Client>,
    proxied: Option<reqwest::Client>,
    sockets: HashMap<PathBuf, reqwest::Client>,
    secure: bool,
}

impl ReqwestConnector {
    /// Creates a connector for `hosts`. `timeout` limits each request, its body included; `None` means no limit. With
    /// `https` it uses HTTPS for every host except Unix sockets.
    ///
    /// # Errors
    /// When the HTTP client cannot be made.
    pub fn new(
        hosts: &[Host],
        timeout: Option<Duration>,
        https: Option<CertificateCheck>,
    ) -> Result<Self, TransportError> {
        // Install `ring` as the rustls crypto provider. This only fails if the application has already installed a
        // provider.
        #[expect(deprecated, reason = "it has no post-quantum key exchange")]
        let _ = rustls::crypto::ring::default_provider().install_default();
        let builder = || {
            let builder =
                reqwest::Client::builder().connect_timeout(CONNECT_TIMEOUT).pool_idle_timeout(KEEP_UNUSED);
            // By default, an upload would fail when the peer takes no data for 30 s, as while it waits for another peer.
            #[cfg(target_os = "linux")]
            let builder = builder.tcp_user_timeout(None);
            // Loading the system's CA certificates can dominate a short command's run time, so skip it with
            // `tls_certs_only([])` unless certificates are verified.
            let builder = match https {
                Some(CertificateCheck::Full) => builder,
                Some(CertificateCheck::Off) => {
                    builder.tls_certs_only([]).tls_danger_accept_invalid_certs(true)
                }
                None if cluster_http_proxy::needs_ca_certificates() => builder,
                None => builder.tls_certs_only([]),
            };
            match timeout {
                Some(timeout) => builder.timeout(timeout),
                None => builder,
            }
        };
        let build = |builder: reqwest::ClientBuilder| {
            builder.build().map_err(|error| {
                if has_no_ca_certificates(&error) {
                    TransportError::new(NO_CA_CERTIFICATES)
                } else {
                    TransportError::new(error)
                }
            })
        };
        let mut connector =
            Self { direct: None, proxied: None, sockets: HashMap::new(), secure: https.is_some() };
        for host in hosts {
            match host {
                #[cfg(not(unix))]
                Host::Unix(_) => return Err(TransportError::new("this system has no Unix sockets")),
                #[cfg(unix)]
                Host::Unix(path) => {
                    let client = build(builder().no_proxy().unix_socket(path.clone()))?;
                    connector.sockets.insert(path.clone(), client);
                }
                // This connector cannot reach libp2p hosts: requests to them fail.
                Host::Libp2p { .. } => {}
                host if host.is_reached_directly() => {
                    connector.direct = Some(build(builder().no_proxy())?);
                }
                _ => {
                    connector.proxied = Some(build(builder().proxy(cluster_http_proxy::from_environment()))?)
                }
            }
        }
        Ok(connector)
    }

    fn scheme(&self, host: &Host) -> &'static str {
        if self.secure && !matches!(host, Host::Unix(_)) { "https" } else { "http" }
    }

    async fn request(
        &self,
        host: &Host,
        request: http::Request<reqwest::Body>,
    ) -> Result<http::Response<BodyFrames>, TransportError> {
        let client = self
            .client(host)
            .ok_or_else(|| TransportError::new("this program does not speak HTTP over libp2p"))?;
        let (head, body) = request.into_parts();
        let request = client
            .request(head.method, format!("{}://{}{}", self.scheme(host), authority(host), head.uri))
            .headers(head.headers)
            .body(body);
        let response: http::Response<reqwest::Body> =
            request.send().await.map_err(|e| TransportError::new(e.without_url()))?.into();
        Ok(response.map(|body| Box::pin(Frames(body)) as BodyFrames))
    }

    fn client(&self, host: &Host) -> Option<&reqwest::Client> {
        match host {
            Host::Unix(path) => self.sockets.get(path),
            Host::Libp2p { .. } => None,
            host if host.is_reached_directly() => self.direct.as_ref(),
            _ => self.proxied.as_ref(),
        }
    }
}

impl Connector for ReqwestConnector {
    fn send<'a>(
        &'a self,
        host: &'a Host,
        request: http::Request<Bytes>,
    ) -> BoxFuture<'a, Result<http::Response<BodyFrames>, TransportError>> {
        Box::pin(self.request(host, request.map(reqwest::Body::from)))
    }

    fn upload<'a>(
        &'a self,
        host: &'a Host,
        request: http::Request<UploadBody>,
    ) -> BoxFuture<'a, Result<http::Response<BodyFrames>, TransportError>> {
        Box::pin(self.request(host, request.map(reqwest::Body::wrap_stream)))
    }
}

const NO_CA_CERTIFICATES: &str = "this system has no CA certificates: install the package ca-certificates, or set \
    SSL_CERT_FILE to a file with CA certificates";

/// Returns whether reqwest failed because the system has no CA certificates. Matches on the message, as there is no
/// error type for this.
fn has_no_ca_certificates(error: &reqwest::Error) -> bool {
    let mut cause: Option<&dyn std::error::Error> = Some(error);
    while let Some(error) = cause {
        if error.to_string().contains("No CA certificates were loaded") {
            return true;
        }
        cause = error.source();
    }
    false
}

fn authority(host: &Host) -> String {
    match host {
        Host::Tcp(address) => address.to_string(),
        Host::Dns { name, port, .. } => format!("{name}:{port}"),
        Host::Unix(_) | Host::Libp2p { .. } => "localhost".to_owned(),
    }
}

/// Adapts a response body to a stream of HTTP frames. Unlike reqwest's `bytes_stream`, this preserves trailers.
struct Frames(reqwest::Body);

impl Stream for Frames {
    type Item = Result<Frame<Bytes>, TransportError>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        Pin::new(&mut self.0)
            .poll_frame(cx)
            .map(|frame| frame.map(|f| f.map_err(|e| TransportError::new(e.without_url()))))
    }
}
