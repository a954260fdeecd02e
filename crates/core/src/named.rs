//! Determines which peer or peers a multiaddress refers to.

use libp2p_identity::PeerId;
use multiaddr::{Multiaddr, Protocol};

/// The target of a multiaddress: a single peer, or a domain that lists peers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Named {
    /// The address ends in a peer ID, as in `/ip4/192.0.2.1/tcp/9096/p2p/<peer ID>`.
    Peer(PeerId),
    /// The peers listed in the `_dnsaddr.<domain>` TXT records: `/dnsaddr/<domain>`.
    Domain,
}

impl Named {
    /// Describes the accepted address formats, for error messages.
    pub const EXPECTED: &str = "a multiaddress that ends in /p2p/<peer ID>, or /dnsaddr/<domain>";

    /// Returns the peer or domain that `address` refers to, or `None` if it has neither.
    pub fn by(address: &Multiaddr) -> Option<Self> {
        match (address.iter().next()?, address.iter().last()?) {
            (_, Protocol::P2p(peer)) => Some(Self::Peer(peer)),
            (Protocol::Dnsaddr(_), _) => Some(Self::Domain),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_names_a_peer_or_a_domain_or_nobody() {
        let peer = PeerId::random();
        let named = |text: &str| Named::by(&text.parse().unwrap());
        assert_eq!(named(&format!("/ip4/192.0.2.1/tcp/9096/p2p/{peer}")), Some(Named::Peer(peer)));
        assert_eq!(named(&format!("/dnsaddr/cluster.example/p2p/{peer}")), Some(Named::Peer(peer)));
        assert_eq!(named("/dnsaddr/cluster.example"), Some(Named::Domain));
        assert_eq!(named("/dns4/cluster.example/tcp/9096"), None);
        assert_eq!(Named::by(&Multiaddr::empty()), None);
    }
}
