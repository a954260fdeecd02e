//! How the running peer reaches the others. A peer behind a router may be connected although nobody can dial it.

use crate::visiting::{host_and_port, visit};
use cluster_config::Config;
use cluster_coordination::ask_routes;
use cluster_core::{Multiaddr, PeerId, ports::health_api::Route};
use multiaddr::Protocol;
use std::collections::BTreeMap;

/// Asks the running peer for its routes, and adds a circuit along each to the addresses in `known`.
pub(super) async fn follow_routes(
    config: &Config,
    own: PeerId,
    known: &mut BTreeMap<PeerId, Vec<Multiaddr>>,
) -> BTreeMap<PeerId, (String, Route)> {
    let Ok((calls, local)) =
        visit(config.cluster.secret.as_ref(), own, &config.cluster.listen_multiaddress).await
    else {
        return BTreeMap::new();
    };
    let routes = ask_routes(own, &*calls).await;
    let mut direct = known.clone();
    direct.insert(own, vec![local]);
    // The peerstore file may lack a writer. A visitor, such as this process, sends no ping, and so has no name.
    for (peer, _) in routes.iter().filter(|(peer, (name, _))| **peer != own && !name.is_empty()) {
        known.entry(*peer).or_default();
    }
    for (peer, addresses) in known {
        let Some((_, route)) = routes.get(peer).filter(|(_, route)| route.state.is_reachable()) else {
            continue;
        };
        let relay = route.relay.unwrap_or(own);
        addresses.extend(direct.get(&relay).into_iter().flatten().map(|address| circuit(relay, address)));
    }
    routes
}

/// Returns the address of circuits through `relay`, which is at `address`.
pub(super) fn circuit(relay: PeerId, address: &Multiaddr) -> Multiaddr {
    address.clone().with(Protocol::P2p(relay)).with(Protocol::P2pCircuit)
}

/// Says how to get a direct connection to the peer with these `addresses`.
pub(super) fn port_to_open(config: &Config, addresses: &[Multiaddr]) -> String {
    // A public address may have a port that a router has picked for one dial.
    let port = |addresses: &[Multiaddr]| {
        let direct =
            addresses.iter().filter(|address| !address.iter().any(|part| part == Protocol::P2pCircuit));
        direct
            .min_by_key(|address| cluster_net::is_public(address))
            .and_then(host_and_port)
            .map_or_else(|| "the cluster's port".to_owned(), |(_, port)| format!("TCP port {port}"))
    };
    format!(
        "open {} in its firewall and router, or {} in those of this machine (both need IPv4, or both IPv6)",
        port(addresses),
        port(&config.cluster.listen_multiaddress)
    )
}
