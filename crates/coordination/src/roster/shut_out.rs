//! Tells the peers that have joined since a rotation from the machines that it has shut out
//! (reference/trust.md#rotating-the-secret).
//!
//! A machine with the old secret may meet a peer that has missed the rotation. Later it can no longer connect, but its
//! address, its ping, its allocations and its voucher stay. Those must not make it a writer, who would get backups and the next secret.

use super::Roster;
use cluster_core::{
    PeerId,
    tables::{Follows, SecretRotation},
    trust::Standing,
};
use std::collections::BTreeSet;

impl Roster {
    /// Returns whether `peer` would be trusted, but has never shown the secret of the last rotation.
    pub(crate) fn is_shut_out(&self, peer: &PeerId) -> bool {
        self.needs_witness(peer) && !self.trust.is_familiar(peer) && !self.network.uses_current_secret(peer)
    }

    /// Returns whether `peer` has only a secret or an invitation to show, and neither the rotation nor a writer says that it is current.
    pub(crate) fn needs_witness(&self, peer: &PeerId) -> bool {
        let is_left_out =
            self.rows().get::<SecretRotation>(&()).is_some_and(|rotation| !rotation.includes(peer));
        is_left_out
            && !self.is_raft
            && matches!(
                self.trust.standing(peer),
                Standing::HasSecret | Standing::Stranger | Standing::Invited
            )
            && !self.witnessed().contains(peer)
    }

    /// Returns whether `peer`, which another writer has named as a writer, counts as one here. It may be new to this peer.
    pub(crate) fn may_be_writer(&self, peer: &PeerId) -> bool {
        let is_new = self.trust.standing(peer) == Standing::Stranger;
        (is_new || self.is_writer(peer)) && !self.is_shut_out(peer)
    }

    /// Lists the peers whose role a writer has noted: by a row if it follows, and otherwise by a tombstone.
    pub(crate) fn witnessed(&self) -> BTreeSet<PeerId> {
        self.rows().versions::<Follows>().map(|(peer, ..)| peer).collect()
    }
}
