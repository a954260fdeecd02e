//! The entries of records in the index of the tables. They follow from one row; `backlog` has those that follow from several.

use super::Record;
use crate::{
    UnixMillis,
    pinset::removed::KEPT_FOR,
    tables::{Row, ShardRecords, Table},
};

/// The first byte of an entry in `Tree::TableIndex`. The record's ID ends each.
#[derive(Debug, Clone, Copy)]
#[repr(u8)]
pub(crate) enum List {
    /// All records that have a root, by that.
    Roots = b's',
    /// The live ones, by the time of the first pin and then by the root.
    Oldest = b'1',
    /// The same with the complement of that time.
    Newest = b'2',
    /// The live ones that expire, by that time.
    Expiring = b'3',
    /// The ended ones, by the time until which they are kept.
    Ended = b'4',
    /// Those that are not at rest. The value says why, and names the slot.
    Backlog = b'5',
    /// Then a slot instead of the ID, which is the value. Without a slot, the value is their number.
    BacklogSlots = b'6',
    /// Then a CID instead of the ID. The value says what it is counted as. Without a CID, it has the sums.
    Tally = b'7',
}

impl List {
    /// Returns whether `entry` follows from several rows, so that [`entries`] has it for none.
    pub(crate) fn is_of_several_rows(entry: &[u8]) -> bool {
        [Self::Backlog, Self::BacklogSlots, Self::Tally]
            .into_iter()
            .any(|list| entry.first() == Some(&(list as u8)))
    }

    pub(super) fn prefix(self, by: &[u8]) -> Vec<u8> {
        [&[self as u8], by].concat()
    }

    pub(super) fn entry(self, by: &[u8], id: u64) -> Vec<u8> {
        [&[self as u8], by, &id.to_be_bytes()].concat()
    }
}

pub(super) fn id_in(entry: &[u8]) -> u64 {
    entry.last_chunk().copied().map_or(0, u64::from_be_bytes)
}

/// Decodes a row of any table, if it is a record.
pub(crate) fn record_in(name: &str, value: &[u8]) -> Option<Record> {
    name.starts_with(ShardRecords::SPEC.prefix).then(|| Record::decode(value))?
}

/// Returns the entries of a row of any table.
pub(crate) fn entries(name: &str, value: &[u8]) -> Vec<Vec<u8>> {
    let Some(record) = record_in(name, value) else { return Vec::new() };
    let by_time = |list: List, time: UnixMillis, then: &[u8]| {
        list.entry(&[&time.0.to_be_bytes(), then].concat(), record.id)
    };
    let mut entries = Vec::from_iter(record.root.map(|root| List::Roots.entry(&root.to_bytes(), record.id)));
    if record.state.has_ended() {
        entries.push(by_time(List::Ended, record.changed.plus(KEPT_FOR), &[]));
    } else if let Some(pin) = record.to_pin() {
        let created = pin.created_millis().unwrap_or_default();
        entries.push(by_time(List::Oldest, created, pin.key().as_bytes()));
        entries.push(by_time(List::Newest, UnixMillis(!created.0), pin.key().as_bytes()));
        entries.extend(pin.options.expire_at.map(|at| by_time(List::Expiring, at.millis(), &[])));
    }
    entries
}
