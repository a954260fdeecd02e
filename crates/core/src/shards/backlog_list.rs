//! Stores the backlog in numbered slots without gaps, so that it is read by keys.
//!
//! Every record passes through the backlog. A scan of a range would have to skip the deletion marker that each has left.

use super::{Backlog, index::List};
use crate::{
    pinset::{RowReader, RowWriter, Staged},
    ports::datastore::{Snapshot, StoreError, Tree},
};

const VERSION: u8 = 1;

/// What is noted under the ID of a record.
#[derive(Clone, Copy)]
struct Entry {
    reason: Backlog,
    slot: u64,
}

impl Entry {
    fn decode(row: Option<Vec<u8>>) -> Option<Self> {
        let mut row = RowReader::new(row.as_deref()?, VERSION)?;
        Some(Self { reason: Backlog::decode(&[row.byte()?]), slot: row.int()? })
    }

    fn encode(self) -> Vec<u8> {
        RowWriter::new(VERSION).byte(self.reason as u8).int(self.slot).finish()
    }
}

fn entry_key(id: u64) -> Vec<u8> {
    List::Backlog.entry(&[], id)
}

fn slot_key(slot: u64) -> Vec<u8> {
    List::BacklogSlots.entry(&[], slot)
}

fn length_key() -> Vec<u8> {
    List::BacklogSlots.prefix(&[])
}

fn encode_number(number: u64) -> Vec<u8> {
    RowWriter::new(VERSION).int(number).finish()
}

/// A missing row is 0, which is the ID of no record.
fn decode_number(row: Option<Vec<u8>>) -> u64 {
    row.as_deref().and_then(|row| RowReader::new(row, VERSION)?.int()).unwrap_or(0)
}

/// Reads why a record is in the backlog.
pub(super) fn reason(view: &dyn Snapshot, id: u64) -> Result<Option<Backlog>, StoreError> {
    Ok(Entry::decode(view.get(Tree::TableIndex, &entry_key(id))?).map(|entry| entry.reason))
}

/// Reads the IDs of the records in the backlog, in ascending order.
pub(super) fn ids(view: &dyn Snapshot) -> Result<Vec<u64>, StoreError> {
    let mut ids = Vec::new();
    for slot in 0..decode_number(view.get(Tree::TableIndex, &length_key())?) {
        ids.push(decode_number(view.get(Tree::TableIndex, &slot_key(slot))?));
    }
    ids.sort_unstable();
    Ok(ids)
}

/// Notes why a record is in the backlog, or takes it out.
pub(super) fn set(staged: &mut Staged, id: u64, reason: Option<Backlog>) -> Result<(), StoreError> {
    match (Entry::decode(staged.get(Tree::TableIndex, &entry_key(id))?), reason) {
        (None, Some(reason)) => append(staged, id, reason)?,
        (Some(noted), None) => remove(staged, id, noted.slot)?,
        (Some(noted), Some(reason)) if noted.reason != reason => {
            staged.put(Tree::TableIndex, entry_key(id), Entry { reason, ..noted }.encode());
        }
        _ => {}
    }
    Ok(())
}

fn append(staged: &mut Staged, id: u64, reason: Backlog) -> Result<(), StoreError> {
    let slot = decode_number(staged.get(Tree::TableIndex, &length_key())?);
    staged.put(Tree::TableIndex, entry_key(id), Entry { reason, slot }.encode());
    staged.put(Tree::TableIndex, slot_key(slot), encode_number(id));
    staged.put(Tree::TableIndex, length_key(), encode_number(slot + 1));
    Ok(())
}

/// The record in the last slot fills the gap.
fn remove(staged: &mut Staged, id: u64, slot: u64) -> Result<(), StoreError> {
    let last_slot = decode_number(staged.get(Tree::TableIndex, &length_key())?).saturating_sub(1);
    let last_id = decode_number(staged.get(Tree::TableIndex, &slot_key(last_slot))?);
    if last_id != id
        && let Some(last) = Entry::decode(staged.get(Tree::TableIndex, &entry_key(last_id))?)
    {
        staged.put(Tree::TableIndex, entry_key(last_id), Entry { slot, ..last }.encode());
        staged.put(Tree::TableIndex, slot_key(slot), encode_number(last_id));
    }
    staged.delete(Tree::TableIndex, entry_key(id));
    staged.delete(Tree::TableIndex, slot_key(last_slot));
    staged.put(Tree::TableIndex, length_key(), encode_number(last_slot));
    Ok(())
}
