//! Serves connections until the server stops: HTTP/1.0, 1.1 and 2 on the same port, plain or over TLS, with limits.

mod reaper;
mod watched_stream;

use super::{
    activity::Activity,
    api_name,
    config::ConnectionLimits,
    listener::{Listener, stream::Stream},
    responder::Responder,
    stopping::{Stop, Stopping},
    tls::{Tls, plain_http::refuse_plain_http},
};
use http::Request;
use hyper::{
    body::Incoming,
    server::conn::{http1, http2},
    service::service_fn,
};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use reaper::Reaper;
use std::{
    net::IpAddr,
    pin::{Pin, pin},
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    sync::{OwnedSemaphorePermit, Semaphore, mpsc},
    task::JoinSet,
};
use tokio_rustls::TlsAcceptor;
use watched_stream::WatchedStream;

/// How long to wait before trying again to accept a connection. Accepting fails, for example, while the process has too
/// many open files.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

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

/// State shared by all connections of a server.
pub(crate) struct Connections {
    responder: Arc<Responder>,
    // `hyper_util` has one builder for both HTTP versions, but it can limit the size of request headers only
    // by keeping the whole read buffer small.
    http1: http1::Builder,
    http2: http2::Builder<TokioExecutor>,
    reaper: Reaper,
    max_connections: usize,
}

impl Connections {
    pub(crate) fn new(
        responder: Responder,
        limits: ConnectionLimits,
        head: Option<Duration>,
        max_header_bytes: usize,
    ) -> Self {
        let max_head = max_header_bytes.saturating_add(HEADER_SLACK);
        let (mut http1, mut http2) = (http1::Builder::new(), http2::Builder::new(TokioExecutor::new()));
        // Disable hyper's header read timeout, which would also close idle connections; the `Reaper` task enforces all
        // timeouts instead.
        http1.header_read_timeout(None).half_close(true);
        http1.max_header_size(max_head).max_buf_size(max_head.max(MAX_BUFFER));
        // Write header names like Go IPFS Cluster (`Content-Type`), because scripts search for that spelling.
        http1.title_case_headers(true);
        http2.timer(TokioTimer::new()).max_header_list_size(u32::try_from(max_head).unwrap_or(u32::MAX));
        http2.max_concurrent_streams(MAX_STREAMS).max_send_buf_size(STREAM_BUFFER);
        Self {
            http1,
            http2,
            reaper: Reaper::new(responder.name(), limits, head),
            responder: Arc::new(responder),
            max_connections: limits.max_connections.clamp(1, Semaphore::MAX_PERMITS),
        }
    }

    /// Serves the listeners until `stop` completes. Then tells all connections to stop, through `stop_all`, and gives
    /// running requests [`DRAIN_LIMIT`] to finish.
    ///
    /// # Cancel safety
    /// Dropping the future stops the listeners at once; running requests may finish.
    pub(crate) async fn serve(
        self: Arc<Self>,
        listeners: Vec<Listener>,
        tls: Option<Tls>,
        stop_all: Stop,
        stop: impl Future<Output = ()>,
    ) {
        let stopping = self.responder.stopping.clone();
        // Nothing is ever sent on this channel. It closes when the last connection drops its sender.
        let (alive, mut all_closed) = mpsc::channel::<()>(1);
        let mut tasks = JoinSet::new();
        let acceptor = tls.as_ref().map(Tls::acceptor);
        for listener in listeners {
            tasks.spawn(self.clone().accept(listener, acceptor.clone(), stopping.clone(), alive.clone()));
        }
        if let Some(tls) = tls {
            tasks.spawn(tls.renew());
        }
        let watched = self.clone();
        tasks.spawn(async move { watched.reaper.run().await });
        drop((alive, stopping));
        stop.await;
        stop_all.begin();
        if tokio::time::timeout(HEAD_DRAIN_LIMIT, all_closed.recv()).await.is_ok() {
            return;
        }
        // Close connections that are still sending request headers; no handler has started for them.
        self.reaper.close(Activity::is_in_head);
        if tokio::time::timeout(DRAIN_LIMIT - HEAD_DRAIN_LIMIT, all_closed.recv()).await.is_err() {
            api_name::log!(
                self.responder.name(),
                warn,
                "the server is stopping, and aborts requests that did not finish in time"
            );
            self.reaper.close(|_| true);
        }
    }

