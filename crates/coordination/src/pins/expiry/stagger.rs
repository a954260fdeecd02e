//! Any trusted peer could unpin an expired pin. This module decides which one does
//! it. The distance between a peer and a CID is computed from their hashes. The peer closest to the CID acts at once;
//! each other one first gives all closer peers the time to act (reference/behaviour.md#expiry).

use cluster_core::{
    Cid, PeerId,
    closest::Closeness,
    ports::{Consensus, Network},
};
use std::{collections::HashSet, time::Duration};

/// How long each peer that is closer to a CID is given to unpin it, before this peer steps in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct StaggerDelay {
    /// The delay allowed for an ipfs-cluster-rs peer, which unpins as soon as its turn comes.
    pub(crate) ours: Duration,
    /// The longer delay for Go peers, which act only at their next periodic check. Also used for disconnected peers,
    /// whose implementation is unknown.
    pub(crate) other: Duration,
}

/// Computes how long this peer defers to other peers before it unpins a CID. Must be rebuilt when the
/// membership changes.
#[derive(Debug)]
pub(crate) struct Stagger {
    closeness: Closeness,
    ours: HashSet<PeerId>,
    delay: StaggerDelay,
}

impl Stagger {
    /// `others` lists the trusted members except `local`; `ours` is the subset running ipfs-cluster-rs.
    fn new(local: &PeerId, others: &[PeerId], ours: HashSet<PeerId>, delay: StaggerDelay) -> Self {
        Self { closeness: Closeness::new(local, others), ours, delay }
    }

    /// Computes the turn order of `local` and the members that it currently trusts.
    pub(crate) fn of(
        local: &PeerId,
        consensus: &dyn Consensus,
        network: &dyn Network,
        delay: StaggerDelay,
    ) -> Self {
        let mut others = consensus.members();
        others.retain(|peer| peer != local && consensus.is_trusted(peer));
        let ours = others.iter().copied().filter(|peer| network.is_rust_peer(peer) == Some(true)).collect();
        Self::new(local, &others, ours, delay)
    }

    fn delay_for(&self, peer: &PeerId) -> Duration {
        if self.ours.contains(peer) { self.delay.ours } else { self.delay.other }
    }

    /// Returns how long to wait for other peers to unpin `cid` before this peer does so itself.
    pub(crate) fn wait(&self, cid: &Cid) -> Duration {
        self.closeness.closer(cid).map(|peer| self.delay_for(peer)).sum()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn the_closest_acts_at_once_and_each_other_waits_for_those_that_are_closer() {
        let delay = StaggerDelay { ours: Duration::from_secs(1), other: Duration::from_secs(330) };
        let peers: Vec<PeerId> = (0..6).map(|_| PeerId::random()).collect();
        // The first three peers run ipfs-cluster-rs; the rest are Go peers.
        let ours: HashSet<PeerId> = peers[..3].iter().copied().collect();
        let cid: Cid = "bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy".parse().unwrap();
        let mut waits: Vec<(Duration, PeerId)> = peers
            .iter()
            .map(|local| {
                let others: Vec<PeerId> = peers.iter().copied().filter(|peer| peer != local).collect();
                let stagger = Stagger::new(local, &others, ours.clone(), delay);
                (stagger.wait(&cid), *local)
            })
            .collect();
        waits.sort_by_key(|(wait, _)| *wait);
        assert_eq!(waits[0].0, Duration::ZERO);
        for pair in waits.windows(2) {
            let before = pair[0];
            let after = pair[1];
            let expected = if ours.contains(&before.1) { delay.ours } else { delay.other };
            assert_eq!(after.0 - before.0, expected);
        }
    }
}
