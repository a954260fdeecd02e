//! Builds the LAN and WAN DHTs (internals/wire-protocol.md#dht), and picks the addresses that the swarm can dial.

use cluster_core::{Multiaddr, PeerId};
pub(super) use cluster_net_common::addresses::{
    ip, is_dns, is_dnsaddr, is_loopback, is_plain, is_public, is_relayed, without_peer,
};
use libp2p::{
    StreamProtocol,
    kad::{Behaviour, Caching, Config, Mode, StoreInserts, store::MemoryStore},
    multiaddr::Protocol,
};
use std::{num::NonZeroUsize, time::Duration};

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

/// Returns whether `address` is in `fe80::/10`. Nobody can dial such an address without naming an interface.
pub(super) fn is_link_local(address: &Multiaddr) -> bool {
    matches!(address.iter().next(), Some(Protocol::Ip6(ip)) if ip.is_unicast_link_local())
}
