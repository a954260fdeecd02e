//! Tells the peers that have joined since a rotation from the machines that it has shut out
//! (reference/trust.md#rotating-the-secret).
//!
//! A machine with the old secret may meet a peer that has missed the rotation. Later it can no longer connect, but its
//! address, its ping and its allocations stay. Those must not make it a writer, who would get backups and the next secret.

use super::Roster;
use cluster_core::{
    PeerId,
    tables::{Follows, SecretRotation},
    trust::Standing,
};
use std::collections::BTreeSet;

impl Roster {
    /// Returns whether `peer` would be trusted for the secret, but has never shown that of the last rotation.
    pub(crate) fn is_shut_out(&self, peer: &PeerId) -> bool {
        self.needs_witness(peer) && !self.trust.is_familiar(peer) && !self.network.uses_current_secret(peer)
    }

    /// Returns whether `peer` is trusted only for a secret that neither the rotation nor a writer says it has.
    pub(crate) fn needs_witness(&self, peer: &PeerId) -> bool {
        let is_left_out =
            self.rows().get::<SecretRotation>(&()).is_some_and(|rotation| !rotation.includes(peer));
        is_left_out
            && !self.is_raft
            && self.trust.standing(peer) == Standing::HasSecret
            && !self.witnessed().contains(peer)
    }

    /// Lists the peers whose role a writer has noted: by a row if it follows, and otherwise by a tombstone.
    pub(crate) fn witnessed(&self) -> BTreeSet<PeerId> {
        self.rows().versions::<Follows>().map(|(peer, ..)| peer).collect()
    }
}
