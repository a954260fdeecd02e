//! The known peers: their addresses, their rank for dialling, and whether they are connected.

use super::routing::{self, without_peer};
use cluster_core::{Multiaddr, PeerId, ports::swarm::KnownPeer};
use libp2p::multiaddr::Protocol;
use std::collections::{HashMap, HashSet};

/// Capacity of the address book. When it is full, the least recently seen peer is evicted, unless it is connected,
/// configured or protected. Connected peers may exceed the capacity, since the connection limits bound their number.
const MAX_PEERS: usize = 1000;

/// Maximum number of addresses dialled per peer. Also caps each stored list: the first N addresses that the peer
/// advertises, and the newest N from other sources.
pub(super) const MAX_ADDRESSES: usize = 16;

/// The rank of peers that are dialled last: those that were given no rank, and those that could not be reached.
pub(super) const LAST_RANK: u32 = 9999;

/// The known peers (internals/wire-protocol.md#rest-over-libp2p-and-mdns,
/// internals/wire-protocol.md#starting-and-joining).
#[derive(Debug, Default)]
pub(super) struct AddressBook {
    peers: HashMap<PeerId, Entry>,
    protected: HashSet<PeerId>,
    /// A logical clock, incremented whenever a peer is seen. Used to find the least recently seen peer.
    clock: u64,
}

#[derive(Debug)]
struct Entry {
    /// Addresses from the configuration, the peerstore file or callers.
    given: Vec<Multiaddr>,
    /// Addresses that the peer itself advertises.
    advertised: Vec<Multiaddr>,
    /// The address of the last successful dial. The peer may not advertise it.
    reached: Option<Multiaddr>,
    /// Peers with a lower rank are dialled first.
    rank: u32,
    configured: bool,
    connected: bool,
    /// Whether the peer runs ipfs-cluster-rs; `None` until it has identified itself.
    is_rust_peer: Option<bool>,
    /// The value of `AddressBook::clock` when the peer was last seen.
    seen: u64,
}

impl Entry {
    fn has_addresses(&self) -> bool {
        !self.given.is_empty() || !self.advertised.is_empty() || self.reached.is_some()
    }
}

impl AddressBook {
    /// Adds addresses that the configuration, the peerstore file or a caller gives for a peer. Returns whether any
    /// was new.
    pub(super) fn add_addresses(
        &mut self,
        peer: PeerId,
        addresses: &[Multiaddr],
        rank: u32,
        configured: bool,
    ) -> bool {
        if addresses.is_empty() {
            return false;
        }
        let Some(entry) = self.entry(peer, false) else { return false };
        entry.rank = entry.rank.min(rank);
        entry.configured |= configured;
        let mut changed = false;
        for address in addresses.iter().filter(|address| routing::is_plain(address)).map(without_peer) {
            if !entry.given.contains(&address) {
                entry.given.push(address);
                changed = true;
            }
        }
        let excess = entry.given.len().saturating_sub(MAX_ADDRESSES);
        entry.given.drain(..excess);
        changed
    }

    /// Replaces the addresses that a peer advertises. Returns whether they are its first, except for one that was only dialled.
    pub(super) fn set_advertised(&mut self, peer: PeerId, listed: &[Multiaddr]) -> bool {
        let Some(entry) = self.entry(peer, false) else { return false };
        let was_empty = entry.advertised.is_empty() && entry.given.is_empty();
        let plain = listed.iter().filter(|address| routing::is_plain(address));
        entry.advertised = plain.take(MAX_ADDRESSES).map(without_peer).collect();
        was_empty && !entry.advertised.is_empty()
    }

    /// Notes that a peer is connected now and, if we dialled it, at which address.
    pub(super) fn connected(&mut self, peer: PeerId, dialled: Option<&Multiaddr>) {
        let Some(entry) = self.entry(peer, true) else { return };
        entry.connected = true;
        if let Some(address) = dialled {
            entry.reached = Some(without_peer(address));
        }
    }

