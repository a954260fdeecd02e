//! Splits long values across several sled rows ("pieces").
//!
//! sled stores a page larger than a quarter of a log segment in a separate blob file. If a crash loses that file, sled
//! drops the row but keeps the rest of its batch. Splitting values keeps pages small enough for the log, so batches
//! stay atomic.

use cluster_core::ports::datastore::StoreError;
use sled::{Batch, IVec};
use std::path::Path;

/// Values longer than this many bytes are split into pieces of this size. A sled page holds about 16 rows (at most 32),
/// so it stays small enough to be stored in the log rather than in a blob file.
pub(super) const PIECE: usize = 16 * 1024;

/// sled's log segment size, in bytes. sled stores any page larger than a quarter of a segment in a separate file.
pub(super) const SEGMENT: usize = 2 * 1024 * 1024;

/// Tag byte for a value that is stored unsplit.
const WHOLE: u8 = 0;
/// Tag byte for a split value. The rest of the row is the value's total length.
const IN_PIECES: u8 = 1;
/// Key prefix for pieces, distinct from every `Tree` number.
const PIECE_KEY: u8 = 0xfe;

/// Adds a write of `key` to `batch`, or a deletion if `value` is `None`. `before` is the old value's length, if any.
pub(super) fn put(batch: &mut Batch, key: &[u8], before: Option<usize>, value: Option<&[u8]>) {
    let needed = value.map_or(0, |value| count(value.len()));
    for number in needed..before.map_or(0, count) {
        batch.remove(piece_key(key, number));
    }
    match value {
        None if before.is_none() => {}
        None => batch.remove(key),
        Some(value) if needed == 0 => batch.insert(key, with_first(WHOLE, value)),
        Some(value) => {
            batch.insert(key, with_first(IN_PIECES, &(value.len() as u64).to_le_bytes()));
            for (number, piece) in value.chunks(PIECE).enumerate() {
                batch.insert(piece_key(key, number), piece);
            }
        }
    }
}

/// Returns a row's full value. If the value was split into pieces, fetches them with `read` and joins them.
///
/// # Errors
/// [`StoreError::Damaged`] when the row is malformed or a piece is missing, and the errors of `read`.
pub(super) fn value_of(
    key: &[u8],
    row: &[u8],
    folder: &Path,
    read: impl Fn(&[u8]) -> Result<Option<IVec>, StoreError>,
) -> Result<Vec<u8>, StoreError> {
    let damaged = |detail: &str| StoreError::Damaged { path: folder.to_owned(), detail: detail.to_owned() };
    match row.split_first() {
        Some((&WHOLE, value)) => Ok(value.to_vec()),
        Some((&IN_PIECES, len)) => {
            let len = len.try_into().ok().map(u64::from_le_bytes).and_then(|len| usize::try_from(len).ok());
            let len = len.ok_or_else(|| damaged("the length of a value cannot be read"))?;
            let mut value = Vec::new();
            for number in 0..count(len) {
                let piece = read(&piece_key(key, number))?;
                value.extend_from_slice(&piece.ok_or_else(|| damaged("a piece of a value is missing"))?);
            }
            if value.len() != len {
                return Err(damaged("the pieces of a value have the wrong length"));
            }
            Ok(value)
        }
        _ => Err(damaged("a row has an unknown format")),
    }
}

/// Returns how many pieces a value of `len` bytes is split into, or 0 if it is short enough not to be split.
fn count(len: usize) -> usize {
    if len <= PIECE { 0 } else { len.div_ceil(PIECE) }
}

/// Returns the sled key for piece `number` of the value at `key`. The piece number is a fixed-width suffix, so pieces
/// of different rows cannot collide.
fn piece_key(key: &[u8], number: usize) -> Vec<u8> {
    let mut piece = with_first(PIECE_KEY, key);
    piece.extend_from_slice(&u32::try_from(number).unwrap_or(u32::MAX).to_be_bytes());
    piece
}

fn with_first(first: u8, rest: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(rest.len() + 5);
    bytes.push(first);
    bytes.extend_from_slice(rest);
    bytes
}
