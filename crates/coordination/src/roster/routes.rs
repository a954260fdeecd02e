//! How each writer reaches the others (reference/network.md#seeing-the-network).

use super::{Roster, peer_query::PeerQuery};
use cluster_core::{
    PeerId,
    peer_state::PeerState,
    ports::{
        PeerCalls,
        health_api::{NetworkHealth, Route},
    },
};
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::timeout;

/// A peer that takes longer is left out. The other ends still report its links.
const QUERY_TIMEOUT: Duration = Duration::from_secs(5);

/// An entry of the reply to [`PeerQuery::Routes`].
#[derive(Serialize, Deserialize)]
pub(crate) struct RouteJson {
    peer: String,
    state: String,
    relay: Option<String>,
    round_trip_us: Option<u64>,
}

/// Asks a peer how it reaches the others, except volunteers. The map is empty if it does not answer, or is too old to know.
pub async fn ask_routes(from: PeerId, peer: &dyn PeerCalls) -> BTreeMap<PeerId, Route> {
    let reply = timeout(QUERY_TIMEOUT, PeerQuery::Routes.ask::<Vec<RouteJson>>(from, peer)).await;
    let decode = |json: RouteJson| {
        let route = Route {
            state: PeerState::from_name(&json.state),
            relay: json.relay.and_then(|relay| relay.parse().ok()),
            round_trip: json.round_trip_us.map(Duration::from_micros),
        };
        Some((json.peer.parse().ok()?, route))
    };
    reply.into_iter().flatten().flatten().filter_map(decode).collect()
}

impl Roster {
    pub(crate) fn route_to(&self, peer: &PeerId) -> RouteJson {
        let link = self.network.link(peer).filter(|_| !self.is_unresponsive(peer));
        RouteJson {
            peer: peer.to_string(),
            state: self.state(peer).name().to_owned(),
            relay: link.and_then(|link| Some(link.path.relay()?.to_string())),
            round_trip_us: link.and_then(|link| link.round_trip?.as_micros().try_into().ok()),
        }
    }

    /// Asks `peers` for their routes. If the two ends of a link disagree, the worse report counts.
    pub(crate) async fn network_health(&self, peers: &[PeerId]) -> NetworkHealth {
        let reports = join_all(peers.iter().map(|peer| async move {
            match self.state(peer) == PeerState::Silent || self.is_go_peer(peer) {
                true => BTreeMap::new(),
                false => ask_routes(self.local, &*self.calls(*peer)).await,
            }
        }))
        .await;
        let severity = |route: &Route| match route.state {
            PeerState::Unknown => 0,
            PeerState::Direct => 1,
            PeerState::Relayed => 2,
            PeerState::Unreachable | PeerState::Silent => 3,
        };
        let (mut health, unknown) =
            (NetworkHealth::default(), Route { state: PeerState::Unknown, relay: None, round_trip: None });
        for (index, from) in peers.iter().enumerate() {
            health.peers.insert(*from, (self.last_ping(from).peername, self.state(from)));
            for (to, report) in peers.iter().zip(&reports).skip(index + 1) {
                let both = reports[index].get(to).into_iter().chain(report.get(from)).copied();
                health.links.insert((*from, *to), both.max_by_key(severity).unwrap_or(unknown));
            }
        }
        health
    }
}
