//! Converts a `Batch` into the sorted, deduplicated rows that are written to fjall.

use super::layout::Space;
use crate::stored_key::stored_key;
use cluster_core::ports::datastore::{Batch, StoreError};
use std::io;
use std::path::Path;

/// fjall's maximum key length in bytes, which includes our one-byte `Tree` prefix.
const LONGEST_KEY: usize = u16::MAX as usize;

/// A row to write, or to delete if it has no value.
pub(super) struct StoredRow {
    pub(super) space: Space,
    pub(super) key: Vec<u8>,
    pub(super) value: Option<Vec<u8>>,
}

/// Sorts the writes by key, and keeps only the last write to each key. The engine gives all rows of a batch the same
/// sequence number, so it could not tell which write came later.
pub(super) fn deduplicated(batch: Batch, folder: &Path) -> Result<Vec<StoredRow>, StoreError> {
    let mut rows = Vec::with_capacity(batch.len());
    for write in batch.into_writes() {
        let key = stored_key(write.tree, &write.key);
        if key.len() > LONGEST_KEY {
            let source = io::Error::new(
                io::ErrorKind::InvalidInput,
                format!("a key has {} bytes, more than the engine can store", key.len()),
            );
            return Err(StoreError::Io { action: "write to", path: folder.to_owned(), source });
        }
        rows.push(StoredRow { space: Space::of(write.tree), key, value: write.value });
    }
    // The sort is stable, so writes to the same key keep their order. There is no need to compare keyspaces: a key's
    // first byte is its `Tree` number, which determines the keyspace.
    rows.sort_by(|a, b| a.key.cmp(&b.key));
    rows.dedup_by(|later, kept| {
        let same = later.key == kept.key;
        if same {
            std::mem::swap(&mut later.value, &mut kept.value);
        }
        same
    });
    Ok(rows)
}
