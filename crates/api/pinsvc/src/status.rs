//! Maps the statuses of a pin on all peers to one of the four statuses of the Pinning Service API
//! (reference/pinning-service-api.md#status).

use cluster_api_types::pinsvc::Status;
use cluster_core::{
    PeerId, TrackerStatus,
    ports::cluster_api::{GlobalPinStatus, PinStatusOnPeer},
};

/// Returns the worst status among the peers allocated to the pin. Peers in trouble count only if there are no others.
///
/// Clients give up at `failed`, and some delete the pin. So a pin that a peer is still going to retry is `pinning`.
pub(crate) fn of(peers: &[PinStatusOnPeer]) -> Status {
    let any = |wanted: &[TrackerStatus]| {
        peers.iter().any(|peer| wanted.contains(&peer.status) && !is_retrying(peer))
    };
    if any(&[TrackerStatus::PinQueued, TrackerStatus::UnexpectedlyUnpinned]) {
        Status::Queued
    } else if any(&[TrackerStatus::Pinning]) {
        Status::Pinning
    } else if any(&[TrackerStatus::Pinned]) {
        Status::Pinned
    } else if peers.iter().any(is_retrying) {
        Status::Pinning
    } else if any(&[TrackerStatus::ClusterError]) {
        Status::Failed
    } else {
        // The allocated peers have not received the pin yet.
        Status::Queued
    }
}

/// Like [`of`], for a pin that may be a sharded root.
pub(crate) fn of_pin(found: &GlobalPinStatus) -> Status {
    unless_shards_lack(found, of(&found.peers))
}

/// One pinned peer has all of an ordinary pin, but only its own shards of a root.
fn unless_shards_lack(found: &GlobalPinStatus, status: Status) -> Status {
    let lacks_a_shard =
        found.shards.as_ref().is_some_and(|shards| shards.is_splitting || shards.fewest_copies == 0);
    if status == Status::Pinned && lacks_a_shard { Status::Pinning } else { status }
}

/// Returns whether the peer has failed to pin. That includes its further attempts, so that a pin's status does not change
/// with each of them.
fn is_retrying(peer: &PinStatusOnPeer) -> bool {
    match peer.status {
        TrackerStatus::PinError => true,
        TrackerStatus::PinQueued => peer.attempt_count > 0,
        TrackerStatus::Pinning => peer.attempt_count > 1,
        _ => false,
    }
}

/// Like [`of`], for an entry of a list with the filter [`StatusFilter::unfinished`](cluster_core::StatusFilter::unfinished). Such a list leaves out the peers that hold the pin.
pub(crate) fn of_unfinished(found: &GlobalPinStatus, members: &[PeerId]) -> Status {
    let GlobalPinStatus { pin, peers, .. } = found;
    let only_trouble =
        peers.iter().all(|peer| peer.status == TrackerStatus::ClusterError || is_retrying(peer));
    // A pin without allocations is for everybody.
    let holders = if pin.allocations.is_empty() { members } else { &pin.allocations };
    let one_is_left_out = holders.iter().any(|holder| peers.iter().all(|peer| peer.peer != *holder));
    unless_shards_lack(found, if only_trouble && one_is_left_out { Status::Pinned } else { of(peers) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_core::UnixMillis;

    #[test]
    fn the_worst_status_of_a_peer_counts() {
        use TrackerStatus::{
            ClusterError, PinError, PinQueued, Pinned, Pinning, Remote, UnexpectedlyUnpinned, UnpinError,
        };
        let peer = |status| PinStatusOnPeer {
            peer: PeerId::random(),
            peername: "".into(),
            ipfs_peer_id: None,
            ipfs_peer_addresses: [].into(),
            status,
            timestamp: UnixMillis(0),
            error: String::new(),
            attempt_count: 0,
            priority_pin: false,
            surplus: String::new(),
            size: 0,
            verified: None,
            activity: None,
        };
        for (statuses, expected) in [
            (&[Pinned, Remote][..], Status::Pinned),
            (&[Pinned, Pinning], Status::Pinning),
            (&[Pinning, PinQueued], Status::Queued),
            (&[PinQueued, PinError], Status::Queued),
            (&[PinError, Remote], Status::Pinning),
            (&[PinError, ClusterError], Status::Pinning),
            (&[Pinned, PinError], Status::Pinned),
            (&[UnexpectedlyUnpinned], Status::Queued),
            (&[Pinned, ClusterError], Status::Pinned),
            (&[Pinned, UnpinError], Status::Pinned),
            (&[Remote, ClusterError], Status::Failed),
            (&[Remote, Remote], Status::Queued),
            (&[], Status::Queued),
        ] {
            let peers: Vec<_> = statuses.iter().copied().map(peer).collect();
            assert_eq!(of(&peers), expected, "{statuses:?}");
        }
        assert_eq!(
            of(&[peer(Pinned), PinStatusOnPeer { attempt_count: 2, ..peer(Pinning) }]),
            Status::Pinned
        );
    }
}
