//! Reads names and records. All functions fail when the store does.

use std::ops::Bound;

use super::{name::Name, rows::KeptRecord};
use crate::{
    PeerId,
    claims::{Label, Owner},
    ports::datastore::{Cursor, MAX_PAGE, Row, Snapshot, StoreError, Tree},
    tables::{Names, Records, Table, stored},
};

/// How many rows of a key are read to find its newest record. Tombstones of higher sequence numbers are rare.
const NEWEST_ROWS: usize = 4;

/// Returns a cursor over the names of `owner`, or of all.
pub fn names_of(owner: Option<&Owner>) -> Cursor {
    let owner = owner.map(|owner| format!("{}/", owner.as_str())).unwrap_or_default();
    Cursor::prefix(Tree::Tables, [Names::SPEC.prefix, &owner].concat().as_bytes())
}

/// Reads up to `limit` names. Removed ones are left out, so an empty page is not the end.
pub fn next_names(view: &dyn Snapshot, cursor: &mut Cursor, limit: usize) -> Result<Vec<Name>, StoreError> {
    let rows = cursor.next_page_of(view, limit)?;
    Ok(rows.iter().filter_map(stored::typed::<Names>).map(|(_, name)| name).filter(Name::exists).collect())
}

/// Reads the names with this label, oldest first. There is only one, unless two peers have made it while they were apart.
pub fn labelled(view: &dyn Snapshot, owner: &Owner, label: &Label) -> Result<Vec<Name>, StoreError> {
    let prefix = format!("{}{}/{label} ", Names::SPEC.prefix, owner.as_str());
    let (mut cursor, mut names) = (Cursor::prefix(Tree::Tables, prefix.as_bytes()), Vec::new());
    while !cursor.is_done() {
        names
            .extend(next_names(view, &mut cursor, MAX_PAGE)?.into_iter().filter(|name| name.label == *label));
    }
    names.sort_by_key(|name| name.life.since);
    Ok(names)
}

/// Reads the label and the key of each name of `owner`.
pub fn labels(view: &dyn Snapshot, owner: &Owner) -> Result<Vec<(Label, Option<PeerId>)>, StoreError> {
    let (mut cursor, mut labels) = (names_of(Some(owner)), Vec::new());
    while !cursor.is_done() {
        labels.extend(next_names(view, &mut cursor, 256)?.into_iter().map(|name| (name.label, name.key)));
    }
    Ok(labels)
}

/// Returns the key of a record's row.
pub fn record_key(key: &PeerId, sequence: u64) -> String {
    format!("{key}/{sequence:016x}")
}

fn decode_record(row: &Row) -> Option<(PeerId, KeptRecord)> {
    let (name, record) = stored::typed::<Records>(row)?;
    Some((name.split_once('/')?.0.parse().ok()?, record))
}

/// Reads the record of `key` with the highest sequence number.
pub fn record(view: &dyn Snapshot, key: &PeerId) -> Result<Option<KeptRecord>, StoreError> {
    let rows = rows_from(view, key, 0)?;
    Ok(rows.iter().find_map(stored::typed::<Records>).map(|(_, record)| record))
}

/// Returns whether `key` has a record with a higher number than `sequence`, or had one until lately.
pub fn had_later_record(view: &dyn Snapshot, key: &PeerId, sequence: u64) -> Result<bool, StoreError> {
    Ok(sequence < u64::MAX && !rows_from(view, key, sequence + 1)?.is_empty())
}

fn rows_from(view: &dyn Snapshot, key: &PeerId, sequence: u64) -> Result<Vec<Row>, StoreError> {
    let [first, last] = [sequence, u64::MAX]
        .map(|sequence| [Records::SPEC.prefix, &record_key(key, sequence)].concat().into_bytes());
    view.page_back(Tree::Tables, Bound::Included(&first), Bound::Included(&last), NEWEST_ROWS)
}

/// Returns a cursor over all records.
pub fn records() -> Cursor {
    Cursor::prefix(Tree::Tables, Records::SPEC.prefix.as_bytes())
}

/// Reads up to `limit` records.
pub fn next_records(
    view: &dyn Snapshot,
    cursor: &mut Cursor,
    limit: usize,
) -> Result<Vec<(PeerId, KeptRecord)>, StoreError> {
    Ok(cursor.next_page_of(view, limit)?.iter().filter_map(decode_record).collect())
}