    /// Notes that the last connection to a peer is gone.
    pub(super) fn disconnected(&mut self, peer: &PeerId) {
        self.clock += 1;
        let now = self.clock;
        let Some(entry) = self.peers.get_mut(peer) else { return };
        entry.connected = false;
        entry.is_rust_peer = None;
        entry.seen = now;
        if !entry.has_addresses() {
            self.peers.remove(peer);
        }
    }

    /// Records whether a connected peer runs ipfs-cluster-rs. Returns `true` if this is new information.
    pub(super) fn identified(&mut self, peer: &PeerId, is_rust_peer: bool) -> bool {
        match self.peers.get_mut(peer) {
            Some(entry) if entry.connected => entry.is_rust_peer.replace(is_rust_peer) != Some(is_rust_peer),
            _ => false,
        }
    }

    /// Gives an unreachable peer the lowest dial priority, unless it is configured or protected.
    pub(super) fn rank_last(&mut self, peer: &PeerId) {
        let protected = self.protected.contains(peer);
        if let Some(entry) = self.peers.get_mut(peer)
            && !entry.configured
            && !protected
        {
            entry.rank = LAST_RANK;
        }
    }

    /// Drops a peer's addresses, its rank and its protection.
    pub(super) fn forget(&mut self, peer: &PeerId) {
        self.protected.remove(peer);
        if let Some(entry) = self.peers.get_mut(peer) {
            if entry.connected {
                // Keep the entry until the peer disconnects, but drop all addresses, so that the peer is not dialled
                // again.
                entry.given = Vec::new();
                entry.advertised = Vec::new();
                entry.reached = None;
                entry.configured = false;
                entry.rank = LAST_RANK;
            } else {
                self.peers.remove(peer);
            }
        }
    }

    /// Marks peers as protected: they are dialled first, and are exempt from eviction and connection trimming.
    pub(super) fn protect(&mut self, peers: Vec<PeerId>) {
        for peer in &peers {
            if let Some(entry) = self.peers.get_mut(peer) {
                entry.rank = 0;
            }
        }
        self.protected.extend(peers);
    }

    /// Returns whether `peer` is exempt from connection trimming.
    pub(super) fn is_kept(&self, peer: &PeerId) -> bool {
        self.protected.contains(peer) || self.peers.get(peer).is_some_and(|entry| entry.configured)
    }

    pub(super) fn is_connected(&self, peer: &PeerId) -> bool {
        self.peers.get(peer).is_some_and(|entry| entry.connected)
    }

    /// Returns the address at which this peer has dialled `peer` with success.
    pub(super) fn reached_at(&self, peer: &PeerId) -> Option<&Multiaddr> {
        self.peers.get(peer)?.reached.as_ref()
    }

    /// Returns whether a connected peer runs ipfs-cluster-rs; `None` until it has identified itself.
    pub(super) fn is_rust_peer(&self, peer: &PeerId) -> Option<bool> {
        self.peers.get(peer)?.is_rust_peer
    }

    /// Returns the addresses to dial for `peer`, without `/p2p/`. The last successful address comes first, then locally
    /// supplied addresses, then the addresses that the peer advertises.
    pub(super) fn dial_addresses(&self, peer: &PeerId) -> Vec<Multiaddr> {
        let Some(entry) = self.peers.get(peer) else { return Vec::new() };
        let mut ways: Vec<Multiaddr> = Vec::new();
        for address in entry.reached.iter().chain(&entry.given).chain(&entry.advertised) {
            if ways.len() < MAX_ADDRESSES && !ways.contains(address) {
                ways.push(address.clone());
            }
        }
        ways
    }

    /// Returns the addresses to report for a peer, sorted, each ending in `/p2p/<id>`. If some are DNS names, returns
    /// only those.
    pub(super) fn addresses_of(&self, peer: &PeerId) -> Vec<Multiaddr> {
        let mut ways = self.dial_addresses(peer);
        if ways.iter().any(routing::is_dns) {
            ways.retain(routing::is_dns);
        }
        ways.sort_by_cached_key(Multiaddr::to_string);
        ways.into_iter().map(|address| address.with(Protocol::P2p(*peer))).collect()
    }

