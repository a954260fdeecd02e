//! The sources of connections: TCP ports, Unix sockets, and streams that other components accept.

mod address;
mod tcp_port;
mod unix_socket;

use crate::bind_error::BindError;
use address::{port_of, ports_of, socket_path};
use cluster_core::Multiaddr;
use std::{
    fmt, io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::{TcpListener, TcpStream},
    sync::{Mutex, mpsc},
};
use unix_socket::UnixSocket;

/// A connection that can be read and written.
pub trait ByteStream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> ByteStream for T {}

pub(crate) enum Accepted {
    Tcp(TcpStream),
    /// A Unix socket or a libp2p stream. They are safe from eavesdropping, so they never use TLS.
    Private(Box<dyn ByteStream>),
}

pub(crate) enum Listener {
    Tcp(TcpListener),
    Unix(UnixSocket),
    Streams(HttpStreams),
}

/// Incoming connections that are accepted outside the HTTP server, such as libp2p streams.
pub struct HttpStreams {
    /// The name of the connection source, for logging.
    pub name: String,
    /// The accepted streams. Each carries one HTTP/1.1 connection.
    pub incoming: Mutex<mpsc::Receiver<Box<dyn ByteStream>>>,
}

impl fmt::Debug for Listener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

impl Listener {
    /// Binds all of an API's listen addresses.
    pub(crate) async fn bind_all(
        addresses: &[Multiaddr],
        setting: &'static str,
    ) -> Result<Vec<Self>, BindError> {
        let mut listeners = Vec::with_capacity(addresses.len());
        for (place, address) in addresses.iter().enumerate() {
            let own = port_of(address);
            let is_covered = |other| own.is_some_and(|own| tcp_port::overlap(own, other));
            listeners.push(Self::bind_beside(address, addresses).await.map_err(|error| match error {
                BindError::Io { address, source } if source.kind() == io::ErrorKind::AddrInUse => {
                    match ports_of(&addresses[..place]).any(is_covered) {
                        true => BindError::Covered { address },
                        false => BindError::Taken { address, setting },
                    }
                }
                BindError::Io { address, source }
                    if source.kind() == io::ErrorKind::PermissionDenied
                        && own.is_some_and(|own| own.port() < 1024) =>
                {
                    BindError::LowPort { address, setting }
                }
                error => error,
            })?);
        }
        Ok(listeners)
    }

    /// Fails if `address` is of no use, or is a Unix socket that cannot be made.
    pub(crate) fn check(address: &Multiaddr, setting: &'static str) -> Result<(), BindError> {
        match socket_path(address).map(|path| UnixSocket::check(&path, address)) {
            Some(Err(BindError::Io { address, source })) if source.kind() == io::ErrorKind::AddrInUse => {
                Err(BindError::Taken { address, setting })
            }
            Some(checked) => checked.map(drop),
            None => port_of(address)
                .map(drop)
                .ok_or_else(|| BindError::UnsupportedAddress { address: address.clone() }),
        }
    }

    /// Binds `address`, one of the API's listen addresses in `all`. An IPv6 socket is made IPv6-only if `all` contains
    /// an IPv4 address with the same port.
    #[expect(clippy::unused_async, reason = "listening needs a runtime, which only a task is sure to have")]
    async fn bind_beside(address: &Multiaddr, all: &[Multiaddr]) -> Result<Self, BindError> {
        if let Some(path) = socket_path(address) {
            return UnixSocket::bind(path, address).map(Self::Unix);
        }
        let port =
            port_of(address).ok_or_else(|| BindError::UnsupportedAddress { address: address.clone() })?;
        tcp_port::listen(port, ports_of(all)).map(Self::Tcp).map_err(|source| BindError::io(address, source))
    }

    /// Returns the local address of a TCP listener.
    pub(crate) fn local_addr(&self) -> Option<SocketAddr> {
        match self {
            Self::Tcp(listener) => listener.local_addr().ok(),
            Self::Unix(_) | Self::Streams(_) => None,
        }
    }

    /// Waits for a connection and returns it with the client's address. For a client of a Unix socket, this is
    /// 127.0.0.1.
    ///
    /// # Cancel safety
    /// No connection is lost when the future is dropped.
    pub(crate) async fn accept(&self) -> io::Result<(Accepted, IpAddr)> {
        match self {
            Self::Tcp(listener) => {
                let (stream, remote) = listener.accept().await?;
                // Responses are small, and clients wait for them: send them without delay.
                let _ = stream.set_nodelay(true);
                Ok((Accepted::Tcp(stream), remote.ip().to_canonical()))
            }
            Self::Unix(socket) => {
                let (stream, _) = socket.listener.accept().await?;
                Ok((Accepted::Private(Box::new(stream)), Ipv4Addr::LOCALHOST.into()))
            }
            Self::Streams(streams) => match streams.incoming.lock().await.recv().await {
                // The client's address is not known here.
                Some(stream) => Ok((Accepted::Private(stream), Ipv4Addr::UNSPECIFIED.into())),
                None => std::future::pending().await,
            },
        }
    }
}

