//! Read-only pinset queries that bypass the writer: lookups by key, full scans in key order, and scans by status.

mod tracked_cursor;

pub use tracked_cursor::{Tracked, TrackedCursor};

use super::{TrackerRow, stored_pin};
use crate::{
    Pin, PinKey,
    ports::{
        consensus::Etag,
        datastore::{Row, Snapshot, StoreError, Tree},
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