    /// Lists every peer, sorted by binary ID.
    pub(super) fn known(&self) -> Vec<KnownPeer> {
        let mut known: Vec<KnownPeer> =
            self.peers.iter().map(|(id, entry)| KnownPeer { id: *id, connected: entry.connected }).collect();
        known.sort_by_cached_key(|peer| peer.id.to_bytes());
        known
    }

    /// Lists the peers that have a known address, in dialling order.
    pub(super) fn ranked(&self) -> Vec<PeerId> {
        let mut ranked: Vec<(u32, Vec<u8>, PeerId)> = self
            .peers
            .iter()
            .filter(|(_, entry)| entry.has_addresses())
            .map(|(peer, entry)| (entry.rank, peer.to_bytes(), *peer))
            .collect();
        ranked.sort();
        ranked.into_iter().map(|(_, _, peer)| peer).collect()
    }

    /// Lists the configured peers.
    pub(super) fn configured(&self) -> Vec<PeerId> {
        self.peers.iter().filter(|(_, entry)| entry.configured).map(|(peer, _)| *peer).collect()
    }

    /// Finds or makes an entry and marks it as just seen. If the book is full and no peer can be replaced, adds the
    /// entry only if `even_if_full`, and otherwise returns `None`.
    fn entry(&mut self, peer: PeerId, even_if_full: bool) -> Option<&mut Entry> {
        self.clock += 1;
        if !self.peers.contains_key(&peer) {
            if self.peers.len() >= MAX_PEERS {
                let protected = &self.protected;
                let evictable = self
                    .peers
                    .iter()
                    .filter(|(id, entry)| !entry.connected && !entry.configured && !protected.contains(id));
                match evictable.min_by_key(|(_, entry)| entry.seen).map(|(id, _)| *id) {
                    Some(oldest) => _ = self.peers.remove(&oldest),
                    None if even_if_full => {}
                    None => return None,
                }
            }
            let rank = if self.protected.contains(&peer) { 0 } else { LAST_RANK };
            self.peers.insert(
                peer,
                Entry {
                    given: Vec::new(),
                    advertised: Vec::new(),
                    reached: None,
                    rank,
                    configured: false,
                    connected: false,
                    is_rust_peer: None,
                    seen: self.clock,
                },
            );
        }
        let entry = self.peers.get_mut(&peer)?;
        entry.seen = self.clock;
        Some(entry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> Multiaddr {
        text.parse().unwrap()
    }

    #[test]
    fn a_peer_with_dns_addresses_is_reported_by_those_alone() {
        let mut book = AddressBook::default();
        let peer = PeerId::random();
        book.add_addresses(peer, &[address("/ip4/1.2.3.4/tcp/1")], 5, false);
        assert_eq!(book.addresses_of(&peer), [address("/ip4/1.2.3.4/tcp/1").with(Protocol::P2p(peer))]);
        book.set_advertised(peer, &[address("/dns4/a.example/tcp/1"), address("/ip4/1.2.3.5/tcp/1")]);
        assert_eq!(book.addresses_of(&peer), [address("/dns4/a.example/tcp/1").with(Protocol::P2p(peer))]);
        assert_eq!(book.dial_addresses(&peer).len(), 3);
    }

    #[test]
    fn the_address_that_worked_is_kept_beside_the_advertised_ones() {
        let mut book = AddressBook::default();
        let peer = PeerId::random();
        book.connected(peer, Some(&address("/ip4/1.2.3.4/tcp/1").with(Protocol::P2p(peer))));
        book.set_advertised(peer, &[address("/ip4/10.0.0.1/tcp/1")]);
        book.disconnected(&peer);
        assert_eq!(
            book.dial_addresses(&peer),
            [address("/ip4/1.2.3.4/tcp/1"), address("/ip4/10.0.0.1/tcp/1")]
        );
        assert_eq!(book.is_rust_peer(&peer), None);
        let stranger = PeerId::random();
        book.connected(stranger, None);
        book.disconnected(&stranger);
        assert_eq!(book.known().len(), 1, "a peer without addresses is dropped when it disconnects");
    }

    #[test]
    fn a_full_book_keeps_configured_protected_and_connected_peers() {
        let mut book = AddressBook::default();
        let configured = PeerId::random();
        let protected = PeerId::random();
        let connected = PeerId::random();
        book.add_addresses(configured, &[address("/ip4/1.1.1.1/tcp/1")], 0, true);
        book.protect(vec![protected]);
        book.add_addresses(protected, &[address("/ip4/1.1.1.1/tcp/2")], LAST_RANK, false);
        book.connected(connected, None);
        for _ in 0..2 * MAX_PEERS {
            book.add_addresses(PeerId::random(), &[address("/ip4/1.1.1.1/tcp/3")], 7, false);
        }
        assert_eq!(book.known().len(), MAX_PEERS);
        assert!(book.is_connected(&connected));
        assert_eq!(
            book.ranked()[..2].iter().collect::<HashSet<_>>(),
            HashSet::from([&configured, &protected])
        );
    }

    #[test]
    fn addresses_with_spaces_or_line_breaks_are_not_taken() {
        let mut book = AddressBook::default();
        let peer = PeerId::random();
        let forged = format!("a\n/ip4/6.6.6.6/tcp/1/p2p/{}", PeerId::random());
        for name in [forged.as_str(), "a/tcp/1", "a b", "a\u{7f}"] {
            let bad = [Multiaddr::empty().with(Protocol::Dns4(name.into())).with(Protocol::Tcp(1))];
            book.set_advertised(peer, &bad);
            assert!(!book.add_addresses(peer, &bad, 0, false), "{name}");
            assert!(book.dial_addresses(&peer).is_empty(), "{name}");
        }
    }

    #[test]
    fn addresses_of_one_peer_are_bounded() {
        let mut book = AddressBook::default();
        let peer = PeerId::random();
        for port in 1..200 {
            book.add_addresses(peer, &[address(&format!("/ip4/1.1.1.1/tcp/{port}"))], 0, false);
        }
        let listed: Vec<Multiaddr> =
            (1..200).map(|port| address(&format!("/ip4/2.2.2.2/tcp/{port}"))).collect();
        book.set_advertised(peer, &listed);
        assert_eq!(book.dial_addresses(&peer).len(), MAX_ADDRESSES);
        assert!(book.dial_addresses(&peer).contains(&address("/ip4/1.1.1.1/tcp/199")));
    }

    #[test]
    fn ranks_fall_with_failures_except_of_configured_peers() {
        let mut book = AddressBook::default();
        let a = PeerId::random();
        let b = PeerId::random();
        let c = PeerId::random();
        book.add_addresses(a, &[address("/ip4/1.1.1.1/tcp/1")], 0, true);
        book.add_addresses(b, &[address("/ip4/1.1.1.1/tcp/2")], 1, false);
        book.add_addresses(c, &[address("/ip4/1.1.1.1/tcp/3")], 2, false);
        book.rank_last(&a);
        book.rank_last(&b);
        assert_eq!(book.ranked(), [a, c, b]);
        book.forget(&a);
        assert_eq!(book.ranked(), [c, b]);
    }

    #[test]
    fn the_addresses_of_a_peer_that_was_found_and_dialled_are_new() {
        let mut book = AddressBook::default();
        let peer = PeerId::random();
        let found = address("/ip4/1.2.3.4/tcp/1");
        book.connected(peer, Some(&found));
        assert_eq!([(); 2].map(|()| book.set_advertised(peer, std::slice::from_ref(&found))), [true, false]);
    }
}
