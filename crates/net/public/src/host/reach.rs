//! Decides which addresses are checked, which ones strangers are told, and whether the host needs relays.

use super::addresses::is_dialable;
use cluster_core::{Multiaddr, PeerId};
use cluster_net_common::addresses::{ip, is_public, is_relayed};
use libp2p::multiaddr::Protocol;
use std::{
    collections::{BTreeMap, VecDeque},
    net::IpAddr,
    time::Duration,
};
use tokio::time::Instant;

/// The most announced addresses without a relay, and through each relay. Each is repeated in every record.
const MAX_DIRECT: usize = 6;
const MAX_PER_RELAY: usize = 2;

const MAX_WITNESSES: usize = 32;

/// A check ends when this many witnesses have failed to reach the address, or this many were asked.
const ENOUGH_FAILURES: usize = 2;
const MAX_ASKED: usize = 5;

/// When an address is checked again: after it was reached, after it was not, and after nobody has tried.
const AFTER_SUCCESS: Duration = Duration::from_mins(20);
const AFTER_FAILURE: Duration = Duration::from_mins(5);
const AFTER_REFUSAL: Duration = Duration::from_secs(30);

/// A public peer that this host has dialled.
#[derive(Debug, Clone)]
pub(super) struct Witness {
    pub(super) id: PeerId,
    /// Where the connection came from, as it says.
    pub(super) sees: Multiaddr,
    /// The versions of AutoNAT that it serves.
    pub(super) has_v1: bool,
    pub(super) has_v2: bool,
}

#[derive(Debug, Default)]
struct Check {
    is_reached: Option<bool>,
    /// `None` means now.
    due: Option<Instant>,
    asked: Vec<PeerId>,
    failures: usize,
}

impl Check {
    fn end(&mut self, is_reached: Option<bool>) {
        let pause = is_reached.map_or(AFTER_REFUSAL, |yes| if yes { AFTER_SUCCESS } else { AFTER_FAILURE });
        let is_reached = is_reached.or(self.is_reached);
        *self = Self { is_reached, due: Some(Instant::now() + pause), ..Self::default() };
    }
}

/// What the host knows about the ways to it.
#[derive(Debug, Default)]
pub(super) struct Reach {
    configured: Vec<Multiaddr>,
    /// Also the addresses through relays.
    pub(super) listening: Vec<Multiaddr>,
    pub(super) mapped: Vec<Multiaddr>,
    /// Those with a certificate.
    secure: Vec<Multiaddr>,
    /// The newest first.
    witnesses: VecDeque<Witness>,
    checks: BTreeMap<Multiaddr, Check>,
}

impl Reach {
    pub(super) fn new(configured: Vec<Multiaddr>) -> Self {
        Self { configured, ..Self::default() }
    }

    pub(super) fn set_secure(&mut self, secure: Vec<Multiaddr>) {
        self.checks.retain(|address, _| !self.secure.contains(address) || secure.contains(address));
        self.secure = secure;
    }

    pub(super) fn on_witness(&mut self, witness: Witness) {
        self.witnesses.retain(|known| known.id != witness.id);
        self.witnesses.truncate(MAX_WITNESSES - 1);
        self.witnesses.push_front(witness);
    }

    /// Returns an address that is due, and a connected witness to ask.
    pub(super) fn next_check(
        &mut self,
        is_connected: impl Fn(&PeerId) -> bool,
    ) -> Option<(Multiaddr, Witness)> {
        let candidates = self.candidates();
        self.checks.retain(|address, _| candidates.contains(address));
        let able = self.witnesses.iter().filter(|one| (one.has_v1 || one.has_v2) && is_connected(&one.id));
        for address in candidates {
            let check = self.checks.entry(address.clone()).or_default();
            if check.due.is_some_and(|due| due > Instant::now()) {
                continue;
            }
            let unasked = able.clone().filter(|one| !check.asked.contains(&one.id));
            match unasked.min_by_key(|one| (!one.has_v2, rand::random::<u32>())) {
                Some(witness) if check.asked.len() < MAX_ASKED => {
                    check.asked.push(witness.id);
                    return Some((address, witness.clone()));
                }
                _ if check.asked.is_empty() => {}
                _ => check.end((check.failures > 0).then_some(false)),
            }
        }
        None
    }

    pub(super) fn on_checked(&mut self, address: &Multiaddr, is_reached: bool) {
        let Some(check) = self.checks.get_mut(address) else { return };
        check.failures += usize::from(!is_reached);
        if is_reached || check.failures >= ENOUGH_FAILURES {
            check.end(Some(is_reached));
        }
    }

    /// Lists the addresses that others have tried, and whether they got through.
    pub(super) fn checked(&self) -> impl Iterator<Item = (&Multiaddr, bool)> {
        self.checks.iter().filter_map(|(address, check)| Some((address, check.is_reached?)))
    }

    /// Returns the IP address of one family that most witnesses see.
    fn outside_ip(&self, is_v4: bool) -> Option<IpAddr> {
        let seen =
            || self.witnesses.iter().filter(|one| is_public(&one.sees)).filter_map(|one| ip(&one.sees));
        seen()
            .filter(|ip| ip.is_ipv4() == is_v4)
            .rev()
            .max_by_key(|ip| seen().filter(|other| other == ip).count())
    }

