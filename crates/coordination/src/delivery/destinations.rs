//! The peers that get the blocks of an upload or of a shard.

use crate::roster::Roster;
use cluster_core::{PeerId, placement::Occasion};

/// The peers chosen to receive an upload's blocks and to pin it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Destinations {
    /// Peers that the blocks are sent to.
    pub(crate) receivers: Vec<PeerId>,
    /// The peers that will hold the pin. If `everywhere` is set, these are all members with a recent ping.
    pub(crate) allocations: Vec<PeerId>,
    /// Whether all peers will hold the pin, including those that join later.
    pub(crate) everywhere: bool,
    /// Minimum number of `receivers` that must receive every block for the upload to succeed.
    pub(crate) wanted: usize,
    /// The peers that may take the place of a lost receiver, best first.
    pub(crate) spares: Vec<PeerId>,
    /// The policy that a spare has to meet.
    pub(crate) policy: String,
}

impl Destinations {
    /// Gives the place of `lost` to a spare that responds, and returns that.
    pub(super) fn replace(&mut self, lost: PeerId, roster: &Roster) -> Option<PeerId> {
        if self.spares.is_empty() {
            return None;
        }
        // The spares were ranked when the upload began. One may have been drained or removed since.
        let responding = roster.reachable();
        let departing = roster.departing();
        let may_hold = roster.may_hold();
        self.spares.retain(|peer| !departing.contains(peer) && may_hold(peer));
        let responds = |peer: &PeerId| responding.contains(peer) && !roster.state(peer).is_stalled();
        let usable = self.spares.iter().copied().filter(responds).collect();
        let staying = Vec::from_iter(self.allocations.iter().copied().filter(|peer| *peer != lost));
        let spare = *roster
            .order_for_claim(usable, &self.policy, Occasion { staying: &staying, ..Occasion::default() })
            .first()?;
        *self.allocations.iter_mut().find(|peer| **peer == lost)? = spare;
        self.spares.retain(|peer| *peer != spare);
        Some(spare)
    }
}
