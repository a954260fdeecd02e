//! Connects to an IPFS daemon over TCP, through the proxy that the environment names for it.

use cluster_core::ports::BoxFuture;
use http::{HeaderValue, Uri, uri::Scheme};
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper_rustls::{HttpsConnector, MaybeHttpsStream};
use hyper_util::{
    client::{
        legacy::connect::{
            Connected, Connection, HttpConnector,
            proxy::{SocksV5, Tunnel},
        },
        proxy::matcher::{Intercept, Matcher},
    },
    rt::TokioIo,
};
use std::{
    io::{self, IoSlice},
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};
use tokio::{net::TcpStream, time::timeout};
use tokio_rustls::rustls::ClientConfig;
use tower::{BoxError, Service, ServiceExt};

/// The timeout for connecting to the IPFS daemon, with the handshake of a proxy.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// How the daemon is reached.
#[derive(Clone)]
pub(crate) enum Via {
    Direct,
    Socks(Intercept),
    /// With `CONNECT`, which most proxies allow only for TLS.
    Tunnel(Intercept),
    /// The proxy reads each request, and forwards it.
    Forward(Intercept),
}

impl Via {
    pub(crate) fn from_environment(daemon: &Uri) -> Self {
        let proxy = cluster_http_proxy::proxy_for(&daemon.to_string());
        match proxy.and_then(|url| Matcher::builder().all(url).build_lossy().intercept(daemon)) {
            None => Self::Direct,
            Some(proxy) if proxy.uri().scheme_str() == Some("socks5h") => Self::Socks(proxy),
            Some(proxy) if daemon.scheme() == Some(&Scheme::HTTPS) => Self::Tunnel(proxy),
            Some(proxy) => Self::Forward(proxy),
        }
    }

    /// Returns the `Proxy-Authorization` that each request needs.
    pub(crate) fn authorization(&self) -> Option<HeaderValue> {
        if let Self::Forward(proxy) = self { proxy.basic_auth().cloned() } else { None }
    }
}

#[derive(Clone)]
pub(crate) struct TcpConnector {
    via: Via,
    tcp: HttpConnector,
    to_proxy: HttpsConnector<HttpConnector>,
}

impl TcpConnector {
    /// `tls` is for the proxy. The caller adds TLS with the daemon.
    pub(crate) fn new(via: Via, tls: ClientConfig) -> Self {
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        // It is divided among the addresses of a name.
        tcp.set_connect_timeout(Some(CONNECT_TIMEOUT));
        Self { via, to_proxy: HttpsConnector::from((tcp.clone(), tls)), tcp }
    }

    async fn connect(self, daemon: Uri) -> Result<Stream, BoxError> {
        let is_forwarded = matches!(self.via, Via::Forward(_));
        let io = match self.via {
            Via::Direct => MaybeHttpsStream::Http(self.tcp.oneshot(daemon).await?),
            Via::Socks(proxy) => {
                let mut socks = SocksV5::new(proxy.uri().clone(), self.tcp);
                if let Some((user, password)) = proxy.raw_auth() {
                    socks = socks.with_auth(user.to_owned(), password.to_owned());
                }
                MaybeHttpsStream::Http(socks.oneshot(daemon).await?)
            }
            Via::Tunnel(proxy) => {
                let mut tunnel = Tunnel::new(proxy.uri().clone(), self.to_proxy);
                if let Some(authorization) = proxy.basic_auth() {
                    tunnel = tunnel.with_auth(authorization.clone());
                }
                tunnel.call(daemon).await?
            }
            Via::Forward(proxy) => self.to_proxy.oneshot(proxy.uri().clone()).await?,
        };
        Ok(Stream { io, is_forwarded })
    }
}

impl Service<Uri> for TcpConnector {
    type Response = Stream;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Stream, BoxError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, daemon: Uri) -> Self::Future {
        let connector = self.clone();
        Box::pin(async move { timeout(CONNECT_TIMEOUT, connector.connect(daemon)).await? })
    }
}

/// A connection that tells hyper whether its requests need absolute URLs.
pub(crate) struct Stream {
    io: MaybeHttpsStream<TokioIo<TcpStream>>,
    is_forwarded: bool,
}

impl Connection for Stream {
    fn connected(&self) -> Connected {
        self.io.connected().proxy(self.is_forwarded)
    }
}

impl Read for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_read(cx, buffer)
    }
}

impl Write for Stream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write_vectored(cx, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}
