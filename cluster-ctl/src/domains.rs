//! Resolves `/dnsaddr/<domain>` to what the domain's DNS records list. That requires the `libp2p` feature; without it,
//! no text counts as a domain.

use crate::failure::Failure;
#[cfg(feature = "libp2p")]
use cluster_client::api_types::core::Named;
use cluster_client::{Host, Multiaddr, PeerId};
#[cfg(feature = "libp2p")]
use cluster_net_common::dnsaddr::{DomainError, look_up, look_up_with};
use std::collections::BTreeMap;

/// Addresses by peer ID, without the `/p2p/<peer ID>` suffix.
type Peers = BTreeMap<PeerId, Vec<Multiaddr>>;

/// Resolves `/dnsaddr/<domain>` to the peers in the domain's DNS records. Returns `None` for any other input.
#[cfg(feature = "libp2p")]
pub(crate) async fn peers_at(text: &str) -> Result<Option<Peers>, Failure> {
    let Some(domain) = domain(text) else { return Ok(None) };
    let mut peers = Peers::new();
    for (peer, place) in look_up(&domain).await.map_err(|error| failure(&domain, error))? {
        peers.entry(peer).or_default().push(place);
    }
    Ok(Some(peers))
}

/// Resolves `/dnsaddr/<domain>` to the REST APIs in the domain's DNS records: TCP addresses and libp2p hosts. Returns
/// `None` for any other input.
#[cfg(feature = "libp2p")]
pub(crate) async fn hosts_at(text: &str) -> Result<Option<Vec<Host>>, Failure> {
    let Some(domain) = domain(text) else { return Ok(None) };
    let host = |address: &Multiaddr| match Host::parse(&address.to_string()).ok()? {
        // A name server has no say over the sockets of this machine.
        Host::Unix(_) => None,
        Host::Libp2p { address, .. } if address.is_empty() => None,
        host => Some(host),
    };
    look_up_with(&domain, host).await.map(Some).map_err(|error| match error {
        DomainError::NobodyNamed => {
            failure(&domain, format!("{error}, and none such as dnsaddr=/dns4/<name>/tcp/<port>"))
        }
        error => failure(&domain, error),
    })
}

#[cfg(feature = "libp2p")]
fn domain(text: &str) -> Option<Multiaddr> {
    text.trim().parse().ok().filter(|address| Named::by(address) == Some(Named::Domain))
}

#[cfg(feature = "libp2p")]
fn failure(domain: &Multiaddr, error: impl std::fmt::Display) -> Failure {
    Failure::client("looking up a domain", format!("{domain}: {error}"))
}

#[cfg(not(feature = "libp2p"))]
pub(crate) async fn peers_at(_: &str) -> Result<Option<Peers>, Failure> {
    Ok(None)
}

#[cfg(not(feature = "libp2p"))]
pub(crate) async fn hosts_at(_: &str) -> Result<Option<Vec<Host>>, Failure> {
    Ok(None)
}
