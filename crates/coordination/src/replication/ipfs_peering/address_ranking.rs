//! Sorts the addresses of another IPFS daemon by how likely they are to be reachable.

use multiaddr::{Multiaddr, Protocol};
use std::{
    collections::BTreeSet,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
};

/// How likely it is that our daemon can reach another one at an address. Addresses are tried in the order of these
/// variants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Chance {
    /// Loopback, if both daemons run on the same machine.
    SameMachine,
    /// An address in the same subnet as our IPFS daemon.
    SameNetwork,
    /// A public IP address, or a DNS name.
    Public,
    /// In a private network that our daemon is not in.
    Private,
    /// Through a relay, which is slow.
    Relayed,
    /// Does not lead to the other daemon from here: loopback, link-local, or an address that our own daemon has as
    /// well, such as that of a container bridge.
    Elsewhere,
}

/// Sorts another IPFS daemon's addresses by how likely our daemon is to reach them, most likely first. In a tie,
/// browser transports come last.
pub(super) fn likely_first(mut theirs: Vec<Multiaddr>, ours: &[Multiaddr]) -> Vec<Multiaddr> {
    let ours: BTreeSet<IpAddr> = ours.iter().filter_map(ip).collect();
    // Assume that both daemons share a machine only if all of the other daemon's IP addresses are also ours. A single
    // match is not enough: many machines use the same address for their container bridge.
    let direct = theirs.iter().filter(|address| !is_relayed(address));
    let mut beyond_loopback = direct.filter_map(ip).filter(|ip| !ip.is_loopback());
    let same_machine = beyond_loopback.all(|ip| ours.contains(&ip));
    theirs.sort_by_cached_key(|address| (chance(address, &ours, same_machine), is_for_browsers(address)));
    theirs
}

fn chance(address: &Multiaddr, ours: &BTreeSet<IpAddr>, same_machine: bool) -> Chance {
    if is_relayed(address) {
        return Chance::Relayed;
    }
    // A DNS name was probably set up so that others can reach the daemon, so treat it as public.
    let Some(ip) = ip(address) else { return Chance::Public };
    match ip {
        _ if ip.is_loopback() && same_machine => Chance::SameMachine,
        _ if is_local_only(ip) || (ours.contains(&ip) && !same_machine) => Chance::Elsewhere,
        _ if ours.iter().any(|own| !own.is_loopback() && network(*own) == network(ip)) => Chance::SameNetwork,
        _ if is_public(ip) => Chance::Public,
        _ => Chance::Private,
    }
}

fn is_relayed(address: &Multiaddr) -> bool {
    address.iter().any(|part| part == Protocol::P2pCircuit)
}

fn ip(address: &Multiaddr) -> Option<IpAddr> {
    address.iter().find_map(|part| match part {
        Protocol::Ip4(ip) => Some(ip.into()),
        Protocol::Ip6(ip) => Some(ip.into()),
        _ => None,
    })
}

fn is_local_only(ip: IpAddr) -> bool {
    let is_link_local = match ip {
        IpAddr::V4(ip) => ip.is_link_local(),
        IpAddr::V6(ip) => ip.is_unicast_link_local(),
    };
    ip.is_loopback() || ip.is_unspecified() || is_link_local
}

/// Returns the network of an address, assuming the usual sizes: /24 and /64.
fn network(ip: IpAddr) -> IpAddr {
    match ip {
        IpAddr::V4(ip) => Ipv4Addr::from_bits(ip.to_bits() & !0xff).into(),
        IpAddr::V6(ip) => Ipv6Addr::from_bits(ip.to_bits() & !u128::from(u64::MAX)).into(),
    }
}

fn is_public(ip: IpAddr) -> bool {
    match ip {
        // 100.64.0.0/10 is used inside providers' networks and in overlay networks, so it is not public.
        IpAddr::V4(ip) => !ip.is_private() && ip.to_bits() >> 22 != 0x6440_0000 >> 22,
        IpAddr::V6(ip) => ip.to_bits() >> 125 == 0b001,
    }
}

fn is_for_browsers(address: &Multiaddr) -> bool {
    address.iter().any(|part| {
        matches!(part, Protocol::Ws(_) | Protocol::Wss(_) | Protocol::WebTransport | Protocol::WebRTCDirect)
    })
}

#[cfg(test)]
mod tests {
    use super::likely_first;
    use multiaddr::Multiaddr;

    const RELAY: &str =
        "/ip4/9.9.9.9/tcp/1/p2p/12D3KooWRmuMWTCRDPJgU6Lhgovh16Mc6pUAeynoz9uii3NSraDu/p2p-circuit";

    fn sorted(theirs: &[&str], ours: &[&str]) -> Vec<String> {
        let read =
            |texts: &[&str]| texts.iter().map(|text| text.parse().unwrap()).collect::<Vec<Multiaddr>>();
        likely_first(read(theirs), &read(ours)).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn reachable_addresses_come_before_bridges_and_loopback() {
        let theirs = [
            "/ip4/10.1.2.3/tcp/4001",
            "/ip4/100.64.0.9/tcp/4001",
            "/ip4/127.0.0.1/tcp/4001",
            "/ip4/169.254.1.1/tcp/4001",
            "/ip4/172.17.0.1/tcp/4001",
            "/ip4/192.168.1.6/udp/4001/quic-v1/webtransport",
            "/ip4/192.168.1.6/tcp/4001",
            RELAY,
            "/ip4/8.8.4.4/tcp/4001",
            "/ip6/::1/tcp/4001",
            "/ip6/2600::1/tcp/4001",
            "/dns4/kubo.example.org/tcp/4001",
        ];
        let ours = ["/ip4/127.0.0.1/tcp/4001", "/ip4/172.17.0.1/tcp/4001", "/ip4/192.168.1.5/tcp/4001"];
        let expected = [
            "/ip4/192.168.1.6/tcp/4001",
            "/ip4/192.168.1.6/udp/4001/quic-v1/webtransport",
            "/ip4/8.8.4.4/tcp/4001",
            "/ip6/2600::1/tcp/4001",
            "/dns4/kubo.example.org/tcp/4001",
            "/ip4/10.1.2.3/tcp/4001",
            "/ip4/100.64.0.9/tcp/4001",
            RELAY,
            "/ip4/127.0.0.1/tcp/4001",
            "/ip4/169.254.1.1/tcp/4001",
            "/ip4/172.17.0.1/tcp/4001",
            "/ip6/::1/tcp/4001",
        ];
        assert_eq!(sorted(&theirs, &ours), expected);
    }

    #[test]
    fn on_one_machine_the_loopback_address_is_the_first() {
        let near = "/ip4/127.0.0.1/tcp/4002";
        let far = "/ip4/192.168.1.5/tcp/4002";
        let ours = ["/ip4/127.0.0.1/tcp/4001", "/ip4/192.168.1.5/tcp/4001"];
        assert_eq!(sorted(&[RELAY, far, near], &ours), [near, far, RELAY]);
        // Both daemons listen on loopback only.
        assert_eq!(sorted(&[near], &ours[..1]), [near]);
    }
}
