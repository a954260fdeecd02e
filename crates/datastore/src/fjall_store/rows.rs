//! Converts a `Batch` into the sorted, deduplicated rows that are written to fjall.

use super::{engine::Engine, layout::Space};
use crate::stored_key::KeyForm;
use cluster_core::ports::datastore::{Batch, StoreError};
use fjall::{OwnedWriteBatch, Slice};
use std::io;
use std::path::Path;

/// fjall's maximum key length in bytes, which includes our one-byte `Tree` prefix.
const LONGEST_KEY: usize = u16::MAX as usize;

/// A row to write, or to delete if it has no value.
#[derive(Clone)]
pub(super) struct StoredRow {
    pub(super) space: Space,
    pub(super) key: Slice,
    pub(super) value: Option<Slice>,
}

impl StoredRow {
    pub(super) fn add_to(self, batch: &mut OwnedWriteBatch, engine: &Engine) {
        match self.value {
            Some(value) => batch.insert(engine.space(self.space), self.key, value),
            None => batch.remove(engine.space(self.space), self.key),
        }
    }
}

/// Sorts the writes by key, and keeps only the last write to each key. The engine gives all rows of a batch the same
/// sequence number, so it could not tell which write came later.
pub(super) fn deduplicated(batch: Batch, keys: KeyForm, folder: &Path) -> Result<Vec<StoredRow>, StoreError> {
    let mut writes = batch.into_writes();
    // The sort is stable, so writes to the same key keep their order.
    writes.sort_by(|a, b| (a.tree.number(), &a.key).cmp(&(b.tree.number(), &b.key)));
    writes.dedup_by(|later, kept| {
        let same = later.tree == kept.tree && later.key == kept.key;
        if same {
            std::mem::swap(&mut later.value, &mut kept.value);
        }
        same
    });
    let (mut rows, mut key) = (Vec::with_capacity(writes.len()), Vec::new());
    for write in writes {
        keys.write_key(write.tree, &write.key, &mut key);
        if key.len() > LONGEST_KEY {
            let source = io::Error::new(
                io::ErrorKind::InvalidInput,
                format!("a key has {} bytes, more than the engine can store", key.len()),
            );
            return Err(StoreError::Io { action: "write to", path: folder.to_owned(), source });
        }
        let value = write.value.map(Slice::from);
        rows.push(StoredRow { space: Space::of(write.tree), key: Slice::from(key.as_slice()), value });
    }
    Ok(rows)
}
