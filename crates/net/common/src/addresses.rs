//! Classifies multiaddresses.

use cluster_core::{Multiaddr, PeerId};
use libp2p::multiaddr::Protocol;
use std::net::IpAddr;

/// Returns the IP address at the beginning of an address.
pub fn ip(address: &Multiaddr) -> Option<IpAddr> {
    match address.iter().next()? {
        Protocol::Ip4(ip) => Some(ip.into()),
        Protocol::Ip6(ip) => Some(ip.into()),
        _ => None,
    }
}

/// Says whether an address goes through a relay.
pub fn is_relayed(address: &Multiaddr) -> bool {
    address.iter().any(|part| part == Protocol::P2pCircuit)
}

/// Returns whether `address` starts with a loopback IP.
pub fn is_loopback(address: &Multiaddr) -> bool {
    ip(address).is_some_and(|ip| ip.is_loopback())
}

/// Says whether an address begins with a DNS name.
pub fn is_dns(address: &Multiaddr) -> bool {
    matches!(
        address.iter().next(),
        Some(Protocol::Dns(_) | Protocol::Dns4(_) | Protocol::Dns6(_) | Protocol::Dnsaddr(_))
    )
}

/// Returns whether `address` starts with `/dnsaddr/`.
pub fn is_dnsaddr(address: &Multiaddr) -> bool {
    matches!(address.iter().next(), Some(Protocol::Dnsaddr(_)))
}

/// Says whether an address can be reached from the internet.
pub fn is_public(address: &Multiaddr) -> bool {
    !is_relayed(address) && ip(address).map_or_else(|| is_dns(address), is_public_ip)
}

/// Says whether packets to `ip` leave the local networks. `3fff::/20` is for documentation, but counts as public, as it
/// does for Kubo: closed copies of the public network are built on it.
pub fn is_public_ip(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => {
            let is_reserved = matches!(
                ip.octets(),
                [0 | 224.., ..] | [100, 64..128, ..] | [192, 0, 0, _] | [192, 88, 99, _] | [198, 18 | 19, ..]
            );
            !(is_reserved
                || ip.is_documentation()
                || ip.is_private()
                || ip.is_loopback()
                || ip.is_link_local())
        }
        IpAddr::V6(ip) => ip.segments()[0] & 0xe000 == 0x2000,
    }
}

/// Returns whether `address` survives a round trip through text. A DNS component can contain anything, even line
/// breaks, which would corrupt logs and the line-based peerstore file.
pub fn is_plain(address: &Multiaddr) -> bool {
    let text = address.to_string();
    let one_word = !text.contains(|c: char| c.is_whitespace() || c.is_control());
    one_word && text.parse().is_ok_and(|again: Multiaddr| again == *address)
}

/// Splits an address into the peer ID of its trailing `/p2p/<id>` and the remaining address.
pub fn split(address: &Multiaddr) -> Option<(PeerId, Multiaddr)> {
    let mut rest = address.clone();
    match rest.pop() {
        Some(Protocol::P2p(peer)) => Some((peer, rest)),
        _ => None,
    }
}

/// Returns `address` without its trailing `/p2p/<id>`, if it has one.
pub fn without_peer(address: &Multiaddr) -> Multiaddr {
    split(address).map_or_else(|| address.clone(), |(_, rest)| rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserved_ranges_are_not_public() {
        let is_public = |text: &str| is_public_ip(text.parse().unwrap());
        let private = "0.1.2.3 10.0.0.1 100.64.0.1 127.0.0.2 169.254.1.1 172.31.0.1 192.0.0.8 192.168.0.1 198.19.0.1 \
                       224.0.0.1 240.0.0.1 ::1 ::ffff:10.0.0.1 64:ff9b::a00:1 fd00::1 fe80::1";
        assert_eq!(private.split(' ').find(|ip| is_public(ip)), None);
        assert!(
            ["100.128.0.1", "198.20.0.1", "223.0.0.1", "2a00::1", "3fff:1::1"].into_iter().all(is_public)
        );
    }
}
