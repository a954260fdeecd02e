//! The known `/dnsaddr/` domains, and the peers that each last resolved to.

use super::{address_book::MAX_ADDRESSES, dnsaddr::PeerAddresses};
use cluster_core::{Multiaddr, PeerId};

/// How many domains to remember; further ones are looked up once and forgotten.
const MAX_DOMAINS: usize = 64;

/// The known `/dnsaddr/` domains. Each keeps the peers from its last successful lookup, so that a DNS outage does not
/// lose their addresses.
#[derive(Debug, Default)]
pub(super) struct Domains(Vec<Domain>);

#[derive(Debug)]
struct Domain {
    /// The domain's multiaddress, starting with `/dnsaddr/<domain>`.
    address: Multiaddr,
    configured: bool,
    named: PeerAddresses,
}

impl Domains {
    /// Remembers a domain if there is room; returns whether it was added.
    pub(super) fn add(&mut self, address: &Multiaddr, configured: bool) -> bool {
        if let Some(known) = self.0.iter_mut().find(|known| known.address == *address) {
            known.configured |= configured;
            return false;
        }
        let is_taken = self.0.len() < MAX_DOMAINS;
        if is_taken {
            self.0.push(Domain { address: address.clone(), configured, named: Vec::new() });
        }
        is_taken
    }

    /// Replaces the peers that the domain `address` resolves to.
    pub(super) fn set_peers(&mut self, address: &Multiaddr, named: &[(PeerId, Multiaddr)]) {
        if let Some(known) = self.0.iter_mut().find(|known| known.address == *address) {
            known.named = named.to_vec();
        }
    }

    /// Returns the addresses found for `peer` by resolving the known `/dnsaddr/` domains.
    pub(super) fn dial_addresses<'a>(&'a self, peer: &'a PeerId) -> impl Iterator<Item = &'a Multiaddr> {
        let named = self.0.iter().flat_map(|domain| &domain.named);
        named.filter(move |(named, _)| named == peer).map(|(_, place)| place).take(MAX_ADDRESSES)
    }

    /// Returns the domains whose dnsaddr records list `peer`.
    pub(super) fn naming(&self, peer: &PeerId) -> Vec<Multiaddr> {
        let names = |domain: &&Domain| domain.named.iter().any(|(named, _)| named == peer);
        self.0.iter().filter(names).map(|domain| domain.address.clone()).collect()
    }

    /// Returns whether `peer` is listed by a domain from the configuration.
    pub(super) fn is_configured(&self, peer: &PeerId) -> bool {
        let configured = self.0.iter().filter(|domain| domain.configured);
        configured.flat_map(|domain| &domain.named).any(|(named, _)| named == peer)
    }

    /// Returns the domains that need a DNS lookup: they have not resolved to any peer yet, or they list a peer for
    /// which `is_missing` returns `true`.
    pub(super) fn to_query(
        &self,
        only_configured: bool,
        is_missing: impl Fn(&PeerId) -> bool,
    ) -> Vec<Multiaddr> {
        let due = |domain: &&Domain| {
            (domain.configured || !only_configured)
                && (domain.named.is_empty() || domain.named.iter().any(|(peer, _)| is_missing(peer)))
        };
        self.0.iter().filter(due).map(|domain| domain.address.clone()).collect()
    }

    /// Returns the `/dnsaddr/` addresses to save in the peerstore file, omitting any that come from the configuration.
    pub(super) fn peerstore_lines(&self) -> Vec<String> {
        self.0.iter().filter(|domain| !domain.configured).map(|domain| domain.address.to_string()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> Multiaddr {
        text.parse().unwrap()
    }

    #[test]
    fn a_domain_is_queried_until_all_its_peers_are_connected() {
        let a = PeerId::random();
        let b = PeerId::random();
        let ours = address("/dnsaddr/ours.example");
        let other = address("/dnsaddr/other.example");
        let mut domains = Domains::default();
        assert!(domains.add(&ours, true) && domains.add(&other, false) && !domains.add(&other, false));
        assert_eq!(domains.to_query(false, |_| false), [ours.clone(), other.clone()]);
        assert_eq!(domains.to_query(true, |_| false), std::slice::from_ref(&ours));
        let place = address("/ip4/192.0.2.1/tcp/1");
        domains.set_peers(&ours, &[(a, place.clone()), (b, place.clone())]);
        domains.set_peers(&other, &[(a, place.clone())]);
        assert_eq!(domains.to_query(false, |peer| *peer == b), std::slice::from_ref(&ours));
        assert_eq!(domains.dial_addresses(&b).collect::<Vec<_>>(), [&place]);
        assert_eq!(domains.naming(&a), [ours.clone(), other]);
        // The domain's records no longer list `b`.
        domains.set_peers(&ours, &[(a, place)]);
        assert!(domains.naming(&b).is_empty() && !domains.is_configured(&b) && domains.is_configured(&a));
        assert_eq!(domains.peerstore_lines(), ["/dnsaddr/other.example"]);
    }

    #[test]
    fn domains_are_bounded() {
        let mut domains = Domains::default();
        for number in 0..2 * MAX_DOMAINS {
            domains.add(&address(&format!("/dnsaddr/{number}.example")), false);
        }
        assert_eq!(domains.peerstore_lines().len(), MAX_DOMAINS);
    }
}
