//! Decides which peer to dial next, and when: keeps the running attempts, the queue of known peers, and the peers
//! whose connection was lost.

use super::attempt::Attempt;
use crate::host::address_book::AddressBook;
use cluster_core::{Backoff, PeerId};
use rand::seq::SliceRandom;
use std::{
    collections::{HashMap, VecDeque},
    time::{Duration, Instant},
};

/// Maximum number of concurrent connection attempts. At the limit, connect requests fail and newly discovered peers are
/// ignored.
const MAX_ATTEMPTS: usize = 256;

/// Concurrency limit for background dials (dials that no caller is waiting for) at startup. It is low to give the
/// best-ranked peers a head start, and applies until this many attempts have finished.
const FIRST_DIALS: usize = 3;

/// Maximum number of concurrent background dials after startup, that is, after the first [`FIRST_DIALS`] attempts have
/// finished.
const BACKGROUND_DIALS: usize = 8;

/// How often known peers are dialled while there are few connections.
const BOOTSTRAP_EVERY: Duration = Duration::from_secs(30);

/// Interval at which one disconnected peer from the configuration is dialled.
const CONFIGURED_EVERY: Duration = Duration::from_secs(5 * 60);

/// Back-off for redialling a peer after its connection was lost.
const REDIALS: Backoff = Backoff { first: Duration::from_secs(1), max: Duration::from_secs(30) };

/// Maximum number of redials after a connection is lost. Afterwards, only the periodic dialling of known peers retries
/// the peer.
const MAX_REDIALS: u32 = 6;

/// Maximum number of disconnected peers scheduled for a quick redial. The rest are left to the periodic dialling of all
/// known peers.
const MAX_LOST: usize = 256;

/// The connection attempts in progress, and the queue of peers waiting to be dialled.
pub(super) struct DialPlan {
    pub(super) attempts: HashMap<PeerId, Attempt>,
    /// The queue of peers to dial. It has no duplicates, so the number of known peers bounds its length.
    backlog: VecDeque<PeerId>,
    /// Peers to redial after a lost connection, each with its next attempt number and due time.
    lost: HashMap<PeerId, (u32, Instant)>,
    /// Number of connection attempts finished since startup.
    ended: usize,
    next_bootstrap: Instant,
    next_configured: Instant,
}

impl DialPlan {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            attempts: HashMap::new(),
            backlog: VecDeque::new(),
            lost: HashMap::new(),
            ended: 0,
            next_bootstrap: now + BOOTSTRAP_EVERY,
            next_configured: now + CONFIGURED_EVERY,
        }
    }

    pub(super) fn enqueue(&mut self, peers: impl IntoIterator<Item = PeerId>) {
        for peer in peers {
            if !self.backlog.contains(&peer) {
                self.backlog.push_back(peer);
            }
        }
    }

    /// Queues up to `missing` known peers every [`BOOTSTRAP_EVERY`], and one configured peer every
    /// [`CONFIGURED_EVERY`]. `missing` is how many more connections this peer needs to reach `low_water`.
    pub(super) fn enqueue_due(&mut self, now: Instant, book: &AddressBook, missing: usize) {
        if now >= self.next_bootstrap {
            self.next_bootstrap = now + BOOTSTRAP_EVERY;
            self.enqueue_unconnected(book, book.ranked(), missing);
        }
        if now >= self.next_configured {
            self.next_configured = now + CONFIGURED_EVERY;
            self.enqueue_unconnected(book, book.configured(), 1);
        }
    }

    /// Queues up to `count` of these peers, chosen at random among those that are not connected.
    fn enqueue_unconnected(&mut self, book: &AddressBook, mut peers: Vec<PeerId>, count: usize) {
        peers.retain(|peer| !book.is_connected(peer));
        peers.shuffle(&mut rand::rng());
        peers.truncate(count);
        self.enqueue(peers);
    }

    /// Returns whether the limit on concurrent connection attempts has been reached.
    pub(super) fn is_full(&self) -> bool {
        self.attempts.len() >= MAX_ATTEMPTS
    }

    /// Takes the next peer from the queue, if there is room for another background dial.
    pub(super) fn next(&mut self) -> Option<PeerId> {
        if self.backlog.is_empty() {
            return None;
        }
        let room = if self.ended < FIRST_DIALS { FIRST_DIALS } else { BACKGROUND_DIALS };
        let busy = self.attempts.values().filter(|attempt| attempt.waiters.is_empty()).count();
        if busy < room { self.backlog.pop_front() } else { None }
    }

    /// Removes and returns the pending connection attempt for `peer`, if any.
    pub(super) fn end(&mut self, peer: &PeerId) -> Option<Attempt> {
        let attempt = self.attempts.remove(peer)?;
        self.ended = self.ended.saturating_add(1);
        Some(attempt)
    }

    /// Plans to dial a peer again soon, after its connection was lost.
    pub(super) fn redial(&mut self, peer: PeerId, now: Instant) {
        // Keep an existing entry, so that a flapping peer does not reset its back-off.
        if self.lost.len() < MAX_LOST && !self.lost.contains_key(&peer) {
            self.lost.insert(peer, (1, now + redial_backoff(1)));
        }
    }

    /// Puts the disconnected peers whose redial is due at the front of the dial queue.
    pub(super) fn enqueue_lost(&mut self, now: Instant, book: &AddressBook) {
        let Self { lost, backlog, .. } = self;
        lost.retain(|peer, (number, due)| {
            if *due > now {
                return true;
            }
            if book.is_connected(peer) {
                return false;
            }
            if !backlog.contains(peer) {
                backlog.push_front(*peer);
            }
            *number += 1;
            *due = now + redial_backoff(*number);
            *number <= MAX_REDIALS
        });
    }
}

/// Returns the delay before redial attempt `number`, with jitter so that two peers do not redial each other
/// simultaneously.
fn redial_backoff(number: u32) -> Duration {
    REDIALS.spread_after(number, rand::random())
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::host::address_book::LAST_RANK;

    #[test]
    fn a_configured_peer_is_dialled_every_five_minutes_even_when_no_connection_is_missing() {
        let start = Instant::now();
        let mut book = AddressBook::default();
        let [configured, connected, known] = [(); 3].map(|()| PeerId::random());
        for (peer, port, must) in [(configured, 1, true), (connected, 2, true), (known, 3, false)] {
            let address = format!("/ip4/192.0.2.1/tcp/{port}").parse().unwrap();
            book.add_addresses(peer, &[address], LAST_RANK, must);
        }
        book.connected(connected, None);
        let mut plan = DialPlan::new(start);
        let mut line_after = |seconds| {
            plan.enqueue_due(start + Duration::from_secs(seconds), &book, 0);
            std::mem::take(&mut plan.backlog)
        };
        assert!(line_after(299).is_empty());
        assert_eq!(line_after(300), [configured]);
        assert!(line_after(599).is_empty());
        assert_eq!(line_after(600), [configured]);
    }

    #[test]
    fn every_thirty_seconds_as_many_known_peers_are_dialled_as_are_missing() {
        let start = Instant::now();
        let mut book = AddressBook::default();
        for port in 1..=5 {
            let address = format!("/ip4/192.0.2.1/tcp/{port}").parse().unwrap();
            book.add_addresses(PeerId::random(), &[address], LAST_RANK, false);
        }
        let mut plan = DialPlan::new(start);
        plan.enqueue_due(start + Duration::from_secs(29), &book, 2);
        assert!(plan.backlog.is_empty());
        plan.enqueue_due(start + Duration::from_secs(30), &book, 2);
        assert_eq!(plan.backlog.len(), 2);
    }
}
