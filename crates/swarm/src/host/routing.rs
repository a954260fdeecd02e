//! Builds the LAN and WAN DHTs (reference/wire-protocol.md#dht), and classifies multiaddresses.

use cluster_core::{Multiaddr, PeerId};
use libp2p::{
    StreamProtocol,
    kad::{Behaviour, Caching, Config, Mode, StoreInserts, store::MemoryStore},
    multiaddr::Protocol,
};
use std::{net::IpAddr, num::NonZeroUsize, time::Duration};

/// The Kademlia protocol of the LAN DHT.
pub(super) const LAN_PROTOCOL: StreamProtocol = StreamProtocol::new("/ipfs/lan/kad/1.0.0");

/// The Kademlia protocol of the WAN DHT.
pub(super) const WAN_PROTOCOL: StreamProtocol = StreamProtocol::new("/ipfs/kad/1.0.0");

/// Largest routing message, in bytes.
const MAX_MESSAGE: usize = 256 * 1024;

/// Builds a Kademlia DHT for peer routing only. It stores no values or provider records: cluster peers never look them
/// up, and there could be a provider record for every block.
pub(super) fn table(own: PeerId, protocol: StreamProtocol, mode: Mode) -> Behaviour<MemoryStore> {
    let mut config = Config::new(protocol);
    config
        .set_parallelism(NonZeroUsize::MIN.saturating_add(9))
        .set_query_timeout(Duration::from_secs(10))
        .set_record_filtering(StoreInserts::FilterBoth)
        .set_caching(Caching::Disabled)
        .set_kbucket_inserts(libp2p::kad::BucketInserts::Manual)
        .set_replication_interval(None)
        .set_publication_interval(None)
        .set_provider_publication_interval(None)
        .set_periodic_bootstrap_interval(Some(Duration::from_secs(10 * 60)))
        .set_max_packet_size(MAX_MESSAGE);
    let mut table = Behaviour::with_config(own, MemoryStore::new(own), config);
    // Set the mode explicitly. By default, Kademlia switches to server mode as soon as this peer has any external
    // address, even an unreachable one.
    table.set_mode(Some(mode));
    table
}

/// Returns the IP address at the beginning of an address.
pub(super) fn ip(address: &Multiaddr) -> Option<IpAddr> {
    match address.iter().next()? {
        Protocol::Ip4(ip) => Some(ip.into()),
        Protocol::Ip6(ip) => Some(ip.into()),
        _ => None,
    }
}

/// Says whether an address goes through a relay.
pub(super) fn is_relayed(address: &Multiaddr) -> bool {
    address.iter().any(|part| part == Protocol::P2pCircuit)
}

/// Returns whether `address` starts with a loopback IP.
pub(super) fn is_loopback(address: &Multiaddr) -> bool {
    ip(address).is_some_and(|ip| ip.is_loopback())
}

/// Says whether an address begins with a DNS name.
pub(super) fn is_dns(address: &Multiaddr) -> bool {
    matches!(
        address.iter().next(),
        Some(Protocol::Dns(_) | Protocol::Dns4(_) | Protocol::Dns6(_) | Protocol::Dnsaddr(_))
    )
}

/// Returns whether `address` starts with `/dnsaddr/`.
pub(super) fn is_dnsaddr(address: &Multiaddr) -> bool {
    matches!(address.iter().next(), Some(Protocol::Dnsaddr(_)))
}

/// Says whether an address can be reached from the internet.
pub(super) fn is_public(address: &Multiaddr) -> bool {
    if is_relayed(address) {
        return false;
    }
    match ip(address) {
        Some(IpAddr::V4(ip)) => {
            let [a, b, ..] = ip.octets();
            let carrier_grade_nat = a == 100 && b & 0b1100_0000 == 64;
            let special =
                ip.is_unspecified() || ip.is_multicast() || ip.is_broadcast() || ip.is_documentation();
            !(carrier_grade_nat || special || ip.is_private() || ip.is_loopback() || ip.is_link_local())
        }
        Some(IpAddr::V6(ip)) => ip.segments()[0] & 0xe000 == 0x2000,
        None => is_dns(address),
    }
}

/// Returns whether `address` survives a round trip through text. A DNS component can contain anything, even line
/// breaks, which would corrupt logs and the line-based peerstore file.
pub(super) fn is_plain(address: &Multiaddr) -> bool {
    let text = address.to_string();
    let one_word = !text.contains(|c: char| c.is_whitespace() || c.is_control());
    one_word && text.parse().is_ok_and(|again: Multiaddr| again == *address)
}

/// Filters a peer's advertised addresses down to those that our transports can dial. Loopback addresses are kept only
/// if `on_this_machine` is set.
pub(super) fn usable(listed: &[Multiaddr], on_this_machine: bool) -> Vec<Multiaddr> {
    listed
        .iter()
        .filter(|address| {
            is_relayed(address)
                || address.iter().any(|part| {
                    matches!(part, Protocol::Tcp(port) if port != 0) || matches!(part, Protocol::Dnsaddr(_))
                })
        })
        .filter(|address| {
            !ip(address).is_some_and(|ip| ip.is_unspecified() || (ip.is_loopback() && !on_this_machine))
        })
        .cloned()
        .collect()
}
