//! Tells a newcomer without Kubo that a peer does not need one.

use cluster_core::Multiaddr;
use multiaddr::Protocol;
use std::{
    net::{SocketAddr, TcpStream},
    time::Duration,
};

/// On this machine, a connection is accepted or refused at once.
const CONNECT_LIMIT: Duration = Duration::from_millis(200);

/// Prints the hint if `address` is a port of this machine on which nobody listens. Whoever names another machine knows
/// of Kubo.
pub(crate) fn print_if_absent(address: &Multiaddr, command: &str) {
    let mut parts = address.iter();
    if let (Some(Protocol::Ip4(ip)), Some(Protocol::Tcp(port))) = (parts.next(), parts.next())
        && ip.is_loopback()
        && TcpStream::connect_timeout(&SocketAddr::from((ip, port)), CONNECT_LIMIT).is_err()
    {
        eprintln!(
            "no IPFS daemon answers at {address} yet. Start Kubo there, or run `{command}` for a peer \
             that needs none."
        );
    }
}
