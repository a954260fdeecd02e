//! Counts the daemons that have a Kubo's own MFS and keys, which the cluster does not replicate.

use super::{LocalState, LocalStates};
use crate::roster::Roster;
use cluster_core::{PeerId, inventory::KuboState};
use std::collections::BTreeSet;

/// State that is on so many peers, and what to tell the operator if those are too few.
pub(crate) struct Exposure {
    pub(crate) copies: usize,
    pub(crate) cause: String,
}

/// Compares the Kubo of `peer`, which has answered with `state`, with those of `others`.
pub(crate) struct KuboCopies<'a> {
    pub(crate) roster: &'a Roster,
    pub(crate) peer: PeerId,
    pub(crate) state: &'a LocalState,
    pub(crate) others: &'a LocalStates,
}

impl KuboCopies<'_> {
    pub(crate) fn of_mfs(&self) -> Option<Exposure> {
        let name = self.roster.name_of(&self.peer);
        if let Some(error) = &self.state.kubo_error {
            let cause = format!(
                "it is not known whether the Kubo of {name} has its own files (MFS) or keys: {error}"
            );
            return Some(Exposure { copies: 1, cause });
        }
        let root = self.state.kubo.mfs_root.as_ref()?;
        Some(Exposure {
            copies: self.count(|other| other.mfs_root.as_ref() == Some(root)),
            cause: format!(
                "the Kubo of {name} has its own files (MFS), which the cluster does not copy. `cluster-ctl pin add {root}` \
                 has them copied; `ipfs files rm` gives them up"
            ),
        })
    }

    pub(crate) fn of_keys(&self) -> Option<Exposure> {
        let kubo = &self.state.kubo;
        Some(Exposure {
            copies: kubo.keys.keys().map(|id| self.count(|other| other.keys.contains_key(id))).min()?,
            cause: format!(
                "the Kubo of {} has its own IPNS keys, which the cluster does not copy: {}. `ipfs key export` and \
                 `cluster-ctl name import` hand one over; `ipfs key rm` gives it up",
                self.roster.name_of(&self.peer),
                kubo.key_names()
            ),
        })
    }

    /// Peers that share a daemon are one copy, and a departing peer vouches for no other.
    fn count(&self, has: impl Fn(&KuboState) -> bool) -> usize {
        let staying = self.roster.staying();
        let daemon = |peer: &PeerId| self.roster.last_ping(peer).ipfs_id;
        let holders =
            self.others.answered.iter().filter(|(peer, state)| staying.contains(peer) && has(&state.kubo));
        BTreeSet::from_iter(holders.map(|(peer, _)| peer).chain([&self.peer]).filter_map(daemon)).len().max(1)
    }
}
