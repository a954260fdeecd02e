//! Dials peers at addresses from the address book, DNS and the DHTs, and redials after a lost connection.

use super::{
    Worker,
    attempt::{Attempt, CONNECT_LIMIT, Reply, Table},
};
use crate::host::{
    address_book::{LAST_RANK, MAX_ADDRESSES},
    dnsaddr::{DomainError, PeerAddresses},
    relay::relay_of,
    routing::{self, without_peer},
};
use cluster_core::{Multiaddr, PeerId, ports::swarm::ConnectError};
use cluster_transport::LinkError;
use libp2p::{
    kad::{GetClosestPeersError, QueryId, QueryResult},
    multiaddr::Protocol,
    swarm::{
        ConnectionId, DialError,
        dial_opts::{DialOpts, PeerCondition},
    },
};
use std::{collections::HashSet, time::Instant};

/// Formats a dial error including its underlying cause, which libp2p's `Display` output omits.
fn describe(error: &DialError) -> String {
    match error {
        DialError::Denied { cause } => match std::error::Error::source(cause) {
            Some(reason) => reason.to_string(),
            None => cause.to_string(),
        },
        other => other.to_string(),
    }
}

impl Worker {
    pub(super) fn on_connect(&mut self, peer: PeerId, addresses: Vec<Multiaddr>, reply: Reply) {
        if self.swarm.behaviour().blocked.blocked_peers().contains(&peer) {
            // Sync the blocklist first, in case the peer was just readmitted.
            self.apply_forgotten();
        }
        let (refused, new, connected) = {
            let mut state = self.shared.state.lock();
            let refused = state.forgotten.contains(&peer);
            let new = !refused
                && peer != self.shared.own
                && state.book.add_addresses(peer, &addresses, LAST_RANK, false);
            (refused, new, state.book.is_connected(&peer))
        };
        if new {
            self.save_peers();
        }
        if refused {
            _ = reply.send(Err(ConnectError::Forgotten { peer }));
        } else if connected || peer == self.shared.own {
            _ = reply.send(Ok(()));
        } else if self.dialling.is_full() && !self.dialling.attempts.contains_key(&peer) {
            let cause = "too many peers are being dialled; try again later".into();
            _ = reply.send(Err(ConnectError::Failed { peer, cause }));
        } else {
            let attempt = self.dialling.attempts.entry(peer).or_insert_with(|| Attempt::new(Vec::new()));
            attempt.found.extend(addresses.iter().map(without_peer));
            attempt.waiters.push(reply);
            attempt.is_direct_only = false;
            attempt.may_query_tables = true;
            self.advance(peer);
        }
    }

    /// Dials `peer` without reporting the result. `addresses` are unverified, so they are used for this attempt only,
    /// rather than added to the address book.
    pub(super) fn dial_in_background(&mut self, peer: PeerId, addresses: Vec<Multiaddr>) {
        let unwanted = {
            let state = self.shared.state.lock();
            state.forgotten.contains(&peer) || state.book.is_connected(&peer) || peer == self.shared.own
        };
        if !unwanted && !self.dialling.is_full() && !self.dialling.attempts.contains_key(&peer) {
            self.dialling.attempts.insert(peer, Attempt::new(addresses));
            self.advance(peer);
        }
    }

    /// Queues all known peers for dialling, in priority order.
    pub(super) fn dial_all_known(&mut self) {
        let ranked = self.shared.state.lock().book.ranked();
        self.dialling.enqueue(ranked);
    }

    /// Dials queued peers until the limit on concurrent dials is reached.
    pub(super) fn dial_next(&mut self) {
        while let Some(peer) = self.dialling.next() {
            self.dial_in_background(peer, Vec::new());
        }
    }

