//! The pinset's change feed. Each committed batch is one row; at most a million changes are retained, for about a day.

use super::{
    row_codec::{RowReader, RowWriter},
    staged::Staged,
    tracker_row::TrackedState,
};
use crate::{
    PinKey, UnixMillis,
    ports::{
        consensus::Etag,
        datastore::{Batch, Datastore, Durability, Row, Snapshot, StoreError, Tree},
    },
};
use std::{ops::Bound, time::Duration};

/// Maximum number of changes kept. Beyond this, the oldest are deleted.
pub const MAX_CHANGES: u64 = 1_000_000;

/// Maximum number of changes in one row, because a reader holds whole rows in memory. A batch with more takes several
/// numbers.
pub(super) const ROW_CHANGES: usize = 8192;

/// How long entries are retained in the change feed.
pub const MAX_AGE: Duration = Duration::from_secs(24 * 3600);

/// Maximum number of event rows pruned per commit. A larger backlog, as after a long idle period, is spread over
/// several commits.
pub(super) const TRIM_ROWS: usize = 64;

const VERSION: u8 = 1;

/// Key of the row that holds the random ID of this store's change feed; see [`begin_history`].
const HISTORY: &[u8] = b"events-history";

/// Key of the row that holds the number of the last batch pruned from the change feed.
const TRIMMED: &[u8] = b"events-trimmed";

/// What happened to a pin.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChangeKind {
    /// The pin was added or replaced. Carries the ETag of the new value.
    Pinned(Etag),
    /// The pin was removed from the pinset.
    Unpinned,
    /// The state of the pin on this peer changed.
    Status(TrackedState),
    /// The pin was removed from the pinset, and this peer has nothing left to unpin.
    UnpinnedHere,
    /// A claim on the CID was made, changed or ended. Only its owner is told.
    Claim {
        /// The [number](crate::claims::Owner::number) of the owner.
        owner: u64,
        /// The tag of the pin that the owner has now, if it has one.
        etag: Option<Etag>,
    },
}

/// An entry in the change feed, describing a change to one pin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// Key of the pin that changed.
    pub key: PinKey,
    /// What happened.
    pub kind: ChangeKind,
}

/// The pin changes that were committed together in one write batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EventBatch {
    /// When the changes were written.
    pub time: UnixMillis,
    /// The changes, in the order in which they took effect.
    pub changes: Vec<Change>,
}

impl EventBatch {
    /// Encodes the row.
    pub fn encode(&self) -> Vec<u8> {
        let mut row = RowWriter::new(VERSION).int(self.time.0).int(self.changes.len() as u64);
        for change in &self.changes {
            row = match change.kind {
                ChangeKind::Pinned(etag) => row.byte(1).raw(&etag.0),
                ChangeKind::Unpinned => row.byte(2),
                ChangeKind::Status(state) => row.byte(3).byte(state.number()),
                ChangeKind::UnpinnedHere => row.byte(4),
                ChangeKind::Claim { owner, etag } => {
                    row.byte(5).raw(&owner.to_be_bytes()).bytes(etag.as_ref().map_or(&[], |etag| &etag.0))
                }
            }
            .bytes(change.key.as_bytes());
        }
        row.finish()
    }

    /// Decodes a row; returns `None` if it is malformed.
    pub fn decode(row: &[u8]) -> Option<Self> {
        let mut reader = RowReader::new(row, VERSION)?;
        let time = UnixMillis(reader.int()?);
        let count = reader.int()?;
        let mut changes = Vec::new();
        for _ in 0..count {
            let kind = match reader.byte()? {
                1 => ChangeKind::Pinned(Etag(reader.fixed(16)?.try_into().ok()?)),
                2 => ChangeKind::Unpinned,
                3 => ChangeKind::Status(TrackedState::from_number(reader.byte()?)?),
                4 => ChangeKind::UnpinnedHere,
                5 => ChangeKind::Claim {
                    owner: super::row_codec::read_be(reader.fixed(8)?)?,
                    etag: reader.bytes()?.try_into().ok().map(Etag),
                },
                _ => return None,
            };
            changes.push(Change { key: PinKey::from_bytes(reader.bytes()?).ok()?, kind });
        }
        Some(Self { time, changes })
    }

    fn head(row: &[u8]) -> Option<(UnixMillis, u64)> {
        let mut reader = RowReader::new(row, VERSION)?;
        Some((UnixMillis(reader.int()?), reader.int()?))
    }
}

/// Returns the key in the `events` tree for the batch numbered `sequence`.
pub fn key(sequence: u64) -> Vec<u8> {
    sequence.to_be_bytes().to_vec()
}

