//! Tells the peers that have joined since a rotation from the machines that it has shut out
//! (reference/trust.md#rotating-the-secret).
//!
//! A machine with the old secret may meet a peer that has missed the rotation. Later it can no longer connect, but its
//! address, its ping and its allocations stay. Those must not make it a writer, who would get backups and the next secret.

use super::Roster;
use cluster_core::{
    PeerId,
    tables::{Follows, SecretRotation, Trusted},
    trust::Standing,
};
use std::collections::BTreeSet;

impl Roster {
    /// Returns whether `peer` would be trusted, but has never shown the secret of the last rotation.
    pub(crate) fn is_shut_out(&self, peer: &PeerId) -> bool {
        self.needs_witness(peer) && !self.trust.is_familiar(peer) && !self.network.uses_current_secret(peer)
    }

    /// Returns whether `peer` is left out of the last rotation, and nothing but a secret that may be older speaks for it.
    pub(crate) fn needs_witness(&self, peer: &PeerId) -> bool {
        let is_left_out =
            self.rows().get::<SecretRotation>(&()).is_some_and(|rotation| !rotation.includes(peer));
        is_left_out && !self.is_raft && self.has_only_secret(peer) && !self.witnessed().contains(peer)
    }

    fn has_only_secret(&self, peer: &PeerId) -> bool {
        match self.trust.standing(peer) {
            Standing::HasSecret | Standing::Stranger => true,
            // A removed writer can still invite through a peer that has missed its removal.
            Standing::Invited => self
                .rows()
                .versions::<Trusted>()
                .any(|(invited, _, signer)| invited == *peer && self.is_forgotten(&signer)),
            _ => false,
        }
    }

    /// Lists the peers whose role a writer has noted: by a row if it follows, and otherwise by a tombstone.
    pub(crate) fn witnessed(&self) -> BTreeSet<PeerId> {
        self.rows().versions::<Follows>().map(|(peer, ..)| peer).collect()
    }
}
