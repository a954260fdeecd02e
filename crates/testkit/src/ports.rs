//! Finds free loopback ports for child processes to listen on.

use anyhow::{Context as _, Result, ensure};
use parking_lot::Mutex;
use std::{
    collections::BTreeSet,
    net::{Ipv4Addr, TcpListener},
    sync::OnceLock,
};

/// The lowest port that [`free_ports`] hands out.
const LOWEST: u16 = 10_000;
/// The default start of Linux's ephemeral port range. Used if the actual range cannot be read.
const USUAL_EPHEMERAL: u16 = 32_768;

/// The ports that [`free_ports`] has already handed out in this process.
static GIVEN: Mutex<BTreeSet<u16>> = Mutex::new(BTreeSet::new());

/// Returns TCP ports on 127.0.0.1 on which nobody listens. Never returns the same port twice in one process.
///
/// The ports are below the ephemeral range. Otherwise the OS could assign one to an outgoing connection before the
/// server binds it. A client polling that server could even get the server's port as its source port, and connect to
/// itself.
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
    let mut given = GIVEN.lock();
    let mut ports = Vec::with_capacity(N);
    for step in 0..count {
        if ports.len() == N {
            break;
        }
        let port = LOWEST + ((u32::from(first) + u32::from(step)) % u32::from(count)) as u16;
        if !given.contains(&port) && TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok() {
            given.insert(port);
            ports.push(port);
        }
    }
    ports.try_into().ok().context("no free port is left")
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
    fn a_port_somebody_listens_on_is_not_given() {
        let [port] = free_ports().unwrap();
        let _listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).unwrap();
        GIVEN.lock().remove(&port);
        let [next] = free_ports().unwrap();
        assert_ne!(next, port);
    }
}