    /// Runs the next step of the attempt to connect to `peer`. In order: dial untried addresses; resolve the
    /// `/dnsaddr/` domains that list the peer; search the DHTs; ask relays; give up.
    pub(super) fn advance(&mut self, peer: PeerId) {
        loop {
            let (known, mut domains) = {
                let state = self.shared.state.lock();
                (state.dial_addresses(&peer), state.domains.naming(&peer))
            };
            let Some(attempt) = self.dialling.attempts.get_mut(&peer) else { return };
            if attempt.dial.is_some() {
                return;
            }
            let found = known.into_iter().chain(attempt.found.iter().cloned());
            let (named, mut ways): (Vec<_>, Vec<_>) = found.partition(routing::is_dnsaddr);
            ways.retain(|address| !routing::is_relayed(address) && attempt.tried.insert(address.clone()));
            if !ways.is_empty() {
                if self.dial(peer, ways) {
                    return;
                }
                continue;
            }
            if !attempt.queried_domains {
                attempt.queried_domains = true;
                domains.extend(named.into_iter().map(|address| address.with(Protocol::P2p(peer))));
                domains.truncate(MAX_ADDRESSES);
                attempt.domains.extend(domains.iter().cloned());
                for domain in domains {
                    self.domain_queries.start(domain, false);
                }
            }
            if !attempt.domains.is_empty() {
                return;
            }
            if !attempt.queried_tables && attempt.may_query_tables {
                attempt.queried_tables = true;
                attempt.lookups = Self::query_tables(&mut self.swarm, peer);
            }
            if attempt.lookups.is_empty() && attempt.circuits.is_empty() && !self.dial_circuit(peer) {
                self.give_up(peer);
            }
            return;
        }
    }

    /// Passes the result of a `/dnsaddr/` lookup to the connection attempts waiting for it.
    pub(super) fn pass_to_attempts(
        &mut self,
        domain: &Multiaddr,
        answer: &Result<PeerAddresses, DomainError>,
    ) {
        let attempts = self.dialling.attempts.iter_mut();
        let waiting =
            attempts.filter_map(|(peer, attempt)| attempt.take_answer(peer, domain, answer).then_some(*peer));
        for peer in waiting.collect::<Vec<_>>() {
            self.advance(peer);
        }
    }

    /// Starts a dial; false when it failed at once.
    fn dial(&mut self, peer: PeerId, ways: Vec<Multiaddr>) -> bool {
        let fresh_port = self.dialling.attempts.get(&peer).is_some_and(|attempt| attempt.redials > 0);
        // Dial even if another part of the swarm is dialling the same peer, because that dial may fail.
        let options = DialOpts::peer_id(peer).condition(PeerCondition::Always).addresses(ways);
        let options = if fresh_port { options.allocate_new_port().build() } else { options.build() };
        let connection = options.connection_id();
        let result = self.swarm.dial(options);
        if let Err(error) = &result {
            self.note_outbound_failure(Some(peer), error);
        }
        let Some(attempt) = self.dialling.attempts.get_mut(&peer) else { return false };
        match result {
            Ok(()) => {
                attempt.dial = Some(connection);
                true
            }
            Err(error) => {
                attempt.causes.push(describe(&error));
                false
            }
        }
    }

    pub(super) fn on_outbound_failure(
        &mut self,
        connection: ConnectionId,
        peer: Option<PeerId>,
        error: DialError,
    ) {
        self.note_outbound_failure(peer, &error);
        let Some(peer) = peer else { return };
        let secrets = self.count_secrets_of(&peer);
        let Some(attempt) = self.dialling.attempts.get_mut(&peer) else { return };
        if attempt.circuits.remove(&connection) {
            // Of the many relays that may be asked, only those in the peer's own addresses are worth naming.
            if let DialError::Transport(failures) = &error {
                let named = failures
                    .iter()
                    .filter(|(address, _)| relay_of(address).is_some_and(|(_, at)| !at.is_empty()));
                attempt
                    .causes
                    .extend(named.filter_map(|(address, error)| {
                        Some(format!("{address}: {}", LinkError::of(error)?))
                    }));
            }
            self.dial_circuit(peer);
            return self.advance(peer);
        }
        if attempt.dial != Some(connection) {
            return;
        }
        attempt.dial = None;
        let mut again = Vec::new();
        match error {
            DialError::Transport(failures) => {
                for (address, error) in failures {
                    let link = LinkError::of(&error);
                    if let Some(link @ LinkError::OtherSecret) = link {
                        attempt.secret_suspicion = Some(format!("{address}: {link}"));
                    }
                    if link.is_some_and(|link| {
                        link.may_be_secret() && (secrets > 1 || !matches!(link, LinkError::OtherSecret))
                    }) {
                        again.push(address.clone());
                    }
                    let cause = link.map_or_else(|| error.to_string(), LinkError::to_string);
                    attempt.causes.push(format!("{address}: {cause}"));
                }
            }
            other => attempt.causes.push(describe(&other)),
        }
        // A dial that reuses the listening port can fail its handshake through a TCP self-connect or simultaneous open.
        // During a rotation, each of the secrets gets one more dial.
        if !again.is_empty() && attempt.redials < secrets.max(1) {
            attempt.redials += 1;
            if self.dial(peer, again) {
                return;
            }
        }
        self.advance(peer);
    }

