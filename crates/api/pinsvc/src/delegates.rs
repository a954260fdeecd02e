//! Delegates: addresses of IPFS daemons to which a client can connect to deliver the content of a pin.

use cluster_api_types::{AddrText, json};
use cluster_core::{PeerId, Pin, ports::PeerApi};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// How many delegates the specification allows for a pin.
const MAX_DELEGATES: usize = 20;

/// Addresses of the IPFS daemon of each peer, from the metric `ping`.
pub(crate) struct Delegates(BTreeMap<PeerId, Vec<AddrText>>);

/// The fields needed from the JSON value of a peer's `ping` metric (reference/behaviour.md#metrics-of-peers).
#[derive(Default, Deserialize)]
#[serde(default)]
struct Ping {
    ipfs_addresses: Vec<AddrText>,
}

impl Delegates {
    pub(crate) fn read(peers: &dyn PeerApi) -> Self {
        let addresses =
            |value: &str| json::from_slice::<Ping>(value.as_bytes()).unwrap_or_default().ipfs_addresses;
        let pings = peers.pings();
        Self(pings.into_iter().map(|ping| (ping.peer, addresses(&ping.value))).collect())
    }

    /// Returns addresses of the IPFS daemons allocated to `pin`. They are picked round-robin, so that as many daemons
    /// as possible fit within `MAX_DELEGATES`.
    pub(crate) fn of(&self, pin: &Pin) -> Vec<AddrText> {
        let holds = |peer: &PeerId| pin.allocations.is_empty() || pin.allocations.contains(peer);
        let daemons: Vec<&Vec<AddrText>> =
            self.0.iter().filter(|(peer, _)| holds(peer)).map(|(_, addresses)| addresses).collect();
        let most = daemons.iter().map(|addresses| addresses.len()).max().unwrap_or_default();
        let turns =
            (0..most).flat_map(|turn| daemons.iter().filter_map(move |addresses| addresses.get(turn)));
        // Remove duplicates, because two peers may share a daemon.
        let mut seen = BTreeSet::new();
        turns.filter(|address| seen.insert(*address)).take(MAX_DELEGATES).cloned().collect()
    }
}
