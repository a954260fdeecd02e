//! Converts a `Batch` into the sorted, deduplicated rows that are written to fjall.

use cluster_core::ports::datastore::{Batch, StoreError, Write};
use std::io;
use std::path::Path;

/// fjall's maximum key length in bytes, which includes our one-byte `Tree` prefix.
const LONGEST_KEY: usize = u16::MAX as usize;

/// Sorts the writes by tree and key, and keeps only the last write to each key. The engine gives all rows of a batch the
/// same sequence number, so it could not tell which write came later.
pub(super) fn deduplicated(batch: Batch) -> Vec<Write> {
    let mut writes = batch.into_writes();
    let order = |a: &Write, b: &Write| (a.tree.number(), &a.key).cmp(&(b.tree.number(), &b.key));
    if writes.is_sorted_by(|a, b| order(a, b).is_lt()) {
        return writes;
    }
    // The sort is stable, so writes to the same key keep their order.
    writes.sort_by(order);
    writes.dedup_by(|later, kept| {
        let same = later.tree == kept.tree && later.key == kept.key;
        if same {
            std::mem::swap(&mut later.value, &mut kept.value);
        }
        same
    });
    writes
}

/// Refuses writes that the engine cannot store.
pub(super) fn check(writes: &[Write], folder: &Path) -> Result<(), StoreError> {
    let Some(write) = writes.iter().find(|write| write.key.len() >= LONGEST_KEY) else { return Ok(()) };
    let cause = format!("a key has {} bytes, more than the engine can store", write.key.len() + 1);
    let source = io::Error::new(io::ErrorKind::InvalidInput, cause);
    Err(StoreError::Io { action: "write to", path: folder.to_owned(), source })
}
