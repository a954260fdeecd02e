//! Read-only pinset queries that bypass the writer: lookups by key, full scans in key order, and scans by status.

mod tracked_cursor;

pub use tracked_cursor::{Tracked, TrackedCursor};

use super::{TrackerRow, stored_pin};
use crate::{
    Pin, PinKey,
    ports::{
        consensus::Etag,
        datastore::{Datastore, Row, Snapshot, StoreError, Tree},
    },
};

/// Reads the pin stored under `key`, along with its ETag.
///
/// # Errors
/// When the store fails.
pub fn pin(snapshot: &dyn Snapshot, key: &PinKey) -> Result<Option<(Pin, Etag)>, StoreError> {
    let row = snapshot.get(Tree::Pins, key.as_bytes())?;
    Ok(row.map(|row| (stored_pin::pin(key, &row), stored_pin::etag(&row))))
}

/// Like [`pin`] for those of `keys` that are in the pinset, but faster for many.
///
/// # Errors
/// When the store fails.
pub fn pins(snapshot: &dyn Snapshot, keys: &[PinKey]) -> Result<Vec<(Pin, Etag)>, StoreError> {
    let rows = snapshot.get_many(Tree::Pins, &Vec::from_iter(keys.iter().map(PinKey::as_bytes)))?;
    let found = keys.iter().zip(rows).filter_map(|(key, row)| Some((key, row?)));
    Ok(found.map(|(key, row)| (stored_pin::pin(key, &row), stored_pin::etag(&row))).collect())
}

/// Like [`pin`], if the store can answer without waiting; see [`Datastore::recent`].
pub fn recent_pin(store: &dyn Datastore, key: &PinKey) -> Option<(Pin, Etag)> {
    let row = store.recent(&[Tree::Pins], key.as_bytes())?.pop()?;
    Some((stored_pin::pin(key, &row), stored_pin::etag(&row)))
}

/// Reads a pin and its tracker row, if the store can answer without waiting; see [`Datastore::recent`].
pub fn recent_tracked_pin(store: &dyn Datastore, key: &PinKey) -> Option<(Pin, TrackerRow)> {
    let rows = store.recent(&[Tree::Pins, Tree::Tracker], key.as_bytes())?;
    Some((stored_pin::pin(key, rows.first()?), TrackerRow::decode(rows.last()?)?))
}

/// Reads the pin stored under `key`, without computing its ETag.
///
/// # Errors
/// When the store fails.
pub fn untagged_pin(snapshot: &dyn Snapshot, key: &PinKey) -> Result<Option<Pin>, StoreError> {
    Ok(snapshot.get(Tree::Pins, key.as_bytes())?.map(|row| stored_pin::pin(key, &row)))
}

/// Like [`untagged_pin`] for each of `keys`, but faster for many.
///
/// # Errors
/// When the store fails.
pub fn untagged_pins(snapshot: &dyn Snapshot, keys: &[PinKey]) -> Result<Vec<Option<Pin>>, StoreError> {
    let rows = snapshot.get_many(Tree::Pins, &Vec::from_iter(keys.iter().map(PinKey::as_bytes)))?;
    Ok(keys.iter().zip(rows).map(|(key, row)| Some(stored_pin::pin(key, &row?))).collect())
}

/// Reads the pins under `keys` with their state on this peer. Keys without a tracker row are left out.
///
/// # Errors
/// When the store fails.
pub fn tracked_pins(snapshot: &dyn Snapshot, keys: Vec<PinKey>) -> Result<Vec<Tracked>, StoreError> {
    let pins = untagged_pins(snapshot, &keys)?;
    let rows = tracker_rows(snapshot, &keys)?;
    let all = keys.into_iter().zip(pins).zip(rows);
    Ok(all.filter_map(|((key, pin), row)| Some(Tracked { key, pin, row: row? })).collect())
}

/// Like [`tracker_row`] for each of `keys`, but faster for many.
///
/// # Errors
/// When the store fails.
pub fn tracker_rows(snapshot: &dyn Snapshot, keys: &[PinKey]) -> Result<Vec<Option<TrackerRow>>, StoreError> {
    let rows = snapshot.get_many(Tree::Tracker, &Vec::from_iter(keys.iter().map(PinKey::as_bytes)))?;
    Ok(rows.into_iter().map(|row| TrackerRow::decode(&row?)).collect())
}

/// Reads the tracker row (this peer's pinning state) for `key`.
///
/// # Errors
/// When the store fails.
pub fn tracker_row(snapshot: &dyn Snapshot, key: &PinKey) -> Result<Option<TrackerRow>, StoreError> {
    Ok(snapshot.get(Tree::Tracker, key.as_bytes())?.as_deref().and_then(TrackerRow::decode))
}

/// Decodes raw rows from the `pins` tree into pins.
pub fn decode_pins(rows: Vec<Row>) -> Vec<Pin> {
    rows.into_iter()
        .filter_map(|(key, row)| Some(stored_pin::pin(&PinKey::from_bytes(&key).ok()?, &row)))
        .collect()
}