    async fn accept(
        self: Arc<Self>,
        listener: Listener,
        tls: Option<TlsAcceptor>,
        mut stopping: Stopping,
        alive: mpsc::Sender<()>,
    ) {
        // The connection limit is per listener, so that flooding a public port cannot lock clients out of a local port.
        let permits = Arc::new(Semaphore::new(self.max_connections));
        loop {
            let next = async {
                // While all permits are in use, new connections wait in the listen backlog.
                let permit = permits.clone().acquire_owned().await;
                (permit, listener.accept().await)
            };
            let (permit, accepted) = tokio::select! {
                () = stopping.begun() => return,
                next = next => next,
            };
            match (permit, accepted) {
                (Ok(permit), Ok((stream, remote))) => {
                    self.clone().spawn(stream, tls.clone(), remote, permit, stopping.clone(), alive.clone());
                }
                (Err(_), _) => return,
                (_, Err(error)) => {
                    api_name::log!(self.responder.name(), warn, %error, "cannot accept a connection, trying again");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    fn spawn(
        self: Arc<Self>,
        stream: Stream,
        tls: Option<TlsAcceptor>,
        remote: IpAddr,
        permit: OwnedSemaphorePermit,
        mut stopping: Stopping,
        alive: mpsc::Sender<()>,
    ) {
        let activity = Arc::new(Activity::new(Instant::now()));
        let shared = self.clone();
        let watched = activity.clone();
        let task = tokio::spawn(async move {
            match (stream, tls) {
                // The TLS handshake needs no timeout of its own: it counts towards the first request's header timeout.
                (Stream::Tcp(stream), Some(tls)) => {
                    let secured = tokio::select! {
                        () = stopping.begun() => Ok(None),
                        secured = secured(stream, &tls) => secured,
                    };
                    match secured {
                        Ok(Some(stream)) => shared.connection(stream, remote, watched, stopping).await,
                        Ok(None) => {}
                        Err(error) => {
                            api_name::log!(shared.responder.name(), debug, %remote, %error, "the TLS handshake failed")
                        }
                    }
                }
                // Unix sockets and libp2p streams are already safe from eavesdropping, so they never use TLS.
                (stream, _) => shared.connection(stream, remote, watched, stopping).await,
            }
            drop((permit, alive));
        });
        self.reaper.watch(activity, task.abort_handle());
    }

    async fn connection<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
        &self,
        stream: S,
        remote: IpAddr,
        activity: Arc<Activity>,
        mut stopping: Stopping,
    ) {
        let mut stream = WatchedStream::new(stream, activity.clone());
        let is_http2 = tokio::select! {
            is_http2 = stream.is_http2() => is_http2,
            () = stopping.begun() => return,
        };
        let io = TokioIo::new(stream);
        let service = service_fn(|request: Request<Incoming>| {
            self.responder.clone().answer(remote, activity.clone(), request)
        });
        let result = if is_http2 {
            let connection = pin!(self.http2.serve_connection(io, service));
            until_closed(connection, stopping, http2::Connection::graceful_shutdown).await
        } else {
            let connection = pin!(self.http1.serve_connection(io, service));
            until_closed(connection, stopping, http1::Connection::graceful_shutdown).await
        };
        if let Err(error) = result {
            api_name::log!(self.responder.name(), debug, %error, "a connection failed");
        }
    }
}

/// Runs a connection to its end. When the server stops, `shut_down` tells the connection to take no further requests.
async fn until_closed<C: Future>(
    mut connection: Pin<&mut C>,
    mut stopping: Stopping,
    shut_down: fn(Pin<&mut C>),
) -> C::Output {
    tokio::select! {
        result = connection.as_mut() => return result,
        () = stopping.begun() => {}
    }
    shut_down(connection.as_mut());
    connection.await
}

/// Performs the TLS handshake. If the client speaks plain HTTP, answers with an error and returns `None`.
async fn secured(
    stream: TcpStream,
    tls: &TlsAcceptor,
) -> std::io::Result<Option<tokio_rustls::server::TlsStream<TcpStream>>> {
    match refuse_plain_http(stream).await? {
        Some(stream) => tls.accept(stream).await.map(Some),
        None => Ok(None),
    }
}
