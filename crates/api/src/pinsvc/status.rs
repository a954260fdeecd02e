//! Maps the statuses of a pin on all peers to one of the four statuses of the Pinning Service API
//! (reference/pinning-service-api.md#status).

use cluster_api_types::pinsvc::Status;
use cluster_core::{
    StatusFilter, TrackerStatus,
    ports::cluster_api::{GlobalPinStatus, PinStatusOnPeer},
};

/// Returns the worst status among the peers allocated to the pin. Unreachable peers are ignored unless no other peer
/// reports a status.
pub(super) fn of(peers: &[PinStatusOnPeer]) -> Status {
    let any = |wanted: &[TrackerStatus]| peers.iter().any(|peer| wanted.contains(&peer.status));
    if any(&[TrackerStatus::PinError]) {
        Status::Failed
    } else if any(&[TrackerStatus::PinQueued, TrackerStatus::UnexpectedlyUnpinned]) {
        Status::Queued
    } else if any(&[TrackerStatus::Pinning]) {
        Status::Pinning
    } else if any(&[TrackerStatus::Pinned]) {
        Status::Pinned
    } else if any(&[TrackerStatus::ClusterError]) {
        Status::Failed
    } else {
        // The allocated peers have not received the pin yet.
        Status::Queued
    }
}

/// Like [`of`], for an entry of a list with the filter [`unfinished`]. Such a list leaves out the peers that hold the pin.
pub(super) fn of_unfinished(found: &GlobalPinStatus) -> Status {
    let GlobalPinStatus { pin, peers, .. } = found;
    let only_silence = peers.iter().all(|peer| peer.status == TrackerStatus::ClusterError);
    // A pin without allocations is for everybody, and so for the local peer.
    let one_is_left_out = pin.allocations.is_empty()
        || pin.allocations.iter().any(|holder| peers.iter().all(|peer| peer.peer != *holder));
    if only_silence && one_is_left_out { Status::Pinned } else { of(peers) }
}

/// Returns a filter for unfinished pins: those that are not known to be pinned everywhere they should be.
pub(super) fn unfinished() -> StatusFilter {
    StatusFilter::of(&[
        TrackerStatus::PinError,
        TrackerStatus::PinQueued,
        TrackerStatus::UnexpectedlyUnpinned,
        TrackerStatus::Pinning,
        TrackerStatus::ClusterError,
    ])
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_core::{PeerId, UnixMillis};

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
        };
        for (statuses, expected) in [
            (&[Pinned, Remote][..], Status::Pinned),
            (&[Pinned, Pinning], Status::Pinning),
            (&[Pinning, PinQueued], Status::Queued),
            (&[PinQueued, PinError], Status::Failed),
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
    }
}
