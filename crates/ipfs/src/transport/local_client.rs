//! An HTTP/1.1 client for a daemon that is reached by plain TCP.
//!
//! Every pin takes two requests on each peer that holds it. reqwest spends much of their CPU time on things that a
//! single local server does not need: parsing URLs, preparing for redirects and retries, and pooling by host.

use http::{HeaderMap, HeaderValue, Method, Request, Response, Uri, header::HOST};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use reqwest::{Body, Url};
use std::{
    io,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use tokio::{net::TcpStream, time::timeout};

/// Sends requests to one address, and keeps the connections for later requests.
#[derive(Debug)]
pub(crate) struct LocalClient {
    /// `host:port`.
    address: String,
    host: HeaderValue,
    connect_timeout: Duration,
    /// Connections that are idle, or still receiving a response body. A new one is opened only if none is idle, so the
    /// limits on concurrent calls (`Lanes`) also limit their number.
    connections: Mutex<Vec<SendRequest<Body>>>,
}

impl LocalClient {
    /// Makes a client for the host and port of `base`; `None` if the URL has none.
    pub(super) fn new(base: &Url, connect_timeout: Duration) -> Option<Self> {
        let address = format!("{}:{}", base.host_str()?, base.port_or_known_default()?);
        Some(Self {
            host: base.authority().parse().ok()?,
            address,
            connect_timeout,
            connections: Mutex::default(),
        })
    }

    pub(super) async fn post(
        &self,
        path: &str,
        mut headers: HeaderMap,
        body: Body,
    ) -> io::Result<Response<Body>> {
        headers.insert(HOST, self.host.clone());
        let mut request = Request::new(body);
        *request.method_mut() = Method::POST;
        *request.uri_mut() = Uri::try_from(["/api/v0/", path].concat()).map_err(io::Error::other)?;
        *request.headers_mut() = headers;
        loop {
            let (mut connection, is_reused) = match self.take_idle() {
                Some(idle) => (idle, true),
                // Boxed, so that this rare step does not enlarge the future of every call.
                None => (Box::pin(self.connect()).await?, false),
            };
            match connection.try_send_request(request).await {
                Ok(response) => {
                    self.connections().push(connection);
                    return Ok(response.map(Body::wrap));
                }
                Err(mut error) => match error.take_message() {
                    // The daemon had closed the idle connection, and nothing was sent.
                    Some(unsent) if is_reused => request = unsent,
                    _ => return Err(io::Error::other(error.into_error())),
                },
            }
        }
    }

    fn connections(&self) -> MutexGuard<'_, Vec<SendRequest<Body>>> {
        self.connections.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the idle connection that was used last.
    fn take_idle(&self) -> Option<SendRequest<Body>> {
        let mut connections = self.connections();
        let at = connections.iter().rposition(SendRequest::is_ready)?;
        Some(connections.remove(at))
    }

    async fn connect(&self) -> io::Result<SendRequest<Body>> {
        self.connections().retain(|connection| !connection.is_closed());
        let stream = timeout(self.connect_timeout, TcpStream::connect(&self.address)).await??;
        stream.set_nodelay(true)?;
        let (sender, connection) = handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
        // The task ends when either side closes the connection. Its errors reach the running request.
        tokio::spawn(connection);
        Ok(sender)
    }
}
