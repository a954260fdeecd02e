//! Decides which addresses strangers are told, and whether the host needs relays.

use cluster_core::Multiaddr;
use cluster_net_common::addresses::{is_public, is_relayed};
use libp2p::autonat::NatStatus;

/// The most addresses that are announced. Each is repeated in every record.
const MAX_ANNOUNCED: usize = 10;

/// What the host knows about the ways to it.
#[derive(Debug)]
pub(super) struct Reach {
    pub(super) configured: Vec<Multiaddr>,
    /// Also the addresses through relays.
    pub(super) listening: Vec<Multiaddr>,
    pub(super) mapped: Vec<Multiaddr>,
    pub(super) status: NatStatus,
}

impl Reach {
    fn direct(&self) -> impl Iterator<Item = &Multiaddr> {
        let confirmed = if let NatStatus::Public(address) = &self.status { Some(address) } else { None };
        confirmed.into_iter().chain(&self.mapped).chain(&self.listening).filter(|address| is_public(address))
    }

    pub(super) fn needs_relays(&self) -> bool {
        self.configured.is_empty() && (self.status == NatStatus::Private || self.direct().next().is_none())
    }

    /// A public address stays among them even if AutoNAT fails to reach it: that tries only one family of addresses.
    pub(super) fn announced(&self) -> Vec<Multiaddr> {
        if !self.configured.is_empty() {
            return self.configured.clone();
        }
        let relayed = self.listening.iter().filter(|address| is_relayed(address)).take(MAX_ANNOUNCED / 2);
        let mut announced = Vec::new();
        for address in relayed.chain(self.direct()) {
            if !announced.contains(address) && announced.len() < MAX_ANNOUNCED {
                announced.push(address.clone());
            }
        }
        announced
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn relays_are_needed_until_there_is_a_way_without() {
        let [private, outside] = ["/ip4/10.0.0.2/tcp/4001", "/ip6/3fff::1/tcp/4001"]
            .map(|text| text.parse::<Multiaddr>().unwrap());
        let (configured, mapped) = Default::default();
        let mut reach =
            Reach { configured, listening: vec![private.clone()], mapped, status: NatStatus::Unknown };
        assert_eq!((reach.needs_relays(), reach.announced()), (true, vec![]));
        (reach.mapped, reach.status) = (vec![outside.clone()], NatStatus::Public(outside.clone()));
        assert_eq!((reach.needs_relays(), reach.announced()), (false, vec![outside]));
        reach.status = NatStatus::Private;
        assert!(reach.needs_relays());
        reach.configured = vec![private.clone()];
        assert_eq!((reach.needs_relays(), reach.announced()), (false, vec![private]));
    }
}
