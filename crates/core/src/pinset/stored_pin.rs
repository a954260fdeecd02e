//! Row format of the `pins` tree: a version byte, then the pin exactly as the originating peer encoded it.

use crate::{Pin, PinKey, ports::consensus::Etag};

/// The format version byte that starts each value in the `pins` tree.
pub const VERSION: u8 = 1;

/// Builds a row by prefixing an encoded pin with the version byte.
pub fn encode(value: &[u8]) -> Vec<u8> {
    let mut row = Vec::with_capacity(1 + value.len());
    row.push(VERSION);
    row.extend_from_slice(value);
    row
}

/// Returns the encoded pin in `row`, or an empty slice if the row's version is unknown. That should never happen,
/// because a store with a newer format fails to open.
pub fn value(row: &[u8]) -> &[u8] {
    match row.split_first() {
        Some((&VERSION, value)) => value,
        _ => &[],
    }
}

/// Decodes a row of the `pins` tree. A corrupt row yields a placeholder pin of type `PinKind::Bad`.
pub fn pin(key: &PinKey, row: &[u8]) -> Pin {
    Pin::decode_lossy(key, value(row))
}

/// Returns the ETag of the pin in `row`.
pub fn etag(row: &[u8]) -> Etag {
    Etag::of(value(row))
}
