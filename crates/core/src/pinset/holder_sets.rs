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

/// The version of a row that also says who has chosen the holders, and by which policy.
const WITH_ORIGIN: u8 = 2;

/// Key prefix of the counts in the tree `Counters`. A hash follows, because a set can be longer than any key.
pub(super) const PREFIX: &[u8] = b"z/";

/// Who has chosen the holders of a pin.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum ChosenBy {
    /// A user may have chosen some.
    #[default]
    Unknown,
    /// No user has named any peer.
    Cluster,
    /// A user has named them all.
    User,
}

impl ChosenBy {
    /// A row names one by its place in this list.
    const ALL: [Self; 3] = [Self::Unknown, Self::Cluster, Self::User];

    fn of(pin: &Pin) -> Self {
        if pin.is_placed_by_cluster() {
            Self::Cluster
        } else if !pin.named.is_empty() && pin.allocations.iter().all(|peer| pin.named.contains(peer)) {
            Self::User
        } else {
            Self::Unknown
        }
    }
}

/// The peers to which a pin is allocated, and what they should be.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct HolderSet {
    /// The peers, sorted.
    pub peers: Vec<PeerId>,
    /// The minimum replication factor.
    pub min: usize,
    /// The maximum replication factor.
    pub max: usize,
    /// Who has chosen the peers.
    pub chosen_by: ChosenBy,
    /// See [`PinOptions::policy`](crate::PinOptions::policy).
    pub policy: String,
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
        Some(Self { peers, min, max, chosen_by: ChosenBy::of(pin), policy: pin.options.policy().to_owned() })
    }

    /// Returns whether the peers are more or fewer than the factors allow. They are more while a copy moves.
    pub fn is_irregular(&self) -> bool {
        !(self.min..=self.max).contains(&self.peers.len())
    }

    /// Returns whether the planner may move a copy for the spread although nobody has asked for that. A policy is such a request.
    pub fn may_be_spread(&self) -> bool {
        self.chosen_by == ChosenBy::Cluster
            || (self.chosen_by == ChosenBy::Unknown && !self.policy.is_empty())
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
        let has_origin = self.chosen_by != ChosenBy::Unknown || !self.policy.is_empty();
        let mut row = RowWriter::new(if has_origin { WITH_ORIGIN } else { VERSION })
            .int(pins)
            .int(self.min as u64)
            .int(self.max as u64);
        if has_origin {
            row = row.byte(self.chosen_by as u8).bytes(self.policy.as_bytes());
        }
        self.peers.iter().fold(row, |row, peer| row.bytes(&peer.to_bytes())).finish()
    }

    fn decode(row: &[u8]) -> Option<(Self, u64)> {
        let has_origin = row.first() == Some(&WITH_ORIGIN);
        let mut row = RowReader::new(row, if has_origin { WITH_ORIGIN } else { VERSION })?;
        let pins = row.int()?;
        let min = row.int()?.try_into().ok()?;
        let max = row.int()?.try_into().ok()?;
        let mut set = Self { min, max, ..Self::default() };
        if has_origin {
            set.chosen_by = *ChosenBy::ALL.get(usize::from(row.byte()?))?;
            set.policy = str::from_utf8(row.bytes()?).ok()?.to_owned();
        }
        while !row.is_empty() {
            set.peers.push(PeerId::from_bytes(row.bytes()?).ok()?);
        }
        Some((set, pins))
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
