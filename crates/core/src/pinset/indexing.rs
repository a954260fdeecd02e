//! Builds missing or outdated search indexes while the pinset stays in use.
//!
//! The writer backfills an index by scanning all pins in key order, one step at a time. Meanwhile it also indexes each
//! pin that changes; indexing a pin twice is harmless. Each step is committed with its progress as part of an ordinary
//! batch, so the backfill resumes after a restart.

use super::{
    row_codec::{RowReader, RowWriter},
    search_index::{self, SearchIndex},
    staged::Staged,
    stored_pin,
};
use crate::{
    PinKey,
    ports::datastore::{Batch, Snapshot, StoreError, Tree},
};

/// The current search index format. An index stored in any other format is cleared and rebuilt.
const VERSION: u64 = 1;

const ROW: u8 = 1;

/// Key prefix of the rows that record each index's build progress, followed by the index's tree number.
const KEY_PREFIX: &[u8] = b"index/";

/// Number of pins indexed, or outdated index rows deleted, per step.
const STEP: usize = 512;

/// The build progress of a search index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum IndexState {
    /// The outdated index is being deleted before a rebuild. Holds the last key deleted so far.
    Clearing(Vec<u8>),
    /// Existing pins are being indexed, in key order.
    Building {
        /// Key of the last pin indexed so far.
        after: Vec<u8>,
        /// Number of pins indexed so far.
        done: u64,
    },
    /// Every pin is indexed.
    Ready,
}

impl IndexState {
    /// The initial state of an index with no recorded progress. The index is cleared first, because it may contain rows
    /// of an unknown version.
    fn start() -> Self {
        Self::Clearing(Vec::new())
    }

    fn encode(&self) -> Vec<u8> {
        let row = RowWriter::new(ROW).int(VERSION);
        match self {
            Self::Clearing(after) => row.byte(0).bytes(after),
            Self::Building { after, done } => row.byte(1).bytes(after).int(*done),
            Self::Ready => row.byte(2),
        }
        .finish()
    }

    fn decode(row: &[u8]) -> Option<Self> {
        let mut reader = RowReader::new(row, ROW)?;
        if reader.int()? != VERSION {
            return None;
        }
        Some(match reader.byte()? {
            0 => Self::Clearing(reader.bytes()?.to_vec()),
            1 => Self::Building { after: reader.bytes()?.to_vec(), done: reader.int()? },
            2 => Self::Ready,
            _ => return None,
        })
    }

    fn of_row(row: Option<&[u8]>) -> Self {
        row.and_then(Self::decode).unwrap_or_else(Self::start)
    }
}

fn state_key(index: SearchIndex) -> Vec<u8> {
    [KEY_PREFIX, &[index.tree().number()]].concat()
}

/// Reads the build progress of `index`.
///
/// # Errors
/// When the store fails.
pub fn state(snapshot: &dyn Snapshot, index: SearchIndex) -> Result<IndexState, StoreError> {
    Ok(IndexState::of_row(snapshot.get(Tree::Meta, &state_key(index))?.as_deref()))
}

/// Marks all search indexes as complete. Only valid for a store that has no pins.
pub(super) fn stamp(batch: &mut Batch) {
    for index in SearchIndex::ALL {
        batch.put(Tree::Meta, state_key(index), IndexState::Ready.encode());
    }
}

/// Returns the first search index that is not fully built yet.
///
/// # Errors
/// When the store fails.
pub(super) fn unfinished(staged: &Staged) -> Result<Option<SearchIndex>, StoreError> {
    for index in SearchIndex::ALL {
        let row = staged.get(Tree::Meta, &state_key(index))?;
        if IndexState::of_row(row.as_deref()) != IndexState::Ready {
            return Ok(Some(index));
        }
    }
    Ok(None)
}

/// Stages the next step of clearing or building `index`, and returns its new state.
///
/// # Errors
/// When the store fails; then nothing is staged.
pub(super) fn step(staged: &mut Staged, index: SearchIndex) -> Result<IndexState, StoreError> {
    let row = staged.get(Tree::Meta, &state_key(index))?;
    let next = match IndexState::of_row(row.as_deref()) {
        IndexState::Clearing(after) => clear(staged, index, &after)?,
        IndexState::Building { after, done } => build(staged, index, &after, done)?,
        IndexState::Ready => IndexState::Ready,
    };
    staged.put(Tree::Meta, state_key(index), next.encode());
    Ok(next)
}

fn clear(staged: &mut Staged, index: SearchIndex, after: &[u8]) -> Result<IndexState, StoreError> {
    let rows = staged.range_from(index.tree(), &[], &first_key_after(after), STEP)?;
    let last = rows.last().map(|(key, _)| key.clone());
    for (key, _) in rows {
        staged.delete(index.tree(), key);
    }
    Ok(match last {
        Some(last) => IndexState::Clearing(last),
        None => IndexState::Building { after: Vec::new(), done: 0 },
    })
}

fn build(staged: &mut Staged, index: SearchIndex, after: &[u8], done: u64) -> Result<IndexState, StoreError> {
    let pins = staged.range_from(Tree::Pins, &[], &first_key_after(after), STEP)?;
    let Some((last, _)) = pins.last() else { return Ok(IndexState::Ready) };
    let next = IndexState::Building { after: last.clone(), done: done + pins.len() as u64 };
    for (key, row) in pins {
        let Ok(key) = PinKey::from_bytes(&key) else { continue };
        for (of, row_key) in search_index::rows(&key, &stored_pin::pin(&key, &row)) {
            if of == index {
                staged.put(index.tree(), row_key, Vec::new());
            }
        }
    }
    Ok(next)
}

/// Returns the first possible key after `key`. An empty `key` stands for the start of the tree.
fn first_key_after(key: &[u8]) -> Vec<u8> {
    if key.is_empty() { Vec::new() } else { [key, &[0]].concat() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn states_round_trip_and_unknown_ones_start_anew() {
        for state in [
            IndexState::Clearing(b"a".to_vec()),
            IndexState::Building { after: b"b".to_vec(), done: 300 },
            IndexState::Ready,
        ] {
            assert_eq!(IndexState::of_row(Some(&state.encode())), state);
        }
        let other_version = RowWriter::new(ROW).int(VERSION + 1).byte(2).finish();
        for row in [None, Some(&b""[..]), Some(&other_version)] {
            assert_eq!(IndexState::of_row(row), IndexState::start());
        }
    }
}