    fn candidates(&self) -> Vec<Multiaddr> {
        let forwarded = self.listening.iter().filter(|address| !is_relayed(address)).filter_map(|address| {
            let outside = self.outside_ip(ip(address)?.is_ipv4())?;
            address.replace(0, |_| Some(outside.into()))
        });
        // A router may give the port another number, and keep that.
        let seen = || self.witnesses.iter().map(|one| &one.sees);
        let kept = seen().filter(|address| seen().filter(|other| other == address).count() > 1);
        let guessed = self.direct().cloned().chain(forwarded).chain(kept.cloned());
        let all = match self.configured.is_empty() {
            true => Vec::from_iter(self.secure.iter().cloned().chain(guessed)),
            false => self.configured.clone(),
        };
        let can_be_checked = |address: &Multiaddr| is_public(address) && is_dialable(address);
        distinct(all.into_iter().filter(can_be_checked), 2 * MAX_DIRECT)
    }

    /// A public address stays among them even if witnesses fail to reach it. They may lie, and others may get through.
    fn direct(&self) -> impl Iterator<Item = &Multiaddr> {
        let reached =
            self.checked().filter(|(address, is_reached)| *is_reached && !self.secure.contains(address));
        let all = reached.map(|(address, _)| address).chain(&self.mapped).chain(&self.listening);
        all.filter(|address| is_public(address))
    }

    /// Many strangers have no IPv6, so a host that has IPv4 must be reached by that.
    pub(super) fn needs_relays(&self) -> bool {
        let has_v4 = self.outside_ip(true).is_some();
        let helps = |address: &Multiaddr| {
            self.checks.get(address).is_none_or(|check| check.is_reached != Some(false))
                && (!has_v4 || ip(address).is_some_and(|ip| ip.is_ipv4()))
        };
        self.configured.is_empty() && !self.direct().any(helps)
    }

    pub(super) fn announced(&self) -> Vec<Multiaddr> {
        if !self.configured.is_empty() {
            return self.configured.clone();
        }
        [self.through_relays(), distinct(self.direct().cloned(), MAX_DIRECT), self.secure.clone()].concat()
    }

    /// A relay names all its addresses. These are a few of each, with different transports, and IPv4 before IPv6.
    fn through_relays(&self) -> Vec<Multiaddr> {
        let mut all = Vec::from_iter(
            self.listening.iter().filter(|address| is_relayed(address) && is_dialable(address)),
        );
        all.sort_by_key(|address| (address.iter().count(), ip(address).is_none_or(|ip| ip.is_ipv6())));
        let relay = |address: &Multiaddr| {
            address.iter().find(|part| matches!(part, Protocol::P2p(_))).map(Protocol::acquire)
        };
        let mut chosen: Vec<Multiaddr> = Vec::new();
        for address in all {
            let same = Vec::from_iter(chosen.iter().filter(|other| relay(other) == relay(address)));
            let has_transport =
                |other: &&Multiaddr| other.protocol_stack().skip(1).eq(address.protocol_stack().skip(1));
            if same.len() < MAX_PER_RELAY && !same.iter().any(has_transport) {
                chosen.push(address.clone());
            }
        }
        chosen
    }
}

fn distinct(all: impl Iterator<Item = Multiaddr>, most: usize) -> Vec<Multiaddr> {
    let mut kept = Vec::new();
    for address in all {
        if kept.len() < most && !kept.contains(&address) {
            kept.push(address);
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> Multiaddr {
        text.parse().unwrap()
    }

    fn check_all(reach: &mut Reach, is_open: impl Fn(&Multiaddr) -> bool) {
        while let Some((address, _)) = reach.next_check(|_| true) {
            reach.on_checked(&address, is_open(&address));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn each_forwarded_port_is_announced_for_as_long_as_it_is_reached() {
        let ports = ["tcp/4001", "udp/4001/quic-v1", "tcp/4002/ws"];
        let at = |ip: &str| ports.map(|port| address(&format!("/ip6/{ip}/{port}"))).to_vec();
        let mut reach = Reach { listening: at("fd00::2"), ..Reach::default() };
        let outside = at("3fff::1");
        for sees in ["/ip6/3fff::1/tcp/50001", "/ip6/3fff::1/tcp/50002", "/ip6/3fff:bad::1/tcp/1"] {
            reach.on_witness(Witness {
                id: PeerId::random(),
                sees: address(sees),
                has_v1: false,
                has_v2: true,
            });
        }
        assert_eq!((reach.needs_relays(), reach.announced()), (true, vec![]));
        check_all(&mut reach, |address| *address != outside[2]);
        assert_eq!((reach.needs_relays(), reach.announced()), (false, outside[..2].to_vec()));

        tokio::time::advance(AFTER_SUCCESS).await;
        check_all(&mut reach, |_| false);
        assert_eq!((reach.needs_relays(), reach.announced()), (true, vec![]));
        reach.configured = at("fd00::2");
        assert_eq!((reach.needs_relays(), reach.announced()), (false, at("fd00::2")));
    }

    #[test]
    fn each_relay_gets_its_share() {
        let through = |relay: PeerId, ways: &[&str]| {
            Vec::from_iter(ways.iter().map(|way| address(&format!("{way}/p2p/{relay}/p2p-circuit"))))
        };
        let ways = [
            "/ip6/3fff::1/tcp/1",
            "/ip6/3fff::2/tcp/1",
            "/dns/a.example/tcp/1/tls/ws",
            "/ip6/3fff::1/udp/1/quic-v1",
        ];
        let relays = [(); 2].map(|()| PeerId::random());
        let reach =
            Reach { listening: relays.map(|relay| through(relay, &ways)).concat(), ..Reach::default() };
        let announced = reach.announced();
        let expected = relays.map(|relay| through(relay, &[ways[0], ways[3]])).concat();
        assert!(announced.len() == 4 && expected.iter().all(|one| announced.contains(one)), "{announced:?}");
    }
}
