//! The servers with which lookups begin.

use super::{COPIES, Key};
use cluster_core::PeerId;
use cluster_ipns::FoundPeer;
use cluster_net_common::addresses::{ip, is_public};
use std::net::IpAddr;

/// The most servers of one network in the table, or in one reply. Whoever owns a network must not own a region.
const MAX_OF_GROUP: usize = 3;

/// The most servers of one network in a bucket.
const MAX_OF_GROUP_IN_BUCKET: usize = 2;

/// Servers that have answered. A bucket is those that share the same number of bits with this host's key.
#[derive(Debug)]
pub(super) struct Table {
    own: Key,
    servers: Vec<(Key, FoundPeer)>,
}

impl Table {
    pub(super) fn new(own: Key) -> Self {
        Self { own, servers: Vec::new() }
    }

    pub(super) fn len(&self) -> usize {
        self.servers.len()
    }

    /// Adds a server if its bucket has room. Old servers stay until they fail, because they tend to last.
    pub(super) fn add(&mut self, server: &FoundPeer) {
        let key = Key::of_peer(&server.id);
        let own = self.own;
        let shared = self.own.shared_bits(key);
        let bucket = || self.servers.iter().filter(move |(other, _)| own.shared_bits(*other) == shared);
        if bucket().count() < COPIES
            && bucket().all(|(other, _)| *other != key)
            && bucket().filter(|(_, other)| are_neighbours(server, other)).count() < MAX_OF_GROUP_IN_BUCKET
            && self.servers.iter().filter(|(_, other)| are_neighbours(server, other)).count() < MAX_OF_GROUP
        {
            self.servers.push((key, server.clone()));
        }
    }

    pub(super) fn remove(&mut self, id: &PeerId) {
        self.servers.retain(|(_, server)| server.id != *id);
    }

    pub(super) fn closest(&mut self, target: Key, count: usize) -> Vec<FoundPeer> {
        self.servers.sort_unstable_by_key(|(key, _)| key.distance(target));
        self.servers.iter().take(count).map(|(_, server)| server.clone()).collect()
    }
}

/// Keeps those servers of a reply that can be reached without a relay, and only a few of each network.
pub(super) fn diverse(named: Vec<FoundPeer>) -> Vec<FoundPeer> {
    let mut kept = Vec::new();
    for mut server in named {
        server.addresses.retain(is_public);
        let neighbours = kept.iter().filter(|other| are_neighbours(&server, other)).count();
        if !server.addresses.is_empty() && neighbours < MAX_OF_GROUP {
            kept.push(server);
        }
    }
    kept
}

/// Returns whether two servers have addresses in the same IPv4 /16 or IPv6 /32.
fn are_neighbours(one: &FoundPeer, other: &FoundPeer) -> bool {
    fn groups(server: &FoundPeer) -> impl Iterator<Item = u64> {
        server.addresses.iter().filter_map(ip).map(|ip| match ip {
            IpAddr::V4(ip) => u64::from(ip.to_bits() >> 16),
            IpAddr::V6(ip) => (ip.to_bits() >> 96) as u64,
        })
    }
    groups(one).any(|group| groups(other).any(|its| its == group))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_network_gets_few_places() {
        let server =
            |text: String| FoundPeer { id: PeerId::random(), addresses: vec![text.parse().unwrap()] };
        let crowd: Vec<_> = (0..200).map(|n| server(format!("/ip6/3fff:1:{n}::1/tcp/1"))).collect();
        let mut table = Table::new(Key(0));
        crowd.iter().for_each(|server| table.add(server));
        assert_eq!((table.len(), diverse(crowd).len()), (MAX_OF_GROUP, MAX_OF_GROUP));
        (2..400).for_each(|n| table.add(&server(format!("/ip6/3fff:{n}::1/tcp/1"))));
        assert_eq!(table.servers.iter().filter(|(key, _)| key.shared_bits(Key(0)) == 0).count(), COPIES);
    }
}
