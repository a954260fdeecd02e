//! Resolves `/dnsaddr/<domain>` to the peers listed in the domain's DNS records.

use crate::failure::Failure;
use cluster_client::{Multiaddr, PeerId};
use std::collections::BTreeMap;

/// Addresses by peer ID, without the `/p2p/<peer ID>` suffix.
type Peers = BTreeMap<PeerId, Vec<Multiaddr>>;

/// Resolves `/dnsaddr/<domain>` to the peers in the domain's DNS records. Returns `None` for any other input.
#[cfg(feature = "libp2p")]
pub(crate) async fn peers_at(text: &str) -> Result<Option<Peers>, Failure> {
    use cluster_client::api_types::core::Named;
    let Ok(address) = text.trim().parse::<Multiaddr>() else { return Ok(None) };
    if Named::by(&address) != Some(Named::Domain) {
        return Ok(None);
    }
    let named = cluster_swarm::look_up(&address)
        .await
        .map_err(|error| Failure::client("looking up a domain", format!("{address}: {error}")))?;
    let mut peers = Peers::new();
    for (peer, place) in named {
        peers.entry(peer).or_default().push(place);
    }
    Ok(Some(peers))
}

/// Always returns `None`: resolving `/dnsaddr` addresses requires the `libp2p` feature.
#[cfg(not(feature = "libp2p"))]
pub(crate) async fn peers_at(_: &str) -> Result<Option<Peers>, Failure> {
    Ok(None)
}
