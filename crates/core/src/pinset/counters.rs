//! Running totals, updated on every change so that counting never needs a scan.

use super::{
    holder_sets::{self, HolderSet},
    row_codec::{RowReader, RowWriter},
    staged::Staged,
    tracker_row::{TrackedState, TrackerRow},
};
use crate::{
    Pin, PinKind,
    ports::datastore::{Batch, Cursor, Datastore, Snapshot, StoreError, Tree},
};
use libp2p_identity::PeerId;
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
};

/// Identifies one running total.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Counter {
    /// Pins of one type, identified by [`PinKind::stored`].
    Kind(u8),
    /// Number of pins that are in the given tracker state on this peer.
    State(TrackedState),
    /// Number of pins allocated to the given peer.
    Peer(PeerId),
    /// Number of pins that every peer holds.
    Everywhere,
    /// Number of pins with more or fewer allocations than their factors allow.
    Irregular,
    /// The sizes of the pins that this peer has pinned, added up.
    Bytes,
    /// Number of pins that this peer has pinned, and whose size it does not know.
    Unmeasured,
    /// Number of changes retained in the change feed (the `events` tree).
    Changes,
    /// Number of request outcomes stored by idempotency key (the `requests` tree).
    Requests,
    /// Local operations not yet packed into a CRDT delta.
    Pending,
    /// Number of CRDT elements (pin versions) that have not been tombstoned.
    Elements,
    /// Number of CRDT tombstones.
    Tombstones,
    /// The sizes of the stored CRDT blocks, added up. Only for display: one that was lost and fetched again may count twice.
    BlockBytes,
    /// Number of CRDT blocks merged into the pinset.
    Merged,
    /// How many of them the store knows only by their IDs.
    AbsentBlocks,
}

impl Counter {
    /// Returns this counter's two-byte tag in the [`TOTALS`] row; `None` for per-peer counters, which have their own
    /// rows.
    fn code(self) -> Option<[u8; 2]> {
        Some(match self {
            Self::Kind(kind) => [b'k', kind],
            Self::State(state) => [b's', state.number()],
            Self::Peer(_) => return None,
            Self::Everywhere => *b"a ",
            Self::Irregular => *b"i ",
            Self::Bytes => *b"b ",
            Self::Unmeasured => *b"u ",
            Self::Changes => *b"c ",
            Self::Requests => *b"r ",
            Self::Pending => *b"w ",
            Self::Elements => *b"e ",
            Self::Tombstones => *b"t ",
            Self::Merged => *b"m ",
            Self::AbsentBlocks => *b"n ",
            Self::BlockBytes => *b"h ",
        })
    }

    fn from_code(code: [u8; 2]) -> Option<Self> {
        Some(match &code {
            [b'k', kind] => Self::Kind(*kind),
            [b's', state] => Self::State(TrackedState::from_number(*state)?),
            b"a " => Self::Everywhere,
            b"i " => Self::Irregular,
            b"b " => Self::Bytes,
            b"u " => Self::Unmeasured,
            b"c " => Self::Changes,
            b"r " => Self::Requests,
            b"w " => Self::Pending,
            b"e " => Self::Elements,
            b"t " => Self::Tombstones,
            b"m " => Self::Merged,
            b"n " => Self::AbsentBlocks,
            b"h " => Self::BlockBytes,
            _ => return None,
        })
    }
}

const VERSION: u8 = 1;

/// Key of the row that holds all counters except the per-peer ones. They share a row because nearly every batch updates
/// several of them, and writing one row is cheaper.
const TOTALS: &[u8] = b"totals";

/// Key prefix of the per-peer counters, followed by the binary peer ID.
const PEER: &[u8] = b"p/";

fn peer_key(peer: &PeerId) -> Vec<u8> {
    [PEER, &peer.to_bytes()].concat()
}