/// Returns the random ID of this store's change feed, or 0 if [`begin_history`] has not been called.
///
/// # Errors
/// When the store fails.
pub fn history(snapshot: &dyn Snapshot) -> Result<u32, StoreError> {
    let row = snapshot.get(Tree::Meta, HISTORY)?;
    Ok(row.and_then(|row| Some(u32::from_be_bytes(row.try_into().ok()?))).unwrap_or(0))
}

/// Returns whether this row holds the change feed's ID, which is unique to a store and must not be copied to another.
pub fn is_history(tree: Tree, key: &[u8]) -> bool {
    tree == Tree::Meta && key == HISTORY
}

/// Sets the ID of the store's change feed to `number`, which must be random. Feed positions embed this ID, so a
/// position is rejected if it comes from another store, or from before this store's contents were replaced.
///
/// # Errors
/// When the store fails.
pub fn begin_history(store: &dyn Datastore, number: u32) -> Result<(), StoreError> {
    let mut batch = Batch::new();
    batch.put(Tree::Meta, HISTORY, number.to_be_bytes());
    store.commit(batch, Durability::Flushed)
}

/// Returns the number of the last batch pruned from the change feed, or 0 if nothing was pruned.
///
/// # Errors
/// When the store fails.
pub fn trimmed(snapshot: &dyn Snapshot) -> Result<u64, StoreError> {
    Ok(snapshot.get(Tree::Meta, TRIMMED)?.as_deref().and_then(super::row_codec::read_be).unwrap_or(0))
}

/// Reads up to `limit` event batches with numbers between `from` and `to`. Returns each batch with its number.
///
/// # Errors
/// When the store fails.
pub fn batches(
    snapshot: &dyn Snapshot,
    from: u64,
    to: u64,
    limit: usize,
) -> Result<Vec<(u64, EventBatch)>, StoreError> {
    let from = key(from);
    let to = key(to);
    let rows = snapshot.page(Tree::Events, Bound::Included(&from), Bound::Included(&to), limit)?;
    Ok(rows
        .into_iter()
        .filter_map(|(key, row)| Some((super::row_codec::read_be(&key)?, EventBatch::decode(&row)?)))
        .collect())
}

/// Prunes the oldest event batches to enforce [`MAX_AGE`] and [`MAX_CHANGES`], and returns the number of changes
/// deleted. `total` is the number of changes stored. The scan starts at batch number `oldest`, which is advanced so
/// that the next call resumes where this one stopped. Batches after `newest` are kept.
///
/// # Errors
/// When the store fails.
pub fn trim(
    staged: &mut Staged,
    mut total: u64,
    oldest: &mut u64,
    newest: u64,
    now: UnixMillis,
) -> Result<u64, StoreError> {
    let mut gone = 0;
    for _ in 0..TRIM_ROWS {
        let Some((key, row)) = first_from(staged, *oldest)? else { break };
        let (time, count) = EventBatch::head(&row).unwrap_or_default();
        *oldest = super::row_codec::read_be(&key).unwrap_or(*oldest);
        if *oldest > newest || (total <= MAX_CHANGES && now.since(time) <= MAX_AGE) {
            break;
        }
        staged.put(Tree::Meta, TRIMMED.to_vec(), key.clone());
        staged.delete(Tree::Events, key);
        *oldest += 1;
        total = total.saturating_sub(count);
        gone += count;
    }
    Ok(gone)
}

/// Reads the row of the batch `sequence`, or else of the next batch that has one. A row can have hundreds of kilobytes,
/// so this scans only if it must: a scan reads several rows ahead.
fn first_from(staged: &Staged, sequence: u64) -> Result<Option<Row>, StoreError> {
    let key = key(sequence);
    match staged.get(Tree::Events, &key)? {
        Some(row) => Ok(Some((key, row))),
        None => Ok(staged.range_from(Tree::Events, &[], &key, 1)?.pop()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_round_trip() {
        let key = PinKey::from_cid(&"bafkqaaa".parse().unwrap());
        let kinds = [
            ChangeKind::Pinned(Etag([9; 16])),
            ChangeKind::Unpinned,
            ChangeKind::Status(TrackedState::Pinned),
            ChangeKind::UnpinnedHere,
            ChangeKind::Claim { owner: 7, etag: None },
            ChangeKind::Claim { owner: u64::MAX, etag: Some(Etag([8; 16])) },
        ];
        let batch = EventBatch {
            time: UnixMillis(5),
            changes: kinds.into_iter().map(|kind| Change { key: key.clone(), kind }).collect(),
        };
        assert_eq!(EventBatch::decode(&batch.encode()), Some(batch));
        assert_eq!(EventBatch::decode(&[1, 1, 1]), None);
    }
}
