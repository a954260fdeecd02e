//! The names of the peers that this process has heard of, which the log gives beside their IDs.

use cluster_core::PeerId;
use parking_lot::RwLock;
use std::collections::BTreeMap;

/// Anybody with the cluster secret can invent peers and names.
const MAX_PEERS: usize = 10_000;
const MAX_LETTERS: usize = 64;

static NAMES: RwLock<BTreeMap<String, String>> = RwLock::new(BTreeMap::new());

/// Notes the name that a peer has given itself.
pub fn note_peer_name(peer: &PeerId, name: &str) {
    let mut names = NAMES.write();
    if names.len() >= MAX_PEERS {
        // The next pings bring the living ones back.
        names.clear();
    }
    names.insert(peer.to_string(), name.chars().take(MAX_LETTERS).collect());
}

/// Returns the name of the peer whose ID is the text `id`.
pub fn peer_name(id: &str) -> Option<String> {
    NAMES.read().get(id).filter(|name| !name.is_empty()).cloned()
}
