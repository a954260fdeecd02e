//! Finds out whether a sharded upload has failed because a peer is away.
//!
//! Such an upload needs its holders again after they have got their blocks, and counts the room of all peers. So a restart
//! can look like missing blocks, or like a full cluster.

use super::{Sharding, repack::CANNOT_READ};
use cluster_core::{
    PeerId,
    ports::{
        cluster_api::ApiError,
        consensus::{Rejection, SubmitError},
        ipfs_connector::says_no_room,
    },
};
use std::sync::Arc;

/// The possible holders when an upload began.
pub(crate) struct Attendance {
    sharding: Arc<Sharding>,
    present: Vec<PeerId>,
    /// Whether one was away, or had not reported its space yet.
    has_absent: bool,
}

impl Attendance {
    /// Take it before the room is measured. Otherwise a peer that returns in between is neither counted nor missed.
    pub(crate) fn take(sharding: Arc<Sharding>) -> Self {
        let roster = &sharding.roster;
        let candidates = roster.eligible(&[]);
        let mut present = sharding.usable_peers();
        present.retain(|peer| candidates.contains(peer));

        let departing = roster.departing();
        let mut expected = [roster.running(), roster.members(), roster.not_responding()].concat();
        expected.retain(roster.may_hold());
        let has_absent = expected.iter().any(|peer| !present.contains(peer) && !departing.contains(peer));
        Self { sharding, present, has_absent }
    }

    /// Returns `failure`, as [`ApiError::PeerAway`] if that may be its cause.
    pub(crate) fn explain(&self, failure: ApiError) -> ApiError {
        let usable = self.sharding.usable_peers();
        let has_lost_peer = self.present.iter().any(|peer| !usable.contains(peer));
        let has_left_meanwhile = match &failure {
            // Its holder has only just confirmed it, and may be back already.
            ApiError::Impossible { what: CANNOT_READ, .. } => true,
            ApiError::Impossible { .. }
            | ApiError::Submit(SubmitError::Rejected(Rejection::NotEnoughPeers { .. }))
                if has_lost_peer =>
            {
                true
            }
            ApiError::Impossible { cause, .. } if self.has_absent && says_no_room(cause) => false,
            _ => return failure,
        };
        ApiError::PeerAway { failure: Box::new(failure), has_left_meanwhile }
    }
}
