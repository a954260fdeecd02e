//! The response to `GET /health/network`, an endpoint that Go IPFS Cluster does not have.

use crate::PeerText;
use cluster_core::ports::health_api;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// How the peers that may change the pinset reach each other.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct NetworkHealth {
    /// The peers, running or not, sorted by name.
    pub peers: Vec<NetworkPeer>,
    /// Each pair of them once, in the same order.
    pub links: Vec<NetworkLink>,
}

/// A peer, as the peer that answers sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct NetworkPeer {
    /// Its ID.
    pub peer: PeerText,
    /// The name in its last ping; empty without one.
    pub peername: String,
    /// `unreachable` means that its pings arrive, but calls fail. From a `silent` peer, no ping arrives either.
    #[schemars(extend("enum" = ["direct", "relayed", "unreachable", "unknown", "silent"]))]
    pub state: String,
}

/// The path between two peers.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct NetworkLink {
    /// One peer.
    pub from: PeerText,
    /// The other peer.
    pub to: PeerText,
    /// `unknown` if neither peer has reported it.
    #[schemars(extend("enum" = ["direct", "relayed", "cut", "unknown"]))]
    pub path: String,
    /// The relay. With the path `cut`, it is one that limits its circuits.
    pub relay: Option<PeerText>,
    /// The round-trip time in milliseconds.
    pub round_trip_ms: Option<f64>,
}

impl From<&health_api::NetworkHealth> for NetworkHealth {
    fn from(health: &health_api::NetworkHealth) -> Self {
        let mut peers = Vec::from_iter(&health.peers);
        peers.sort_by_key(|(_, (name, _))| name);
        let ids = || peers.iter().map(|(peer, _)| **peer);
        let pairs =
            ids().enumerate().flat_map(|(index, from)| ids().skip(index + 1).map(move |to| (from, to)));
        let links = pairs.filter_map(|(from, to)| {
            let route = health.links.get(&(from, to)).or(health.links.get(&(to, from)))?;
            let is_cut = route.state.is_cut();
            Some(NetworkLink {
                from: (&from).into(),
                to: (&to).into(),
                path: if is_cut { "cut" } else { route.state.name() }.to_owned(),
                relay: route.relay.as_ref().map(PeerText::from),
                round_trip_ms: route.round_trip.map(|time| time.as_micros() as f64 / 1000.0),
            })
        });
        let described = peers.iter().map(|(peer, (name, state))| NetworkPeer {
            peer: (*peer).into(),
            peername: name.clone(),
            state: state.name().to_owned(),
        });
        Self { peers: described.collect(), links: links.collect() }
    }
}
