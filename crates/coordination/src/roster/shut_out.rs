//! Tells the peers that have joined since a rotation from the machines that it has shut out
//! (reference/trust.md#rotating-the-secret).
//!
//! A machine with the old secret may meet a peer that has missed the rotation. Later it can no longer connect, but its
//! address, its ping and its allocations stay. Those must not make it a writer, who would get backups and the next secret.

use super::Roster;
use cluster_core::{
    PeerId,
    release::Release,
    tables::{SecretRotation, Trusted, Witnessed, Write},
    trust::Standing,
};
use std::collections::BTreeSet;

/// On whose word a peer is trusted.
enum Sponsor {
    /// The configuration or a command decides about it.
    Operator,
    /// A writer has invited or named it.
    Writer(PeerId),
    /// It has only a secret.
    Nobody,
}

impl Roster {
    /// Returns whether `peer` would be trusted, but has never shown the secret of the last rotation, and nobody who has speaks for it.
    pub(crate) fn is_shut_out(&self, peer: &PeerId) -> bool {
        let mut seen = BTreeSet::new();
        let mut peer = *peer;
        // A removed writer can still invite and name others through a peer that has missed its removal, and they can in turn.
        while self.is_left_out(&peer)
            && !self.trust.is_familiar(&peer)
            && !self.network.uses_current_secret(&peer)
        {
            match self.sponsor_of(&peer) {
                Sponsor::Operator => return false,
                Sponsor::Writer(writer) if !self.is_forgotten(&writer) && seen.insert(writer) => {
                    peer = writer
                }
                Sponsor::Writer(_) | Sponsor::Nobody => return true,
            }
        }
        false
    }

    /// Returns whether `peer` is left out of the last rotation, and its place depends on more than the operator's own word.
    pub(crate) fn needs_witness(&self, peer: &PeerId) -> bool {
        self.is_left_out(peer)
            && match self.trust.standing(peer) {
                Standing::HasSecret | Standing::Stranger => true,
                _ => matches!(self.sponsor_of(peer), Sponsor::Writer(writer) if self.is_forgotten(&writer)),
            }
    }

    /// Lists the peers in good standing that a removal of `writer` would shut out, because it has invited or witnessed them.
    pub(crate) fn relying_on(&self, writer: &PeerId) -> BTreeSet<PeerId> {
        let rows = self.rows();
        let witnessed =
            rows.versions::<Witnessed>().filter(|(.., witness)| witness == writer).map(|(peer, ..)| peer);
        let is_sponsored = |peer: &PeerId| {
            self.is_left_out(peer)
                && matches!(self.sponsor_of(peer), Sponsor::Writer(sponsor) if sponsor == *writer)
        };
        let sponsored = rows.keys::<Trusted>().filter(is_sponsored);
        let good = self.witnessed();
        witnessed
            .filter(|peer| good.contains(peer))
            .chain(sponsored)
            .filter(|peer| peer != writer && self.is_trusted(peer) && !self.is_shut_out(peer))
            .collect()
    }

    /// Returns whether `peer` is no recipient of the last rotation, and no writer has seen it with the new secret.
    fn is_left_out(&self, peer: &PeerId) -> bool {
        let is_no_recipient =
            self.rows().get::<SecretRotation>(&()).is_some_and(|rotation| !rotation.includes(peer));
        is_no_recipient && !self.is_raft && !self.witnessed().contains(peer)
    }

    fn sponsor_of(&self, peer: &PeerId) -> Sponsor {
        let writer = match self.trust.standing(peer) {
            Standing::HasSecret | Standing::Stranger => self.trust.named_by(peer),
            Standing::Invited => self
                .trust
                .rows()
                .versions::<Trusted>()
                .find(|(invited, ..)| invited == peer)
                .map(|(.., signer)| signer),
            _ => return Sponsor::Operator,
        };
        writer.map_or(Sponsor::Nobody, Sponsor::Writer)
    }

    /// Lists the peers that a writer knew to have the secret of the last rotation. A writer that was behind has noted an earlier one.
    pub(crate) fn witnessed(&self) -> BTreeSet<PeerId> {
        let rows = self.rows();
        let current = self.last_rotation();
        let noted = rows.versions::<Witnessed>().filter(|(_, secret, witness)| {
            secret.is_some() && *secret == current && !self.is_forgotten(witness)
        });
        noted.map(|(peer, ..)| peer).collect()
    }

    /// Returns the row by which this peer is the witness of `peer`, unless a writer could not store it.
    pub(crate) fn witness(&self, peer: &PeerId) -> Option<Write> {
        let secret = self.last_rotation().filter(|_| self.writers_older_than(Release::V0_7).is_empty())?;
        Some(Write::put::<Witnessed>(peer, &secret))
    }

    fn last_rotation(&self) -> Option<String> {
        self.rows().get::<SecretRotation>(&()).map(|rotation| rotation.secret.to_string())
    }
}
