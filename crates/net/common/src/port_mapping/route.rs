//! Finds the default gateway.

use std::{
    fs,
    net::{IpAddr, Ipv4Addr, UdpSocket},
};

/// The kernel's routing table. Only Linux has this file; on other systems no port is mapped.
const TABLE: &str = "/proc/net/route";

/// Flags of a route that is up and leads through a gateway.
const UP_AND_GATEWAY: u32 = 0x3;

/// The router of the local network, and this machine's address in that network.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Route {
    pub(super) router: Ipv4Addr,
    pub(super) local: Ipv4Addr,
}

impl Route {
    /// Finds the current default route.
    pub(super) fn find() -> Option<Self> {
        let router = default_router(&fs::read_to_string(TABLE).ok()?)?;
        // Connecting a UDP socket sends nothing; it only selects the local address.
        let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).ok()?;
        socket.connect((router, 9)).ok()?;
        match socket.local_addr().ok()?.ip() {
            IpAddr::V4(local) if !local.is_loopback() => Some(Self { router, local }),
            _ => None,
        }
    }
}

/// Returns the router of the default route with the lowest metric.
fn default_router(table: &str) -> Option<Ipv4Addr> {
    let routes = table.lines().skip(1).filter_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let [_, "00000000", router, flags, _, _, metric, "00000000", ..] = fields[..] else { return None };
        let router = u32::from_str_radix(router, 16).ok()?;
        let flags = u32::from_str_radix(flags, 16).ok()?;
        // The kernel prints the address as a number in the machine's own byte order.
        let router = Ipv4Addr::from(router.to_ne_bytes());
        (flags & UP_AND_GATEWAY == UP_AND_GATEWAY).then_some((metric.parse::<u32>().ok()?, router))
    });
    routes.min().map(|(_, router)| router)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg(target_endian = "little")]
    fn the_preferred_default_route_counts() {
        let table = "\
Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT
wlan0\t00000000\t0101A8C0\t0003\t0\t0\t600\t00000000\t0\t0\t0
eth0\t00000000\tFE00000A\t0003\t0\t0\t100\t00000000\t0\t0\t0
tun0\t00000000\t00000000\t0001\t0\t0\t50\t00000000\t0\t0\t0
eth0\t0000000A\t00000000\t0001\t0\t0\t100\t00FFFFFF\t0\t0\t0
";
        assert_eq!(default_router(table), Some([10, 0, 0, 254].into()));
        assert_eq!(default_router("Iface\tDestination\n"), None);
    }
}
