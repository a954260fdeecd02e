//! Reads TCP ports and Unix sockets from the configured multiaddresses.

use cluster_core::Multiaddr;
use multiaddr::Protocol;
use std::{
    net::{IpAddr, SocketAddr},
    path::{Path, PathBuf},
};

/// Returns the path if the address is a Unix socket. `Protocol::Unix` contains the path without its first slash.
pub(super) fn socket_path(address: &Multiaddr) -> Option<PathBuf> {
    let mut parts = address.iter();
    match (parts.next(), parts.next()) {
        (Some(Protocol::Unix(path)), None) => Some(Path::new("/").join(&*path)),
        _ => None,
    }
}

pub(super) fn ports_of(addresses: &[Multiaddr]) -> impl Iterator<Item = SocketAddr> {
    addresses.iter().filter_map(port_of)
}

pub(super) fn port_of(address: &Multiaddr) -> Option<SocketAddr> {
    let mut parts = address.iter();
    let ip: IpAddr = match parts.next()? {
        Protocol::Ip4(ip) => ip.into(),
        Protocol::Ip6(ip) => ip.into(),
        Protocol::Dns(name) | Protocol::Dns4(name) if name == "localhost" => [127, 0, 0, 1].into(),
        _ => return None,
    };
    match (parts.next()?, parts.next(), parts.next()) {
        (Protocol::Tcp(port), None | Some(Protocol::Http), None) => Some(SocketAddr::new(ip, port)),
        _ => None,
    }
}
