//! Decides at which relays this peer makes reservations. They give it addresses to advertise while it cannot be dialled,
//! which Go peers and peers without a common relay need.

use cluster_core::{Multiaddr, PeerId};
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

const MAX_RESERVATIONS: usize = 2;

/// Delay before retrying a relay that refused.
const RETRY_AFTER: Duration = Duration::from_secs(60);

/// A reservation lasts an hour.
const RENEW_AFTER: Duration = Duration::from_mins(30);

#[derive(Debug, Default)]
pub(super) struct Reservations {
    /// Whether others have tried to dial this peer, and could not.
    pub(super) are_needed: bool,
    /// The connected peers that offer to relay.
    relays: BTreeMap<PeerId, Relay>,
}

#[derive(Debug, Default)]
struct Relay {
    /// The addresses of the reservation; empty without one.
    addresses: Vec<Multiaddr>,
    not_before: Option<Instant>,
}

impl Reservations {
    pub(super) fn add_relay(&mut self, relay: PeerId) {
        self.relays.entry(relay).or_default();
    }

    /// Returns whether there was a reservation.
    pub(super) fn remove_relay(&mut self, relay: &PeerId) -> bool {
        self.relays.remove(relay).is_some_and(|relay| !relay.addresses.is_empty())
    }

    /// Returns the relay at which to make or renew a reservation now.
    pub(super) fn next(&self, now: Instant) -> Option<PeerId> {
        let count = self.relays.values().filter(|relay| !relay.addresses.is_empty()).count();
        let is_due = |relay: &Relay| {
            relay.not_before.is_none_or(|at| at <= now)
                && (count < MAX_RESERVATIONS || !relay.addresses.is_empty())
        };
        self.relays.iter().find(|(_, relay)| self.are_needed && is_due(relay)).map(|(id, _)| *id)
    }

    /// Takes the reply of a relay, which has no addresses if it refused.
    pub(super) fn on_reply(&mut self, relay: &PeerId, addresses: Vec<Multiaddr>, now: Instant) {
        let not_before = Some(now + if addresses.is_empty() { RETRY_AFTER } else { RENEW_AFTER });
        if let Some(relay) = self.relays.get_mut(relay) {
            *relay = Relay { addresses, not_before };
        }
    }

    pub(super) fn addresses(&self) -> Vec<Multiaddr> {
        self.relays.values().filter(|_| self.are_needed).flat_map(|relay| relay.addresses.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_reservations_are_kept_while_they_are_needed() {
        let mut reservations = Reservations::default();
        let now = Instant::now();
        let mut relays = [(); 3].map(|()| PeerId::random());
        relays.sort_unstable();
        relays.into_iter().for_each(|relay| reservations.add_relay(relay));
        assert_eq!(reservations.next(now), None);
        reservations.are_needed = true;
        for (relay, addresses) in relays.iter().zip([0, 1, 1]) {
            assert_eq!(reservations.next(now), Some(*relay));
            reservations.on_reply(relay, vec![Multiaddr::empty(); addresses], now);
        }
        assert_eq!(
            [RETRY_AFTER, RENEW_AFTER].map(|later| reservations.next(now + later)),
            [None, Some(relays[1])]
        );
        assert!(reservations.remove_relay(&relays[1]));
        assert_eq!([now, now + RETRY_AFTER].map(|at| reservations.next(at)), [None, Some(relays[0])]);
        assert_eq!(reservations.addresses().len(), 1);
        reservations.are_needed = false;
        assert_eq!(reservations.addresses(), []);
    }
}
