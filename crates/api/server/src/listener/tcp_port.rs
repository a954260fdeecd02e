//! TCP listeners, including dual-stack (IPv4 and IPv6) ones.

use socket2::{Domain, Protocol, Socket, Type};
use std::{io, net::SocketAddr};
use tokio::net::TcpListener;

/// The listen backlog, set to Linux's default maximum. When the backlog overflows, clients take a second or more to
/// retry.
const BACKLOG: i32 = 4096;

/// Binds `address`, one of the API's listen addresses in `all`. An IPv6 socket is made IPv6-only if `all` contains an
/// IPv4 address with the same port.
pub(super) fn listen(
    address: SocketAddr,
    mut all: impl Iterator<Item = SocketAddr>,
) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    // Let a restarted peer rebind its port while old connections are still in `TIME_WAIT`.
    socket.set_reuse_address(true)?;
    if address.is_ipv6() && all.any(|other| other.is_ipv4() && is_same_port(address, other)) {
        socket.set_only_v6(true)?;
    }
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    TcpListener::from_std(socket.into())
}

/// Returns whether binding both addresses would conflict.
pub(super) fn overlap(one: SocketAddr, other: SocketAddr) -> bool {
    let is_any = one.ip().is_unspecified() || other.ip().is_unspecified();
    is_same_port(one, other) && one.is_ipv4() == other.is_ipv4() && (is_any || one.ip() == other.ip())
}

/// Compares ports. Port 0 never matches, because the OS assigns a different port to each listener.
fn is_same_port(one: SocketAddr, other: SocketAddr) -> bool {
    one.port() == other.port() && one.port() != 0
}
