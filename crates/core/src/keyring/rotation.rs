//! The row that tells all peers of a new cluster secret.

use crate::{
    PeerId,
    pinset::{RowReader, RowWriter},
    secret::Fingerprint,
    tables::{Row, Version},
};
use std::collections::BTreeSet;

const VERSION: u8 = 1;

/// A change of the cluster secret. Of two rotations, the greater one wins.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rotation {
    /// Counts the rotations of the cluster.
    pub generation: u64,
    /// The new secret.
    pub secret: Fingerprint,
    /// Whether the replaced secrets are no longer accepted.
    pub is_retired: bool,
    /// The secrets that were accepted when it began.
    pub replaces: BTreeSet<Fingerprint>,
    /// The peers that get the new secret, and may use a replaced one meanwhile.
    pub recipients: BTreeSet<PeerId>,
    /// Whether everybody else with a replaced secret may too.
    pub with_followers: bool,
}

impl Rotation {
    /// Returns whether `peer` gets the new secret.
    pub fn includes(&self, peer: &PeerId) -> bool {
        self.with_followers || self.recipients.contains(peer)
    }
}

impl Row for Rotation {
    fn encode(&self) -> Vec<u8> {
        let row = RowWriter::new(VERSION).int(self.generation).bytes(&self.secret.0);
        let row = row.byte(self.is_retired.into()).byte(self.with_followers.into());
        let row = row.bytes(&Vec::from_iter(self.replaces.iter().flat_map(|secret| secret.0)));
        self.recipients.iter().fold(row, |row, peer| row.bytes(&peer.to_bytes())).finish()
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let mut row = RowReader::new(bytes, VERSION)?;
        let generation = row.int()?;
        let secret = Fingerprint(row.bytes()?.try_into().ok()?);
        let is_retired = row.byte()? != 0;
        let with_followers = row.byte()? != 0;
        let replaces = row.bytes()?.as_chunks().0.iter().copied().map(Fingerprint).collect();
        let mut recipients = BTreeSet::new();
        while !row.is_empty() {
            recipients.insert(PeerId::from_bytes(row.bytes()?).ok()?);
        }
        Some(Self { generation, secret, is_retired, replaces, recipients, with_followers })
    }
}

/// Clocks play no part, so that the tables and the keyrings agree on the winner.
pub(crate) fn merge(ours: &mut Version, theirs: Version) {
    let rank = |version: &Version| (Rotation::decode(&version.val), version.marker);
    if rank(&theirs) > rank(ours) {
        *ours = theirs;
    }
}
