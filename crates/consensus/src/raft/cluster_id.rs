//! Cluster IDs, which let peers detect that a peer's store belongs to another cluster.

use super::chance;
use cluster_core::pinset::{RowReader, RowWriter};
use parking_lot::Mutex;
use std::sync::Arc;

/// Tag byte of the log entry that sets the cluster ID. It cannot be mistaken for the start of a proposal, whose first
/// byte is a nonzero version number.
const FOUNDING: u8 = 0;

/// Identifies a cluster. The first leader generates `id` at random. `recovery` is regenerated whenever the cluster is
/// recovered after losing its majority, so that peers with the old value can neither vote nor lead.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct ClusterId {
    id: [u8; 16],
    recovery: [u8; 8],
}

/// Returns a message for the operator if a peer's cluster ID (`theirs`) differs from `ours`; otherwise `None`.
pub(super) fn complaint(ours: ClusterId, theirs: ClusterId) -> Option<String> {
    if ours.id != theirs.id {
        return Some(format!(
            "its data folder belongs to cluster {theirs}, that of this peer to {ours}, so the two exchange nothing. If one is to join \
             the other's cluster, run `state cleanup` on it and start it with --bootstrap. If not, one of them \
             is set up for the wrong cluster: correct its configuration and secret"
        ));
    }
    if ours.recovery != theirs.recovery {
        return Some(format!(
            "its data folder belongs to cluster {theirs}, that of this peer to {ours}: the cluster was recovered from a lost majority, \
             and one of the two peers was left out. On that one, run `state cleanup` and start it with --bootstrap"
        ));
    }
    None
}

impl ClusterId {
    pub(super) const LEN: usize = 24;

    pub(super) fn random() -> Self {
        Self { id: chance::bytes(), recovery: [0; 8] }
    }

    /// Returns a new ID for this cluster, for use after recovering from a lost majority.
    pub(super) fn recovered(self) -> Self {
        Self { recovery: chance::bytes(), ..self }
    }

    pub(super) fn to_bytes(self) -> [u8; Self::LEN] {
        let mut bytes = [0; Self::LEN];
        bytes[..16].copy_from_slice(&self.id);
        bytes[16..].copy_from_slice(&self.recovery);
        bytes
    }

    pub(super) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (id, recovery) = bytes.split_at_checked(16)?;
        Some(Self { id: id.try_into().ok()?, recovery: recovery.try_into().ok()? })
    }

    pub(super) fn write_optional(id: Option<Self>, row: RowWriter) -> RowWriter {
        match id {
            Some(id) => row.byte(1).raw(&id.to_bytes()),
            None => row.byte(0),
        }
    }

    pub(super) fn read_optional(row: &mut RowReader<'_>) -> Option<Option<Self>> {
        match row.byte()? {
            0 => Some(None),
            1 => Some(Some(Self::from_bytes(row.fixed(Self::LEN)?)?)),
            _ => None,
        }
    }

    /// Encodes the payload of the log entry that assigns this ID to the cluster.
    pub(super) fn founding(self) -> Vec<u8> {
        [[FOUNDING].as_slice(), &self.to_bytes()].concat()
    }

    /// Reads the ID from an entry that [`ClusterId::founding`] made; `None` for any other entry.
    pub(super) fn of_founding(entry: &[u8]) -> Option<Self> {
        entry.strip_prefix(&[FOUNDING]).and_then(Self::from_bytes)
    }

    /// Returns whether both IDs identify the same original cluster, ignoring any recoveries from a lost majority.
    pub(super) fn has_same_origin(self, other: Self) -> bool {
        self.id == other.id
    }
}

impl std::fmt::Display for ClusterId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&data_encoding::HEXLOWER.encode(&self.id))?;
        if self.recovery != [0; 8] {
            write!(f, "-{}", data_encoding::HEXLOWER.encode(&self.recovery))?;
        }
        Ok(())
    }
}

/// A shared handle to the ID of this peer's cluster.
#[derive(Debug, Clone, Default)]
pub struct Identity(Arc<Mutex<Known>>);

#[derive(Debug, Clone, Copy, Default)]
struct Known {
    /// The ID received from the leader on joining, or generated when recovering from a lost majority. It overrides
    /// `founded`, which may predate a recovery.
    adopted: Option<ClusterId>,
    /// The ID that the first leader wrote to the log; `None` until this peer has applied that entry.
    founded: Option<ClusterId>,
}

impl Identity {
    pub(super) fn get(&self) -> Option<ClusterId> {
        let known = self.0.lock();
        known.adopted.or(known.founded)
    }

    pub(super) fn set_founded(&self, id: Option<ClusterId>) {
        self.0.lock().founded = id;
    }

    pub(super) fn set_adopted(&self, id: Option<ClusterId>) {
        self.0.lock().adopted = id;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn different_clusters_are_recognized() {
        let one = ClusterId::random();
        let recovered = one.recovered();
        assert_ne!(recovered.to_string(), one.to_string());
        assert_eq!(complaint(one, one), None);
        for (other, advice) in
            [(recovered, "was recovered"), (ClusterId::random(), "correct its configuration")]
        {
            let said = complaint(one, other).unwrap();
            for word in [&one.to_string(), &other.to_string(), "state cleanup", advice] {
                assert!(said.contains(word), "{said}");
            }
        }
    }

    #[test]
    fn an_id_is_read_as_it_was_written() {
        let id = ClusterId::random().recovered();
        assert_eq!(ClusterId::from_bytes(&id.to_bytes()), Some(id));
        assert_eq!(ClusterId::of_founding(&id.founding()), Some(id));
        assert_eq!(ClusterId::of_founding(&[1, 2, 3]), None);
        for id in [None, Some(id)] {
            let row = ClusterId::write_optional(id, RowWriter::new(1)).finish();
            let mut reader = RowReader::new(&row, 1).unwrap();
            assert_eq!(ClusterId::read_optional(&mut reader), Some(id));
            assert!(reader.is_empty());
        }
    }
}