    fn query_tables(swarm: &mut libp2p::Swarm<super::Behaviour>, peer: PeerId) -> HashSet<(Table, QueryId)> {
        let behaviour = swarm.behaviour_mut();
        let mut lookups = HashSet::new();
        if behaviour.lan.kbuckets().any(|bucket| !bucket.is_empty()) {
            lookups.insert((Table::Lan, behaviour.lan.get_closest_peers(peer)));
        }
        if behaviour.wan.kbuckets().any(|bucket| !bucket.is_empty()) {
            lookups.insert((Table::Wan, behaviour.wan.get_closest_peers(peer)));
        }
        lookups
    }

    pub(super) fn on_lookup(&mut self, table: Table, query: QueryId, result: QueryResult, last: bool) {
        let QueryResult::GetClosestPeers(result) = result else { return };
        let waiting =
            self.dialling.attempts.iter_mut().find(|(_, attempt)| attempt.lookups.contains(&(table, query)));
        let Some((&peer, attempt)) = waiting else { return };
        let found = match result {
            Ok(found) => found.peers,
            Err(GetClosestPeersError::Timeout { peers, .. }) => peers,
        };
        for info in found.into_iter().filter(|info| info.peer_id == peer) {
            // Keep loopback addresses: the DHTs store them only for peers on this machine.
            attempt.found.extend(routing::usable(&info.addrs, true).into_iter().take(MAX_ADDRESSES).map(
                |address| match address.iter().last() {
                    Some(Protocol::P2p(id)) if id == peer => without_peer(&address),
                    _ => address,
                },
            ));
        }
        if last {
            attempt.lookups.remove(&(table, query));
        }
        self.advance(peer);
    }

    /// Completes the pending connection attempt for `peer`, if any, and sends `result` to all callers waiting for it.
    pub(super) fn finish_dialling(&mut self, peer: PeerId, result: Result<(), ConnectError>) {
        for reply in self.dialling.end(&peer).into_iter().flat_map(|attempt| attempt.waiters) {
            _ = reply.send(result.clone());
        }
    }

    fn give_up(&mut self, peer: PeerId) {
        let Some(attempt) = self.dialling.end(&peer) else { return };
        self.shared.state.lock().book.rank_last(&peer);
        let (error, waiters) = attempt.error(peer);
        tracing::debug!(target: "swarm", %peer, %error, "cannot connect to a peer");
        for reply in waiters {
            _ = reply.send(Err(error.clone()));
        }
    }

    pub(super) fn on_dialling_tick(&mut self, now: Instant) {
        let late: Vec<PeerId> = self
            .dialling
            .attempts
            .iter()
            .filter(|(_, attempt)| now.saturating_duration_since(attempt.since) >= CONNECT_LIMIT)
            .map(|(peer, _)| *peer)
            .collect();
        for peer in late {
            self.give_up(peer);
        }
        self.dial_due_circuits(now);
        self.dialling.enqueue_lost(now, &self.shared.state.lock().book);
        let missing = self.limits.low_water.saturating_sub(self.swarm.connected_peers().count());
        self.query_domains(now, missing == 0);
        self.dialling.enqueue_due(now, &self.shared.state.lock().book, missing);
    }

    /// Schedules a redial after the last connection to `peer` closes. If we already have many connections, this one may
    /// have been trimmed on purpose, so only configured or protected peers are redialled.
    pub(super) fn schedule_redial(&mut self, peer: PeerId, now: Instant) {
        let wanted = {
            let state = self.shared.state.lock();
            let few = self.connections.len() < self.limits.low_water;
            (few || state.is_kept(&peer)) && !state.dial_addresses(&peer).is_empty()
        };
        if wanted {
            self.dialling.redial(peer, now);
        }
    }
}
