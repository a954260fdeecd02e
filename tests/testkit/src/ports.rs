//! Reserves loopback ports for the servers of a test.

use anyhow::{Context as _, Result, ensure};
use parking_lot::Mutex;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use socket2::{Domain, Socket, Type};
use std::{
    collections::BTreeMap,
    io,
    net::{Ipv4Addr, SocketAddr},
    sync::OnceLock,
};

/// The lowest port that [`free_ports`] hands out.
const LOWEST: u16 = 10_000;
/// The default start of Linux's ephemeral port range. Used if the actual range cannot be read.
const USUAL_EPHEMERAL: u16 = 32_768;

/// The sockets that reserve this process's ports until it exits.
static RESERVED: Mutex<BTreeMap<u16, Socket>> = Mutex::new(BTreeMap::new());

/// Reserves TCP ports on 127.0.0.1. No other test gets them, in any process, also while their server restarts. Until a
/// server listens, connections are refused.
///
/// The ports are below the ephemeral range, so that no outgoing connection takes them in another network namespace.
///
/// # Errors
/// If no port is left.
pub fn free_ports<const N: usize>() -> Result<[u16; N]> {
    let end = ephemeral_start();
    ensure!(
        end > LOWEST,
        "the system uses all ports from {end} on for outgoing connections, and tests may not use the lower ones"
    );
    let count = end - LOWEST;
    // Derive the starting port from the process ID, so that concurrent test processes rarely collide.
    let first = (std::process::id().wrapping_mul(97) % u32::from(count)) as u16;
    // A large test program reserves more ports than the usual soft limit of 1,024 descriptors.
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })?;
    let mut reserved = RESERVED.lock();
    let mut ports = Vec::with_capacity(N);
    for step in 0..count {
        if ports.len() == N {
            break;
        }
        let port = LOWEST + ((u32::from(first) + u32::from(step)) % u32::from(count)) as u16;
        if !reserved.contains_key(&port)
            && let Ok(socket) = reserve(port)
        {
            reserved.insert(port, socket);
            ports.push(port);
        }
    }
    ports.try_into().ok().context("no free port is left")
}

/// Binds exclusively, and only then sets `SO_REUSEADDR`. Linux now refuses another reservation, but lets a server bind
/// the port, because servers set that option first and this socket never listens.
fn reserve(port: u16) -> io::Result<Socket> {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
    socket.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, port)).into())?;
    socket.set_reuse_address(true)?;
    Ok(socket)
}

/// Returns the multiaddress of a loopback port.
pub fn loopback(port: u16) -> String {
    format!("/ip4/127.0.0.1/tcp/{port}")
}

fn ephemeral_start() -> u16 {
    static START: OnceLock<u16> = OnceLock::new();
    *START.get_or_init(|| {
        let range = std::fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range").unwrap_or_default();
        range.split_whitespace().next().and_then(|first| first.parse().ok()).unwrap_or(USUAL_EPHEMERAL)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_are_unique_and_below_those_of_outgoing_connections() {
        let mut all: Vec<u16> = [free_ports::<4>().unwrap(), free_ports::<4>().unwrap()].concat();
        assert!(all.iter().all(|port| *port < ephemeral_start()), "{all:?}");
        all.sort_unstable();
        all.dedup();
        assert_eq!(all.len(), 8);
    }

    #[test]
    fn a_port_stays_reserved_before_and_after_its_server() {
        let [port] = free_ports().unwrap();
        assert!(reserve(port).is_err());
        assert!(std::net::TcpStream::connect((Ipv4Addr::LOCALHOST, port)).is_err());
        drop(std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, port)).unwrap());
        assert!(reserve(port).is_err());
    }
}
