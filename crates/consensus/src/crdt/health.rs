//! The state of the DAG, for operators.

use super::{
    BlockId, Floor, MAX_OPEN_WALKS,
    cleanup::Cleanup,
    reconcile::Unfinished,
    rows::max_priority,
    rows::{WalkRow, decode_height},
};
use cluster_core::{
    UnixMillis,
    pinset::{
        counters::{Counter, Counters},
        fingerprint::Fingerprint,
    },
    ports::{
        consensus::CrdtHealth,
        datastore::{Cursor, Snapshot, StoreError, Tree},
        history::{Past, Progress},
    },
};

/// Number of rows read at a time.
const PAGE: usize = 1024;

/// This peer's progress in fetching missing blocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct WalkProgress {
    /// Number of walks in progress. A walk fetches another peer's head and its missing ancestors.
    pub walks: u64,
    /// Number of merged blocks.
    pub merged: u64,
    /// Number of blocks known to be missing. Their ancestors may be missing too, but are not counted.
    pub missing: u64,
    /// The highest priority of any merged block. A block's priority is its height, so this is a rough lower bound on
    /// the number of blocks in the DAG.
    pub priority: u64,
    /// How far the unfinished reconciliation is.
    pub reconciling: Option<Progress>,
}

/// Reads this peer's progress in fetching missing blocks.
///
/// # Errors
/// When the store fails.
pub fn read_progress(view: &dyn Snapshot) -> Result<WalkProgress, StoreError> {
    let rows = view.prefix(Tree::Frontier, WalkRow::PREFIX, MAX_OPEN_WALKS)?;
    let walks: Vec<WalkRow> = rows.iter().filter_map(|(_, row)| WalkRow::decode(row)).collect();
    Ok(WalkProgress {
        walks: walks.len() as u64,
        merged: Counters::read(view, Counter::Merged)?,
        missing: walks.iter().map(|walk| walk.missing).sum(),
        priority: max_priority(view)?,
        reconciling: Unfinished::read(view)?.map(|unfinished| unfinished.progress()),
    })
}

/// Reads the state of the DAG.
///
/// # Errors
/// When the store fails.
pub fn read_health(view: &dyn Snapshot) -> Result<CrdtHealth, StoreError> {
    let mut heads = Vec::new();
    let mut height = 0;
    let mut cursor = Cursor::all(Tree::Heads);
    while !cursor.is_done() {
        for (key, row) in cursor.next_page_of(view, PAGE)? {
            if let (Some(head), Some(of_head)) = (BlockId::from_slice(&key), decode_height(&row)) {
                heads.push(head.cid());
                height = height.max(of_head);
            }
        }
    }
    let WalkProgress { walks, merged, missing, reconciling, .. } = read_progress(view)?;
    let fingerprint = Fingerprint::load(view)?;
    let is_pruned = Floor::read(view)?.exists();
    Ok(CrdtHealth {
        heads,
        height,
        merged,
        missing,
        walks,
        elements: Counters::read(view, Counter::Elements)?,
        tombstones: Counters::read(view, Counter::Tombstones)?,
        pending: Counters::read(view, Counter::Pending)?,
        fingerprint: if is_pruned { fingerprint.digest_of_elements() } else { fingerprint.digest() },
        reconciling,
    })
}

/// Reads what the store keeps of the history.
///
/// # Errors
/// When the store fails.
pub fn read_past(view: &dyn Snapshot) -> Result<Past, StoreError> {
    let floor = Floor::read(view)?;
    let block_ids = Counters::read(view, Counter::AbsentBlocks)?;
    let WalkProgress { merged, reconciling, .. } = read_progress(view)?;
    Ok(Past {
        blocks: merged.saturating_sub(block_ids),
        block_bytes: Counters::read(view, Counter::BlockBytes)?,
        block_ids,
        heads: view.prefix(Tree::Heads, &[], PAGE)?.len() as u64,
        tombstones: Counters::read(view, Counter::Tombstones)?,
        pruned_at: floor.exists().then_some(UnixMillis(floor.time)),
        is_pruning: Cleanup::read(view)?.is_some_and(|cleanup| !cleanup.drops_walks()),
        reconciling,
    })
}
