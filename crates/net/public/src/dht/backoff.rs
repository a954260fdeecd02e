//! Remembers the servers that did not answer. Others keep naming them, and each attempt takes a dial slot for seconds.

use cluster_ipns::FoundPeer;
use std::{
    collections::HashMap,
    hash::{BuildHasher, RandomState},
    time::Duration,
};
use tokio::time::Instant;

const BACKOFF: Duration = Duration::from_mins(5);

/// Further failures are not remembered.
const MAX_SERVERS: usize = 16 << 10;

#[derive(Default)]
pub(super) struct ServerBackoff {
    failed: HashMap<u64, Instant>,
    hasher: RandomState,
    last_answer: Option<Instant>,
}

impl ServerBackoff {
    /// The addresses count, in any order: a liar must not get a server skipped by naming a wrong one.
    fn key(&self, FoundPeer { id, addresses }: &FoundPeer) -> u64 {
        addresses
            .iter()
            .fold(self.hasher.hash_one(id), |sum, address| sum.wrapping_add(self.hasher.hash_one(address)))
    }

    pub(super) fn on_answer(&mut self) {
        self.last_answer = Some(Instant::now());
    }

    /// Unless some other server has answered since this one was `due`, the fault may be this host's.
    pub(super) fn on_failure(&mut self, server: &FoundPeer, due: Instant) {
        if self.failed.len() == MAX_SERVERS {
            self.failed.retain(|_, at| at.elapsed() < BACKOFF);
        }
        if self.failed.len() < MAX_SERVERS && self.last_answer > Some(due) {
            self.failed.insert(self.key(server), Instant::now());
        }
    }

    pub(super) fn skips(&self, server: &FoundPeer) -> bool {
        self.failed.get(&self.key(server)).is_some_and(|at| at.elapsed() < BACKOFF)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_server_is_skipped_for_a_while_but_not_after_an_outage_or_at_another_address() {
        let id = libp2p::PeerId::random();
        let at = |last| FoundPeer { id, addresses: vec![std::net::Ipv4Addr::new(11, 0, 0, last).into()] };
        let mut backoff = ServerBackoff::default();
        let due = Instant::now();
        tokio::time::advance(Duration::from_secs(5)).await;
        backoff.on_failure(&at(1), due);
        backoff.on_answer();
        backoff.on_failure(&at(2), due);
        assert_eq!([1, 2, 3].map(|last| backoff.skips(&at(last))), [false, true, false]);
        tokio::time::advance(BACKOFF).await;
        assert!(!backoff.skips(&at(2)));
    }
}
