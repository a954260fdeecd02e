//! Makes the chunks of a snapshot from a view of the store.

use super::chunk::{Chunk, ChunkName, MAX_CHUNK, Place, Section, TABLES_FOLLOW};
use cluster_core::ports::datastore::{Snapshot, StoreError, Tree};
use std::{
    hash::{DefaultHasher, Hash as _, Hasher as _},
    ops::Bound,
    sync::Arc,
};

/// A chunk ends when its rows reach this many bytes.
const CHUNK_BYTES: usize = 256 * 1024;

/// Maximum number of rows in a chunk, chosen so that a chunk fits into one store batch.
const CHUNK_ROWS: usize = 1024;

/// Average number of rows in a chunk.
const AVERAGE_ROWS: u64 = 256;

/// Returns whether `key` is a chunk boundary. Most boundaries are chosen this way rather than by size (content-defined
/// chunking), so adding or removing a pin changes only the chunk that contains it.
fn ends_chunk(key: &[u8]) -> bool {
    // `DefaultHasher::new` is deterministic, so peers choose the same chunk boundaries. The hash may differ between
    // Rust versions, but that only means that fewer chunks match and more are transferred.
    let mut hasher = DefaultHasher::new();
    key.hash(&mut hasher);
    hasher.finish().is_multiple_of(AVERAGE_ROWS)
}

/// Number of rows read at a time. Kept small because a single row can be half a megabyte.
const PAGE: usize = 64;

/// Produces a snapshot's chunks one at a time, so memory use is independent of the pinset's size.
#[derive(Clone)]
pub(in super::super) struct ChunkSource {
    view: Arc<dyn Snapshot>,
    /// Where the next chunk begins, or `None` once all chunks have been produced.
    next: Option<Place>,
}

impl std::fmt::Debug for ChunkSource {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ChunkSource").field("next", &self.next).finish_non_exhaustive()
    }
}

impl ChunkSource {
    pub(in super::super) fn new(view: Arc<dyn Snapshot>) -> Self {
        Self { view, next: Some(Place::FIRST) }
    }

    /// Does blocking disk I/O.
    fn has_tables(&self) -> Result<bool, StoreError> {
        Ok(!self.view.prefix(Tree::Tables, &[], 1)?.is_empty())
    }

    /// Reads the next chunk; `None` at the end. Does blocking disk I/O.
    pub(in super::super) fn next_chunk(&mut self) -> Result<Option<Chunk>, StoreError> {
        let Some(place) = self.next.take() else { return Ok(None) };
        let mut rows = Vec::new();
        let mut bytes = 0;
        let is_requests = place.section == Section::Requests;

        let mut upto = visit(&*self.view, &place, None, |key, row| {
            bytes += key.len() + row.len();
            let is_full = bytes >= CHUNK_BYTES || rows.len() + 1 >= CHUNK_ROWS || ends_chunk(&key);
            let last = is_full.then(|| key.clone());
            rows.push((key, row));
            last
        })?;
        if is_requests && upto.is_none() && self.has_tables()? {
            upto = Some(TABLES_FOLLOW.to_vec());
        }
        let chunk = Chunk { place, upto, rows };
        self.next = chunk.following();
        Ok(Some(chunk))
    }
}

/// Reads the local rows in the key range that `name` specifies, and returns them as a chunk. Returns `None` if they
/// exceed a chunk's size limits. Does blocking disk I/O.
pub(super) fn own_chunk(view: &dyn Snapshot, name: &ChunkName) -> Result<Option<Chunk>, StoreError> {
    let mut rows = Vec::new();
    let mut bytes = 0;
    let too_many = visit(view, &name.place, name.upto.as_deref(), |key, row| {
        bytes += key.len() + row.len();
        rows.push((key, row));
        // A chunk may exceed `CHUNK_BYTES` because of its last row, but never `MAX_CHUNK`.
        (rows.len() > CHUNK_ROWS || bytes > MAX_CHUNK).then_some(())
    })?;
    let chunk = Chunk { place: name.place.clone(), upto: name.upto.clone(), rows };
    Ok(too_many.is_none().then_some(chunk))
}

/// Calls `step` for each row after `place`, up to and including `upto`, until `step` returns `Some`.
fn visit<T>(
    view: &dyn Snapshot,
    place: &Place,
    upto: Option<&[u8]>,
    mut step: impl FnMut(Vec<u8>, Vec<u8>) -> Option<T>,
) -> Result<Option<T>, StoreError> {
    let to = upto.map_or(Bound::Unbounded, Bound::Included);
    let mut from = place.after.clone();
    loop {
        let start = if from.is_empty() { Bound::Unbounded } else { Bound::Excluded(from.as_slice()) };
        let page = view.page(place.section.tree(), start, to, PAGE)?;
        let is_last = page.len() < PAGE;
        if let Some((key, _)) = page.last() {
            from.clone_from(key);
        }
        for (key, row) in page {
            if let Some(found) = step(key, row) {
                return Ok(Some(found));
            }
        }
        if is_last {
            return Ok(None);
        }
    }
}