impl fmt::Display for Listener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self, self.local_addr()) {
            (Self::Unix(socket), _) => write!(f, "{}", socket.path.display()),
            (Self::Streams(streams), _) => f.write_str(&streams.name),
            (Self::Tcp(_), Some(address)) => write!(f, "{address}"),
            (Self::Tcp(_), None) => f.write_str("(closed)"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use multiaddr::Protocol;
    use std::{fs, path::Path};
    use tokio::net::UnixStream;

    const SETTING: &str = "api.listen";

    fn address(path: &Path) -> Multiaddr {
        let path = path.to_str().unwrap().trim_start_matches('/').to_owned();
        Multiaddr::empty().with(Protocol::Unix(path.into()))
    }

    #[tokio::test]
    async fn a_stale_socket_is_replaced_and_a_live_one_is_not() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("socket");
        // Simulate a crash by leaving a stale socket file behind.
        drop(std::os::unix::net::UnixListener::bind(&path).unwrap());
        assert!(path.exists());
        let listener = Listener::bind_beside(&address(&path), &[]).await.unwrap();
        let taken = Listener::bind_all(&[address(&path)], SETTING).await.err().unwrap();
        assert!(matches!(taken, BindError::Taken { .. }), "{taken}");
        let (accepted, _client) = tokio::join!(listener.accept(), UnixStream::connect(&path));
        assert!(accepted.unwrap().1.is_loopback());
        drop(listener);
        assert!(!path.exists(), "the file stayed");
    }

    /// Returns, for each loopback address, whether it accepts connections on `port`.
    async fn answers(port: u16) -> [bool; 2] {
        [
            TcpStream::connect(("127.0.0.1", port)).await.is_ok(),
            TcpStream::connect(("::1", port)).await.is_ok(),
        ]
    }

    #[tokio::test]
    #[ignore = "needs ipv6"]
    async fn ipv4_and_ipv6_can_share_a_port_in_any_order() {
        // Reserves the port without listening on it, so that no other process takes it during the test.
        let holder = socket2::Socket::new(socket2::Domain::IPV6, socket2::Type::STREAM, None).unwrap();
        holder.set_reuse_address(true).unwrap();
        holder.bind(&"[::]:0".parse::<SocketAddr>().unwrap().into()).unwrap();
        let port = holder.local_addr().unwrap().as_socket().unwrap().port();
        let [v4, v6, near] = ["/ip4/0.0.0.0", "/ip6/::", "/ip4/127.0.0.1"]
            .map(|host| format!("{host}/tcp/{port}").parse::<Multiaddr>().unwrap());
        let alone = Listener::bind_all(std::slice::from_ref(&v6), SETTING).await.unwrap();
        assert_eq!(answers(port).await, [true, true], "alone, :: is both families");
        drop(alone);
        for both in [[&v4, &v6], [&v6, &v4], [&v6, &near]] {
            let both = both.map(Clone::clone);
            let listeners =
                Listener::bind_all(&both, SETTING).await.unwrap_or_else(|e| panic!("{both:?}: {e}"));
            assert_eq!(listeners.len(), 2);
            assert_eq!(answers(port).await, [true, true], "{both:?}");
        }
        let twice = Listener::bind_all(&[v4, near], SETTING).await.unwrap_err();
        assert!(matches!(twice, BindError::Covered { .. }), "{twice}");
    }

    #[tokio::test]
    async fn hundreds_of_connections_wait_for_a_busy_server() {
        let anywhere = "/ip4/127.0.0.1/tcp/0".parse().unwrap();
        let listener = Listener::bind_beside(&anywhere, &[]).await.unwrap();
        let address = listener.local_addr().unwrap();
        // The test never calls `accept`, so connecting only succeeds while the listen backlog has room.
        let opening = async {
            let mut open = Vec::new();
            for _ in 0..600 {
                open.push(TcpStream::connect(address).await.unwrap());
            }
            open
        };
        let open = tokio::time::timeout(std::time::Duration::from_secs(30), opening).await;
        assert_eq!(open.expect("the system's queue is too short").len(), 600);
    }

    #[tokio::test]
    async fn other_files_are_kept_and_long_paths_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        fs::write(&path, "kept").unwrap();
        let error = Listener::bind_beside(&address(&path), &[]).await.err().unwrap().to_string();
        assert!(error.contains("is not a socket"), "{error}");
        assert_eq!(fs::read(&path).unwrap(), b"kept");
        let long = folder.path().join("x".repeat(100));
        let error = Listener::bind_beside(&address(&long), &[]).await.err().unwrap().to_string();
        assert!(error.contains("exceeds the limit"), "{error}");
    }
}
