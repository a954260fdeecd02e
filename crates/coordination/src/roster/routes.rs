//! How each writer reaches the others (reference/network.md#seeing-the-network).

use super::{Roster, peer_query::PeerQuery};
use crate::PeerSettings;
use cluster_core::{
    PeerId,
    peer_state::Reachability,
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
    peername: String,
    state: String,
    relay: Option<String>,
    round_trip_us: Option<u64>,
}

/// Asks a peer for the names of the others, except volunteers, and its routes to them. The map is empty
/// if it does not answer, or is too old to know.
pub async fn ask_routes(from: PeerId, peer: &dyn PeerCalls) -> BTreeMap<PeerId, (String, Route)> {
    let reply = timeout(QUERY_TIMEOUT, PeerQuery::Routes.ask::<Vec<RouteJson>>(from, peer)).await;
    let decode = |json: RouteJson| {
        let route = Route {
            state: Reachability::from_name(&json.state),
            relay: json.relay.and_then(|relay| relay.parse().ok()),
            round_trip: json.round_trip_us.map(Duration::from_micros),
        };
        Some((json.peer.parse().ok()?, (json.peername, route)))
    };
    reply.into_iter().flatten().flatten().filter_map(decode).collect()
}

impl Roster {
    pub(crate) fn route_to(&self, peer: &PeerId) -> RouteJson {
        let state = self.state(peer);
        let link = state.link();
        RouteJson {
            peer: peer.to_string(),
            peername: self.last_ping(peer).peername,
            state: state.reachability().name().to_owned(),
            relay: link.and_then(|link| Some(link.path.relay()?.to_string())),
            round_trip_us: link.and_then(|link| link.round_trip?.as_micros().try_into().ok()),
        }
    }

    /// Has each other peer that is present try to call `peer`. Returns whether it could; `None` if it cannot be asked.
    pub(crate) async fn probe_indirectly(&self, peer: PeerId) -> Vec<(PeerId, Option<bool>)> {
        let others = self.present().into_iter().filter(|other| ![peer, self.local].contains(other));
        join_all(others.map(|other| async move {
            if !self.is_writer(&other) || self.is_go_peer(&other) {
                return (other, None);
            }
            (other, PeerQuery::Probe(peer.to_string()).ask(self.local, &*self.calls(other)).await.ok())
        }))
        .await
    }

    /// Like [`ask_routes`], but leaves out a peer that is known not to answer.
    pub(crate) async fn routes_of(&self, peer: &PeerId) -> BTreeMap<PeerId, (String, Route)> {
        match !self.state(peer).is_present() || self.is_go_peer(peer) {
            true => BTreeMap::new(),
            false => ask_routes(self.local, &*self.calls(*peer)).await,
        }
    }

    /// Remembers through which relays the `writers` are reached, for when they are off.
    pub(crate) fn note_relays(&self, writers: impl Iterator<Item = PeerId>) {
        let before = self.last_relays.lock().clone();
        let relay_of = |writer: PeerId| match self.state(&writer).link() {
            Some(link) => Some((writer, link.path.relay()?)),
            None => Some((writer, *before.get(&writer)?)),
        };
        *self.last_relays.lock() = writers.filter_map(relay_of).collect();
    }

    /// Lists the writers that were last reached through a relay, each with that relay.
    pub(crate) fn last_relays(&self) -> Vec<(String, String)> {
        self.last_relays
            .lock()
            .iter()
            .map(|(writer, relay)| (writer.to_string(), relay.to_string()))
            .collect()
    }

    /// Lists the pairs of one of the `staying` peers and a writer that it has last reached through `relay`.
    async fn last_linked_by(&self, relay: PeerId, staying: &[PeerId]) -> Vec<(PeerId, PeerId)> {
        let asked = Vec::from_iter(staying.iter().copied().filter(|peer| !self.is_foreign(peer)));
        let answers = join_all(asked.iter().map(|peer| self.settings_of(*peer))).await;
        let departing = self.departing();
        let mut pairs = Vec::new();
        for (peer, settings) in asked.into_iter().zip(answers) {
            let relayed = settings.into_iter().flat_map(|settings| settings.last_relays);
            let writers = relayed
                .filter(|(_, used)| *used == relay.to_string())
                .filter_map(|(writer, _)| writer.parse().ok());
            pairs.extend(
                writers
                    .filter(|writer| self.is_writer(writer) && !departing.contains(writer))
                    .map(|writer| (peer, writer)),
            );
        }
        pairs
    }

    /// Finds two peers that stay, and would not reach each other without `relay`, as far as is known.
    pub(crate) async fn linked_only_by(&self, relay: PeerId) -> Option<(PeerId, PeerId)> {
        let mut staying = self.staying();
        staying.retain(|peer| *peer != relay);
        let links = self.network_health(&staying).await.links;
        let path =
            |one: PeerId, other: PeerId| Some(links.get(&(one, other)).or(links.get(&(other, one)))?.state);
        let is_direct = |one, other| path(one, other) == Some(Reachability::Direct);
        let is_through_relay =
            |route: &Route| route.state == Reachability::Relayed && route.relay == Some(relay);
        'pairs: for (&(one, other), _) in links.iter().filter(|(_, route)| is_through_relay(route)) {
            for &third in staying.iter().filter(|third| is_direct(one, **third) && is_direct(other, **third))
            {
                if self.would_relay(third).await {
                    continue 'pairs;
                }
            }
            return Some((one, other));
        }
        // Whether a peer that is off would find another path cannot be tried.
        let has_no_path = |&(one, other): &_| !path(one, other).is_some_and(Reachability::is_reachable);
        self.last_linked_by(relay, &staying).await.into_iter().find(has_no_path)
    }

    async fn would_relay(&self, peer: PeerId) -> bool {
        self.settings_of(peer).await.is_some_and(|theirs| !theirs.follower && !theirs.refuses_to_relay)
    }

    /// Returns `None` if `peer` does not answer.
    pub(crate) async fn settings_of(&self, peer: PeerId) -> Option<PeerSettings> {
        let calls = self.calls(peer);
        let asked = timeout(QUERY_TIMEOUT, PeerQuery::Settings.ask::<PeerSettings>(self.local, &*calls));
        asked.await.ok()?.ok()
    }

    /// Asks `peers` for their routes. If the two ends of a link disagree, the worse report counts.
    pub(crate) async fn network_health(&self, peers: &[PeerId]) -> NetworkHealth {
        let reports = join_all(peers.iter().map(|peer| self.routes_of(peer))).await;
        let severity = |route: &Route| match route.state {
            Reachability::Unknown => 0,
            Reachability::Direct => 1,
            Reachability::Relayed => 2,
            Reachability::Unreachable | Reachability::Silent => 3,
        };
        let mut health = NetworkHealth::default();
        let unknown = Route { state: Reachability::Unknown, relay: None, round_trip: None };
        for (index, from) in peers.iter().enumerate() {
            health.peers.insert(*from, (self.last_ping(from).peername, self.state(from).reachability()));
            for (to, report) in peers.iter().zip(&reports).skip(index + 1) {
                let both =
                    reports[index].get(to).into_iter().chain(report.get(from)).map(|(_, route)| *route);
                health.links.insert((*from, *to), both.max_by_key(severity).unwrap_or(unknown));
            }
        }
        health
    }
}
