//! Takes the holders of a pin from the ordered candidates. Raft's members must all get the same result from [`allocate`], also
//! those of other releases, so that function cannot change.

use super::PeerTags;
use crate::{pin::ReplicationPolicy, ports::consensus::Rejection};
use libp2p_identity::PeerId;

/// Chooses the peers to allocate a pin to. `current` is the pin's existing allocations. `candidates` lists every peer
/// that is eligible now, best first, and may overlap with `current`.
///
/// Only current peers that are still candidates count towards the minimum replication factor. If the minimum is met, no
/// peers are added, and any peers beyond the maximum are dropped: non-candidates first, then the lowest ranked.
/// Otherwise, all non-candidates are dropped and new peers are added up to the maximum.
///
/// # Errors
/// [`Rejection::NotEnoughPeers`] when the minimum cannot be reached.
pub fn allocate(
    policy: ReplicationPolicy,
    current: &[PeerId],
    candidates: &[PeerId],
) -> Result<Vec<PeerId>, Rejection> {
    let ReplicationPolicy::Between { min, max } = policy else { return Ok(Vec::new()) };
    let rank = |peer: &PeerId| candidates.iter().position(|c| c == peer).unwrap_or(usize::MAX);
    let mut usable: Vec<PeerId> = current.iter().filter(|p| candidates.contains(p)).copied().collect();
    if usable.len() >= min {
        let mut kept = current.to_vec();
        if kept.len() > max {
            kept.sort_by_key(rank);
            kept.truncate(max);
        }
        return Ok(kept);
    }
    let fresh: Vec<PeerId> = candidates.iter().filter(|p| !current.contains(p)).copied().collect();
    let needed = min - usable.len();
    let wanted = max - usable.len();
    if fresh.len() < needed {
        return Err(Rejection::NotEnoughPeers { needed, wanted, available: fresh.len() });
    }
    usable.extend(fresh.into_iter().take(wanted));
    Ok(usable)
}

/// Like [`allocate`], for a pin that has lost a holder. Even if the `remaining` ones meet the minimum, it gets those candidates that
/// raise its spread, as it would in a drain.
///
/// # Errors
/// [`Rejection::NotEnoughPeers`] when the minimum cannot be reached.
pub fn allocate_after_removal(
    policy: ReplicationPolicy,
    remaining: &[PeerId],
    candidates: &[PeerId],
    tags: &PeerTags,
) -> Result<Vec<PeerId>, Rejection> {
    let mut holders = allocate(policy, remaining, candidates)?;
    let ReplicationPolicy::Between { max, .. } = policy else { return Ok(holders) };
    for peer in candidates.iter().filter(|_| tags.differ()) {
        if holders.len() < max && tags.raises_spread(peer, &holders) {
            holders.push(*peer);
        }
    }
    Ok(holders)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peers(n: usize) -> Vec<PeerId> {
        (0..n).map(|_| PeerId::random()).collect()
    }

    #[test]
    fn everywhere_names_nobody_and_fresh_pins_take_the_maximum() {
        let p = peers(4);
        assert_eq!(allocate(ReplicationPolicy::Everywhere, &[], &p).unwrap(), []);
        assert_eq!(allocate(ReplicationPolicy::Between { min: 2, max: 3 }, &[], &p).unwrap(), p[..3]);
    }

    #[test]
    fn enough_peers_stay_surplus_goes_from_the_worst_end_and_too_few_is_an_error() {
        let p = peers(4);
        let policy = ReplicationPolicy::Between { min: 1, max: 2 };
        assert_eq!(allocate(policy, &p[3..], &p).unwrap(), p[3..]);
        assert_eq!(allocate(policy, &[p[3], p[0], p[1]], &p).unwrap(), [p[0], p[1]]);
        let error = allocate(ReplicationPolicy::Between { min: 5, max: 6 }, &[], &p).unwrap_err();
        assert_eq!(error, Rejection::NotEnoughPeers { needed: 5, wanted: 6, available: 4 });
    }

    #[test]
    fn a_current_peer_that_is_no_candidate_does_not_count_towards_the_minimum() {
        let p = peers(5);
        let current = &p[..2];
        let alive = &p[1..];
        let between = |min, max| ReplicationPolicy::Between { min, max };
        // One of the two allocated peers is still alive. That satisfies a minimum of one, so the allocation is kept.
        assert_eq!(allocate(between(1, 3), current, alive).unwrap(), p[..2]);
        // With a minimum of two, the current peer that is not a candidate is replaced, and peers are added up to the
        // maximum.
        assert_eq!(allocate(between(2, 3), current, alive).unwrap(), p[1..4]);
        // When the pin has too many peers, the non-candidate is dropped first.
        assert_eq!(allocate(between(1, 1), current, alive).unwrap(), [p[1]]);
        let error = allocate(between(3, 3), current, &p[1..3]).unwrap_err();
        assert_eq!(error, Rejection::NotEnoughPeers { needed: 2, wanted: 2, available: 1 });
    }
}
