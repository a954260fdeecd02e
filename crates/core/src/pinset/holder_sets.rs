//! Counts the pins by their allocations and replication factors. With these counts, the copies of all pins can be judged
//! without reading a pin.

use super::{RowReader, RowWriter, Staged};
use crate::{
    PeerId, Pin, PinKind, ReplicationPolicy,
    ports::datastore::{Cursor, Snapshot, StoreError, Tree},
};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

const VERSION: u8 = 1;

/// The version of a row whose pins were placed by the cluster.
const PLACED_BY_CLUSTER: u8 = 2;

/// Key prefix of the counts in the tree `Counters`. A hash follows, because a set can be longer than any key.
pub(super) const PREFIX: &[u8] = b"z/";

/// The peers to which a pin is allocated, and how many they should be.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct HolderSet {
    /// The peers, sorted.
    pub peers: Vec<PeerId>,
    /// The minimum replication factor.
    pub min: usize,
    /// The maximum replication factor.
    pub max: usize,
    /// See [`Pin::is_placed_by_cluster`].
    pub is_placed_by_cluster: bool,
}

impl HolderSet {
    /// Returns the set of `pin`; `None` if the pin is on every peer, or on none.
    pub fn of(pin: &Pin) -> Option<Self> {
        if pin.is_everywhere() || matches!(pin.kind, PinKind::Meta | PinKind::Bad) {
            return None;
        }
        let mut peers = pin.allocations.clone();
        peers.sort_unstable();
        peers.dedup();
        let (min, max) = match pin.options.replication.policy() {
            Ok(ReplicationPolicy::Between { min, max }) => (min, max),
            // An import can bring pins without valid factors.
            Ok(ReplicationPolicy::Everywhere) | Err(_) => (1, peers.len().max(1)),
        };
        Some(Self { peers, min, max, is_placed_by_cluster: pin.is_placed_by_cluster() })
    }

    /// Returns whether the peers are more or fewer than the factors allow. They are more while a copy moves.
    pub fn is_irregular(&self) -> bool {
        !(self.min..=self.max).contains(&self.peers.len())
    }

    /// Reads all sets, each with its number of pins.
    ///
    /// # Errors
    /// When the store fails.
    pub fn load_all(view: &dyn Snapshot) -> Result<Vec<(Self, u64)>, StoreError> {
        let mut cursor = Cursor::prefix(Tree::Counters, PREFIX);
        let mut sets = Vec::new();
        while !cursor.is_done() {
            sets.extend(cursor.next_page_of(view, 1024)?.iter().filter_map(|(_, row)| Self::decode(row)));
        }
        Ok(sets)
    }

    fn encode(&self, pins: u64) -> Vec<u8> {
        let version = if self.is_placed_by_cluster { PLACED_BY_CLUSTER } else { VERSION };
        let row = RowWriter::new(version).int(pins).int(self.min as u64).int(self.max as u64);
        self.peers.iter().fold(row, |row, peer| row.bytes(&peer.to_bytes())).finish()
    }

    fn decode(row: &[u8]) -> Option<(Self, u64)> {
        let is_placed_by_cluster = row.first() == Some(&PLACED_BY_CLUSTER);
        let mut row = RowReader::new(row, if is_placed_by_cluster { PLACED_BY_CLUSTER } else { VERSION })?;
        let pins = row.int()?;
        let min = row.int()?.try_into().ok()?;
        let max = row.int()?.try_into().ok()?;
        let mut peers = Vec::new();
        while !row.is_empty() {
            peers.push(PeerId::from_bytes(row.bytes()?).ok()?);
        }
        Some((Self { peers, min, max, is_placed_by_cluster }, pins))
    }
}

/// Adds `changes` to the stored counts.
pub(super) fn stage(changes: BTreeMap<HolderSet, i64>, staged: &mut Staged) -> Result<(), StoreError> {
    for (set, change) in changes.into_iter().filter(|(_, change)| *change != 0) {
        let key = [PREFIX, &Sha256::digest(set.encode(0))[..16]].concat();
        let stored =
            staged.get(Tree::Counters, &key)?.and_then(|row| RowReader::new(&row, *row.first()?)?.int());
        match stored.unwrap_or(0).saturating_add_signed(change) {
            0 => staged.delete(Tree::Counters, key),
            pins => staged.put(Tree::Counters, key, set.encode(pins)),
        }
    }
    Ok(())
}
