//! The row in which a [removed pin](super::removed) is kept.

use super::{
    row_codec::{RowReader, RowWriter},
    staged::Staged,
};
use crate::{
    PinKey, UnixMillis,
    ports::datastore::{StoreError, Tree},
};
use std::time::Duration;

/// How long a removed pin can be restored.
pub const KEPT_FOR: Duration = Duration::from_hours(7 * 24);
/// How the keys of the rows in [`Tree::Meta`] begin.
pub const PREFIX: &[u8] = b"removed/";
const VERSION: u8 = 1;

pub(super) fn row_key(key: &PinKey) -> Vec<u8> {
    [PREFIX, key.as_bytes()].concat()
}

/// Returns the time and the encoded pin of a row that is not too old.
pub(super) fn recent(row: &[u8], now: UnixMillis) -> Option<(UnixMillis, &[u8])> {
    let mut row = RowReader::new(row, VERSION)?;
    let at = UnixMillis(row.int()?);
    (now.since(at) < KEPT_FOR).then(|| (at, row.rest()))
}

/// Records the removal of a pin, whose encoding is `value`.
pub(crate) fn put(staged: &mut Staged, key: &PinKey, value: &[u8], at: UnixMillis) {
    staged.put(Tree::Meta, row_key(key), RowWriter::new(VERSION).int(at.0).raw(value).finish());
}

/// Reads `limit` rows from the key `from` on, and deletes those that are too old. Returns the key of the next row, if any.
pub(super) fn sweep(
    staged: &mut Staged,
    from: &[u8],
    limit: usize,
    now: UnixMillis,
) -> Result<Option<Vec<u8>>, StoreError> {
    let mut rows = staged.range_from(Tree::Meta, PREFIX, from, limit + 1)?.into_iter();
    for (key, _) in rows.by_ref().take(limit).filter(|(_, row)| recent(row, now).is_none()) {
        staged.delete(Tree::Meta, key);
    }
    Ok(rows.next().map(|(key, _)| key))
}
