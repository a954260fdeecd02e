//! Finds the members that the leader can spare: those without which a majority of the voters already has the entries.
//!
//! Such a member *rests* for a moment, and then gets all new entries in one request. That saves it and the leader a
//! request and a flush for each entry. Only the timing of requests depends on this: a wrong guess delays a commit by
//! one rest at most.

use super::position::LogPosition;
use cluster_core::PeerId;
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::time::Instant;

/// How far the other voters are. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub(super) struct Spares(Arc<Mutex<Vec<Voter>>>);

#[derive(Debug)]
struct Voter {
    peer: PeerId,
    /// The last entry that the voter has acknowledged.
    stored: Option<LogPosition>,
    rests_until: Option<Instant>,
}

impl Spares {
    /// Sets the voters other than this peer. Without any, nobody rests.
    pub(super) fn set_voters(&self, others: impl Iterator<Item = PeerId>) {
        *self.0.lock() = others.map(|peer| Voter { peer, stored: None, rests_until: None }).collect();
    }

    pub(super) fn is_voter(&self, peer: PeerId) -> bool {
        self.0.lock().iter().any(|voter| voter.peer == peer)
    }

    /// Records that `peer` has acknowledged the entries up to `stored`. If it can be spared, it rests until `until`,
    /// which is then returned.
    pub(super) fn on_stored(
        &self,
        peer: PeerId,
        stored: LogPosition,
        until: Option<Instant>,
        now: Instant,
    ) -> Option<Instant> {
        let mut voters = self.0.lock();
        // The leader is part of every majority.
        let needed = voters.len().div_ceil(2);
        let suffices = |voter: &&Voter| {
            voter.peer != peer
                && voter.stored >= Some(stored)
                && voter.rests_until.is_none_or(|end| end <= now)
        };
        let is_spare = needed > 0 && voters.iter().filter(suffices).count() >= needed;
        // Learners never rest: they are usually catching up in order to become voters.
        let voter = voters.iter_mut().find(|voter| voter.peer == peer)?;
        voter.stored = Some(stored);
        if until.is_none() || !is_spare {
            return None;
        }
        voter.rests_until = until;
        until
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    const DELAY: Duration = Duration::from_millis(10);

    fn at(index: u64) -> LogPosition {
        LogPosition { term: 1, index }
    }

    fn of(count: usize) -> (Spares, Vec<PeerId>) {
        let spares = Spares::default();
        let peers = (0..count).map(|_| PeerId::random()).collect::<Vec<_>>();
        spares.set_voters(peers.iter().copied());
        (spares, peers)
    }

    #[test]
    fn only_the_voters_beyond_a_majority_rest() {
        for (others, resting) in [(1, 0), (2, 1), (3, 1), (4, 2), (6, 3)] {
            let (spares, peers) = of(others);
            let now = Instant::now();
            let rests = |peer: &&PeerId| spares.on_stored(**peer, at(1), Some(now + DELAY), now).is_some();
            assert_eq!(peers.iter().filter(rests).count(), resting, "{others}");
            assert_eq!(spares.on_stored(PeerId::random(), at(1), Some(now + DELAY), now), None, "a learner");
        }
    }

    #[test]
    fn nobody_relies_on_a_voter_that_rests_or_lags() {
        let (spares, peers) = of(2);
        let now = Instant::now();
        let stored =
            |voter: usize, index, now| spares.on_stored(peers[voter], at(index), Some(now + DELAY), now);
        assert_eq!((stored(0, 1, now), stored(1, 1, now)), (None, Some(now + DELAY)));
        assert_eq!(spares.on_stored(peers[1], at(2), None, now), None);
        assert_eq!(stored(0, 2, now), None);
        assert_eq!(stored(0, 3, now + DELAY), None);
        assert_eq!(stored(1, 4, now + DELAY), None);
        assert_eq!(stored(0, 4, now + DELAY), Some(now + 2 * DELAY));
    }
}