/// Decodes the [`TOTALS`] row, skipping counters with unknown tags.
fn read_totals(row: &[u8]) -> Option<BTreeMap<Counter, u64>> {
    let mut reader = RowReader::new(row, VERSION)?;
    let mut totals = BTreeMap::new();
    while !reader.is_empty() {
        let code = [reader.byte()?, reader.byte()?];
        let total = reader.int()?;
        totals.extend(Counter::from_code(code).map(|counter| (counter, total)));
    }
    Some(totals)
}

/// Migrates the counters from store format 2 (one row per counter) to the shared [`TOTALS`] row.
///
/// # Errors
/// When the store fails.
pub(super) fn fold_single_rows(store: &dyn Datastore, batch: &mut Batch) -> Result<(), StoreError> {
    let mut counters = Counters::load(&*store.snapshot()?)?;
    let mut cursor = Cursor::all(Tree::Counters);
    while !cursor.is_done() {
        for (key, row) in cursor.next_page(store, 1024)? {
            let counter = match key.split_first() {
                Some((b'k' | b's', [number])) => Counter::from_code([key[0], *number]),
                Some((b'p', peer)) => PeerId::from_bytes(peer).ok().map(Counter::Peer),
                Some((single, [])) => Counter::from_code([*single, b' ']),
                _ => None,
            };
            if let Some(counter) = counter {
                let total = RowReader::new(&row, VERSION).and_then(|mut r| r.int()).unwrap_or(0);
                counters.add(counter, total);
                batch.delete(Tree::Counters, key);
            }
        }
    }
    for (key, row) in counters.rows() {
        match row {
            Some(row) => batch.put(Tree::Counters, key, row),
            None => batch.delete(Tree::Counters, key),
        }
    }
    Ok(())
}

/// The in-memory values of all counters. Also tracks which counters need to be written back to the store.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Counters {
    totals: BTreeMap<Counter, u64>,
    changed: bool,
    changed_peers: BTreeSet<PeerId>,
    /// Changes of the counts by holder set. The counts themselves can be too many for memory.
    pub(super) sets: BTreeMap<HolderSet, i64>,
}

impl Counters {
    /// Loads all counters from `snapshot`.
    ///
    /// # Errors
    /// When the store fails.
    pub fn load(snapshot: &dyn Snapshot) -> Result<Self, StoreError> {
        let mut totals = BTreeMap::new();
        let mut cursor =
            Cursor::range(Tree::Counters, Bound::Unbounded, Bound::Excluded(holder_sets::PREFIX.to_vec()));
        while !cursor.is_done() {
            for (key, row) in cursor.next_page_of(snapshot, 1024)? {
                if key == TOTALS {
                    totals.extend(read_totals(&row).unwrap_or_default());
                } else if let Some(peer) =
                    key.strip_prefix(PEER).and_then(|peer| PeerId::from_bytes(peer).ok())
                    && let Some(total) = RowReader::new(&row, VERSION).and_then(|mut r| r.int())
                {
                    totals.insert(Counter::Peer(peer), total);
                }
            }
        }
        Ok(Self { totals, ..Self::default() })
    }

    /// Reads one counter with a point lookup. This is faster than [`Counters::load`], whose range scan has to skip the
    /// many overwritten counter values that the storage engine still buffers.
    ///
    /// # Errors
    /// When the store fails.
    pub fn read(snapshot: &dyn Snapshot, counter: Counter) -> Result<u64, StoreError> {
        let total = match counter {
            Counter::Peer(peer) => snapshot
                .get(Tree::Counters, &peer_key(&peer))?
                .and_then(|row| RowReader::new(&row, VERSION)?.int()),
            _ => snapshot
                .get(Tree::Counters, TOTALS)?
                .and_then(|row| read_totals(&row)?.get(&counter).copied()),
        };
        Ok(total.unwrap_or(0))
    }

    /// Returns the current value of `counter`.
    pub fn get(&self, counter: Counter) -> u64 {
        self.totals.get(&counter).copied().unwrap_or(0)
    }

