//! Errors of the Raft-only operations: strongly consistent reads and membership changes.

use crate::ErrorKind;
use libp2p_identity::PeerId;

/// Why a strongly consistent read failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BarrierError {
    /// The cluster does not use Raft. Strongly consistent reads need Raft's total order of changes.
    #[error(
        "cannot serve a strongly consistent read: it requires \"raft\" consensus, but the cluster uses \
         \"{backend}\"; remove the consistency option"
    )]
    Unsupported {
        /// Name of the backend.
        backend: &'static str,
    },
    /// Timed out while contacting a majority, or while waiting for this peer to catch up.
    #[error(
        "cannot serve a strongly consistent read: the cluster did not confirm in time that this peer is up to date: {cause}"
    )]
    TimedOut {
        /// The step that timed out.
        cause: String,
    },
    /// This peer is no longer a member of the cluster.
    #[error("this peer was removed from the cluster")]
    Removed,
    /// The peer is stopping.
    #[error("the peer is stopping")]
    Stopping,
}

impl BarrierError {
    /// Classifies the error.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Unsupported { .. } => ErrorKind::Unsupported,
            Self::TimedOut { .. } | Self::Removed | Self::Stopping => ErrorKind::Unavailable,
        }
    }
}

/// Why a Raft membership change failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MembershipError {
    /// The last voter cannot be removed: without voters the cluster cannot decide anything.
    #[error("{peer} is the last voter of the cluster and cannot be removed: add another voter first")]
    LastVoter {
        /// The voter.
        peer: PeerId,
    },
    /// The peer is not a member.
    #[error("{peer} is not a member of the cluster: add it first")]
    NotMember {
        /// The peer.
        peer: PeerId,
    },
    /// The peer is not a voter, so it cannot lead.
    #[error("cannot make {peer} the leader: it is a non-voting member; promote it first")]
    NotVoter {
        /// The peer.
        peer: PeerId,
    },
    /// The peer was added as a learner, but is too far behind on Raft's log to become a voter.
    #[error(
        "{peer} was added, but as a non-voting member: it did not catch up in time ({}); repeat the request later \
         to make it a voter",
        missing(*.lag)
    )]
    NotCaughtUp {
        /// The peer.
        peer: PeerId,
        /// How many log entries the peer is behind; `None` if it has never responded to the leader.
        lag: Option<u64>,
    },
    /// The data folder of the peer belongs to another cluster.
    #[error("{peer} cannot become a member: {cause}")]
    Refused {
        /// The peer.
        peer: PeerId,
        /// A user-facing message explaining why the peer cannot join and how to fix the problem.
        cause: String,
    },
    /// Timed out waiting for a leader backed by a quorum. The change was probably not applied.
    #[error("the cluster membership change timed out: {cause}; try again")]
    TimedOut {
        /// The step that timed out.
        cause: String,
    },
    /// This peer is no longer a member of the cluster.
    #[error("this peer was removed from the cluster")]
    Removed,
    /// The peer is stopping.
    #[error("the peer is stopping")]
    Stopping,
}

impl MembershipError {
    /// Classifies the error.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::LastVoter { .. } | Self::NotVoter { .. } | Self::Refused { .. } => ErrorKind::Conflict,
            Self::NotMember { .. } => ErrorKind::NotFound,
            Self::NotCaughtUp { .. } | Self::TimedOut { .. } | Self::Removed | Self::Stopping => {
                ErrorKind::Unavailable
            }
        }
    }
}

fn missing(lag: Option<u64>) -> String {
    lag.map_or_else(|| "it does not answer".to_owned(), |lag| format!("it lacks {lag} entries of Raft's log"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_name_the_remedy() {
        let text = BarrierError::Unsupported { backend: "crdt" }.to_string();
        assert!(text.contains("raft") && text.contains("crdt"), "{text}");
        let peer = PeerId::random();
        for (lag, part) in [(None, "does not answer"), (Some(7), "lacks 7 entries")] {
            let error = MembershipError::NotCaughtUp { peer, lag };
            assert!(error.to_string().contains(part), "{error}");
        }
        assert_eq!(MembershipError::NotMember { peer }.kind(), ErrorKind::NotFound);
    }
}
