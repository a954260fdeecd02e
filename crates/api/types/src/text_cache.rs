//! Caches the string forms of peer IDs and addresses.

use crate::text::{AddrText, PeerText};
use cluster_core::{Multiaddr, PeerId};
use std::collections::HashMap;

/// Maximum number of entries in each cache (peer IDs and addresses). A cache is cleared when it fills up, which is
/// rare.
const CAPACITY: usize = 4096;

/// Caches the string forms of peer IDs and addresses, which recur throughout a listing. Formatting one takes about as
/// long as serializing the rest of an entry. Use one cache per listing.
#[derive(Debug, Default)]
pub struct TextCache {
    peers: HashMap<PeerId, PeerText>,
    addresses: HashMap<Multiaddr, AddrText>,
}

impl TextCache {
    /// Formats `peer`, reusing the cached string if there is one.
    pub fn peer(&mut self, peer: &PeerId) -> PeerText {
        if let Some(text) = self.peers.get(peer) {
            return text.clone();
        }
        if self.peers.len() >= CAPACITY {
            self.peers.clear();
        }
        let text = PeerText::from(peer);
        self.peers.insert(*peer, text.clone());
        text
    }

    /// Formats `address`, reusing the cached string if there is one.
    pub fn address(&mut self, address: &Multiaddr) -> AddrText {
        if let Some(text) = self.addresses.get(address) {
            return text.clone();
        }
        if self.addresses.len() >= CAPACITY {
            self.addresses.clear();
        }
        let text = AddrText::from(address);
        self.addresses.insert(address.clone(), text.clone());
        text
    }

    /// Formats each of `peers` using the cache, preserving their order.
    pub fn peers(&mut self, peers: &[PeerId]) -> Vec<PeerText> {
        peers.iter().map(|p| self.peer(p)).collect()
    }

    /// Formats each of `addresses` using the cache, preserving their order.
    pub fn addresses(&mut self, addresses: &[Multiaddr]) -> Vec<AddrText> {
        addresses.iter().map(|a| self.address(a)).collect()
    }
}
