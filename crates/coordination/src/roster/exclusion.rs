//! Whether this peer knows that it no longer belongs to its cluster.

use super::Roster;
use cluster_core::{ports::cluster_api::ApiError, tables::Retired};

/// Why the other peers no longer talk to this one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exclusion {
    /// A writer or the tables say that it was removed.
    Removed,
    /// The writers refuse its secret, and so cannot tell it why.
    TurnedAway,
}

impl Exclusion {
    pub(crate) fn text(self) -> &'static str {
        match self {
            Self::Removed => {
                "this peer was removed from its cluster with `peers rm --forget`; ask another peer"
            }
            Self::TurnedAway => {
                "this peer was removed from its cluster, or the secret was rotated without it; ask another peer, or \
                 join again with `peers invite`"
            }
        }
    }
}

impl Roster {
    pub(crate) fn exclusion(&self) -> Option<Exclusion> {
        if self.is_departing() && self.rows().has::<Retired>(&self.local) {
            return Some(Exclusion::Removed);
        }
        *self.told_exclusion.lock()
    }

    /// Fails if this peer is excluded. It would take all others for down.
    pub(crate) fn check_not_removed(&self, what: &'static str) -> Result<(), ApiError> {
        match self.exclusion() {
            Some(exclusion) => Err(ApiError::Impossible { what, cause: exclusion.text().to_owned() }),
            None => Ok(()),
        }
    }
}