    /// Returns the total number of pins, summed over all pin types.
    pub fn pins(&self) -> u64 {
        [PinKind::Bad, PinKind::Data, PinKind::Meta, PinKind::ClusterDag, PinKind::Shard]
            .iter()
            .map(|kind| self.get(Counter::Kind(kind.stored())))
            .sum()
    }

    /// Iterates over the non-zero counters and their values.
    pub fn iter(&self) -> impl Iterator<Item = (Counter, u64)> + '_ {
        self.totals.iter().map(|(counter, total)| (*counter, *total)).filter(|(_, total)| *total != 0)
    }

    fn change(&mut self, counter: Counter) -> &mut u64 {
        match counter {
            Counter::Peer(peer) => drop(self.changed_peers.insert(peer)),
            _ => self.changed = true,
        }
        self.totals.entry(counter).or_default()
    }

    /// Increases `counter` by the given amount.
    pub fn add(&mut self, counter: Counter, by: u64) {
        if by != 0 {
            let total = self.change(counter);
            *total = total.saturating_add(by);
        }
    }

    /// Subtracts from a counter, saturating at zero. Underflow means the counter was already wrong, which `state check`
    /// reports.
    pub fn sub(&mut self, counter: Counter, by: u64) {
        if by != 0 {
            let total = self.change(counter);
            *total = total.saturating_sub(by);
        }
    }

    fn count(&mut self, counter: Counter, by: u64, sign: i64) {
        if sign < 0 { self.sub(counter, by) } else { self.add(counter, by) }
    }

    /// Counts `pin` by its holders, or takes it out if `sign` is -1. Returns whether the pin is irregular.
    pub(super) fn count_holders(&mut self, pin: &Pin, sign: i64) -> bool {
        let has_content = !matches!(pin.kind, PinKind::Meta | PinKind::Bad);
        self.count(Counter::Everywhere, u64::from(has_content && pin.is_everywhere()), sign);
        let Some(set) = HolderSet::of(pin) else { return false };
        let is_irregular = set.is_irregular();
        self.count(Counter::Irregular, u64::from(is_irregular), sign);
        *self.sets.entry(set).or_default() += sign;
        is_irregular
    }

    /// Counts the size in `row`, or takes it out if `sign` is -1.
    pub(super) fn count_size(&mut self, row: &TrackerRow, sign: i64) {
        match (row.state, row.size) {
            (TrackedState::Pinned, 0) => self.count(Counter::Unmeasured, 1, sign),
            (TrackedState::Pinned, size) => self.count(Counter::Bytes, size, sign),
            _ => {}
        }
    }

    /// Writes the changed counters to `staged`, to be persisted by the next commit.
    ///
    /// # Errors
    /// When the store fails.
    pub fn stage(&mut self, staged: &mut Staged) -> Result<(), StoreError> {
        for (key, row) in self.rows() {
            match row {
                Some(row) => staged.put(Tree::Counters, key, row),
                None => staged.delete(Tree::Counters, key),
            }
        }
        holder_sets::stage(std::mem::take(&mut self.sets), staged)
    }

    /// Encodes the counters changed since the last call as key-value rows. A `None` value means "delete the row".
    fn rows(&mut self) -> Vec<(Vec<u8>, Option<Vec<u8>>)> {
        let peers = std::mem::take(&mut self.changed_peers).into_iter();
        let mut rows: Vec<_> = peers
            .map(|peer| {
                let total = self.get(Counter::Peer(peer));
                (peer_key(&peer), (total != 0).then(|| RowWriter::new(VERSION).int(total).finish()))
            })
            .collect();
        if std::mem::take(&mut self.changed) {
            let coded = self.iter().filter_map(|(counter, total)| Some((counter.code()?, total)));
            let row = coded.fold(RowWriter::new(VERSION), |row, (code, total)| row.raw(&code).int(total));
            rows.push((TOTALS.to_vec(), Some(row.finish())));
        }
        rows
    }
}
