//! The row in which a [removed pin](super::removed) is kept.

use super::{
    row_codec::{RowReader, RowWriter},
    staged::Staged,
};
use crate::{PinKey, UnixMillis, ports::datastore::Tree};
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
