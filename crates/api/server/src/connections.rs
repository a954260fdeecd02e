//! Serves connections until the server stops: HTTP/1.0, 1.1 and 2 on the same port, plain or over TLS, with limits.
//!
//! `axum::serve` cannot do this: it has no TLS, no time limits, no limit on connections or on the size of heads, and it
//! writes header names in lower case. The tests in `tests/http_apis/server` show what depends on these.

mod watched_stream;

use crate::{
    activity::Activity,
    api_name::{self, ApiName},
    config::ConnectionLimits,
    listener::{Accepted, ByteStream, Listener},
    responder::Responder,
    tls::plain_http::{is_plain_from_loopback, refuse_plain_http},
    visitors::{Visitor, Visitors},
};
use futures_util::FutureExt;
use http::{Method, Request};
use hyper::{
    body::Incoming,
    server::conn::{http1, http2},
    service::service_fn,
};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use std::{
    future::pending,
    io,
    net::IpAddr,
    pin::{Pin, pin},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::io::AsyncWriteExt;
use tokio::{
    task::JoinSet,
    time::{Instant, sleep, timeout},
};
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use watched_stream::WatchedStream;

/// Takes over a connection whose first request, which is still to be read, asks for a WebSocket.
pub type TakeWebSocket = Box<dyn Fn(Box<dyn ByteStream>, IpAddr) + Send + Sync>;

/// How long to wait before trying again to accept a connection. Accepting fails, for example, while the process has too
/// many open files.
const ACCEPT_DELAY: Duration = Duration::from_millis(50);

/// Grace period for in-flight requests during shutdown.
const DRAIN_LIMIT: Duration = Duration::from_secs(5);

/// Grace period during shutdown for clients that are still sending request headers.
const HEAD_DRAIN_LIMIT: Duration = Duration::from_millis(500);

/// How many requests of one HTTP/2 connection may run at once.
const MAX_STREAMS: u32 = 32;

/// Send buffer size per HTTP/2 stream, in bytes. Listings are sent in 48 KiB chunks, so this fits one chunk plus the
/// tail of the previous one.
const STREAM_BUFFER: usize = 64 << 10;

/// Extra bytes allowed on top of `max_header_bytes`, as in Go IPFS Cluster.
const HEADER_SLACK: usize = 4096;

/// The buffers of an HTTP/1 connection start small, and grow up to this size while data comes fast. With
/// smaller buffers, an upload spends most of its time on system calls.
const MAX_BUFFER: usize = 128 << 10;

/// How many refusals are sent at once, and how long each may take. Further connections are just closed.
const MAX_REFUSALS: usize = 256;
const REFUSAL_LIMIT: Duration = Duration::from_secs(1);

const REFUSAL: &[u8] =
    b"HTTP/1.1 429 Too Many Requests\r\nRetry-After: 1\r\nConnection: close\r\nContent-Length: 0\r\n\r\n";

/// State shared by all connections of a server.
pub(crate) struct Connections {
    pub(crate) responder: Arc<Responder>,
    pub(crate) tls: Option<TlsAcceptor>,
    pub(crate) is_plain_on_loopback: bool,
    pub(crate) web_sockets: Option<TakeWebSocket>,

    pub(crate) limits: ConnectionLimits,
    pub(crate) read_header_timeout: Option<Duration>,
    pub(crate) max_header_bytes: usize,
}

impl Connections {
    /// Serves a listener until `stopping` is cancelled. Then gives running requests [`DRAIN_LIMIT`] to finish.
    pub(crate) async fn serve(self: Arc<Self>, listener: Listener, stopping: CancellationToken) {
        let name = self.responder.name;
        // The connection limit is per listener, so that flooding a public port cannot lock clients out of a local port.
        let mut open = JoinSet::new();
        let ConnectionLimits { max_connections, max_per_address, .. } = self.limits;
        let visitors = name
            .faces_strangers()
            .then(|| Visitors::new(max_connections, max_per_address, name != ApiName::Gateway));
        loop {
            tokio::select! {
                () = stopping.cancelled() => break,
                Some(_) = open.join_next() => {}
                // At the limit, new connections wait in the listen backlog.
                accepted = listener.accept(), if visitors.is_some() || open.len() < max_connections.max(1) => match accepted {
                    Ok((stream, remote)) => {
                        let visitor = visitors.as_ref().map(|visitors| visitors.at(remote));
                        let permit = visitor.as_ref().map(Visitor::admit_connection);
                        if !matches!(permit, Some(None)) {
                            // With a token of its own, a connection does not compete with the others for the token's lock.
                            let serving = self.clone().watch(stream, (remote, visitor), stopping.child_token());
                            open.spawn(serving.map(|()| drop(permit)));
                        } else if self.tls.is_none() && open.len() < max_connections + MAX_REFUSALS {
                            open.spawn(timeout(REFUSAL_LIMIT, refuse(stream)).map(drop));
                        }
                    }
                    Err(error) => {
                        api_name::log!(name, warn, %error, "cannot accept a connection, trying again");
                        sleep(ACCEPT_DELAY).await;
                    }
                },
            }
        }
        drop(listener);
        if timeout(DRAIN_LIMIT, async { while open.join_next().await.is_some() {} }).await.is_err() {
            api_name::log!(
                name,
                warn,
                "the server is stopping, and aborts requests that did not finish in time"
            );
        }
    }

    /// Serves a connection until it ends or exceeds a time limit.
    async fn watch(
        self: Arc<Self>,
        stream: Accepted,
        (remote, visitor): (IpAddr, Option<Visitor>),
        stopping: CancellationToken,
    ) {
        let name = self.responder.name;
        let activity = Arc::new(Activity::new(Instant::now()));
        let in_head_after_stop = async {
            stopping.cancelled().await;
            sleep(HEAD_DRAIN_LIMIT).await;
            if !activity.is_in_head() {
                pending().await
            }
        };
        tokio::select! {
            // The limits come first, so that a client that never stops sending cannot keep them from being polled.
            biased;
            overdue = activity.until_overdue(&self.limits, self.read_header_timeout) => {
                api_name::log!(name, debug, ?overdue, "closing a connection that exceeded a time limit");
            }
            () = in_head_after_stop => {}
            served = self.connection(stream, (remote, visitor), &activity, &stopping) => if let Err(error) = served {
                api_name::log!(name, debug, %remote, %error, "a connection failed");
            },
        }
    }

    async fn connection(
        &self,
        stream: Accepted,
        (remote, visitor): (IpAddr, Option<Visitor>),
        activity: &Arc<Activity>,
        stopping: &CancellationToken,
    ) -> io::Result<()> {
        // The TLS handshake needs no timeout of its own: it counts towards the first request's header timeout.
        let Some(stream) = self.secured(stream).await? else { return Ok(()) };
        let mut stream = WatchedStream::new(stream, activity.clone());
        // `hyper_util` has one builder for both HTTP versions, but it can limit the size of request headers only by
        // keeping the whole read buffer small.
        let Some(is_http2) = stopping.run_until_cancelled(stream.is_http2()).await else { return Ok(()) };
        let max_head = self.max_header_bytes.saturating_add(HEADER_SLACK);
        if let Some(take) = self.web_sockets.as_ref().filter(|_| !is_http2)
            && stream.asks_for_web_socket(max_head).await
        {
            take(Box::new(stream), remote);
            return Ok(());
        }
        let asked_for_tunnel = AtomicBool::new(false);
        let service = service_fn(|mut request: Request<Incoming>| {
            visitor.iter().for_each(|visitor| _ = request.extensions_mut().insert(Visitor::clone(visitor)));
            asked_for_tunnel.store(request.method() == Method::CONNECT, Ordering::Relaxed);
            self.responder.clone().answer(remote, activity.clone(), stopping.clone(), request)
        });
        let served = if is_http2 {
            let mut http2 = http2::Builder::new(TokioExecutor::new());
            http2.timer(TokioTimer::new()).max_header_list_size(u32::try_from(max_head).unwrap_or(u32::MAX));
            http2.max_concurrent_streams(MAX_STREAMS).max_send_buf_size(STREAM_BUFFER);
            let connection = pin!(http2.serve_connection(TokioIo::new(stream), service));
            until_closed(connection, stopping, http2::Connection::graceful_shutdown).await
        } else {
            let mut http1 = http1::Builder::new();
            // hyper's timeout for headers would also close idle connections.
            http1.header_read_timeout(None).half_close(true);
            // Visitors upload nothing, and a slow one keeps the buffer full.
            http1.max_header_size(max_head).max_buf_size(max_head.max(if visitor.is_some() {
                MAX_BUFFER / 8
            } else {
                MAX_BUFFER
            }));
            // Write header names like Go IPFS Cluster (`Content-Type`), because scripts search for that spelling.
            http1.title_case_headers(true);
            let mut io = TokioIo::new(stream);
            loop {
                let mut connection = http1.serve_connection(io, service);
                let served =
                    until_closed(Pin::new(&mut connection), stopping, http1::Connection::graceful_shutdown)
                        .await;
                // hyper stops after `CONNECT`. The gateway serves the requests in the tunnel itself.
                let has_tunnel = asked_for_tunnel.swap(false, Ordering::Relaxed)
                    && self.responder.name == ApiName::Gateway;
                let rest = connection.into_parts();
                if !has_tunnel || served.is_err() || !rest.read_buf.is_empty() || stopping.is_cancelled() {
                    break served;
                }
                io = rest.io;
            }
        };
        served.map_err(io::Error::other)
    }

    /// Performs the TLS handshake, if there is one. If the client speaks plain HTTP instead, answers with an error and
    /// returns `None`.
    async fn secured(&self, stream: Accepted) -> io::Result<Option<Box<dyn ByteStream>>> {
        Ok(match (stream, &self.tls) {
            (Accepted::Tcp(stream), _)
                if self.is_plain_on_loopback && is_plain_from_loopback(&stream).await? =>
            {
                Some(Box::new(stream))
            }
            (Accepted::Tcp(stream), Some(tls)) => match refuse_plain_http(stream).await? {
                Some(stream) => Some(Box::new(tls.accept(stream).await?)),
                None => None,
            },
            (Accepted::Tcp(stream), None) => Some(Box::new(stream)),
            (Accepted::Private(stream), _) => Some(stream),
        })
    }
}

async fn refuse(stream: Accepted) -> io::Result<()> {
    let Accepted::Tcp(mut stream) = stream else { return Ok(()) };
    stream.write_all(REFUSAL).await?;
    stream.shutdown().await?;
    // Closing with an unread request would reset the connection, and the client would not see the status.
    tokio::io::copy(&mut stream, &mut tokio::io::sink()).await.map(drop)
}

/// Runs a connection to its end. When the server stops, `shut_down` tells the connection to take no further requests.
async fn until_closed<C: Future>(
    mut connection: Pin<&mut C>,
    stopping: &CancellationToken,
    shut_down: fn(Pin<&mut C>),
) -> C::Output {
    if let Some(result) = stopping.run_until_cancelled(connection.as_mut()).await {
        return result;
    }
    shut_down(connection.as_mut());
    connection.await
}
