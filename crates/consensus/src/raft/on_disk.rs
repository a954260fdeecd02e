//! Reads the stored Raft state so that the simulator can check its invariants.

use super::{
    codec::{self, position},
    entry_row,
    position::LogPosition,
    rows::{
        APPLIED, AppliedRow, ENTRIES_END, INSTALLING, PURGED, VOTE, damaged, entry_index, read_position,
        read_row,
    },
};
use cluster_core::ports::datastore::{Snapshot, StoreError, Tree};
use std::ops::Bound;

/// A summary of a store's Raft state: the entries in its log and the last one applied to the pinset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OnDisk {
    /// The term of the last vote.
    pub term: u64,
    /// The last purged entry.
    pub purged: Option<LogPosition>,
    /// The positions of all entries that are not purged.
    pub entries: Vec<LogPosition>,
    /// The last entry that the pinset has applied.
    pub applied: Option<LogPosition>,
    /// Whether a snapshot is being installed. The pinset is then partly old and partly new.
    pub is_installing: bool,
}

impl OnDisk {
    /// Reads the state from Raft's rows.
    ///
    /// # Errors
    /// When the store fails, or a row cannot be read.
    pub fn read(view: &dyn Snapshot) -> Result<Self, StoreError> {
        let row = |key| view.get(Tree::RaftState, key);
        let vote = read_row(row(VOTE)?, "vote", codec::read_vote)?;
        let purged = read_row(row(PURGED)?, "purged", read_position)?;
        let applied = read_row(row(APPLIED)?, "applied", AppliedRow::decode)?.unwrap_or_default();
        let mut entries = Vec::new();
        let mut from = None::<Vec<u8>>;
        loop {
            let start = from.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
            let page = view.page(Tree::RaftLog, start, Bound::Excluded(ENTRIES_END), 64)?;
            let Some((last, _)) = page.last() else { break };
            from = Some(last.clone());
            for (key, row) in &page {
                let entry = entry_index(key).and_then(|index| entry_row::read_row(index, row));
                entries.push(position(&entry.ok_or_else(|| damaged("of an entry"))?.log_id));
            }
        }
        // Skip leftover rows of purged entries. A purge first records its position in `purged` and deletes the rows
        // later.
        entries.retain(|entry| purged.is_none_or(|purged| entry.index > purged.index));
        Ok(Self {
            term: vote.map_or(0, |vote| vote.leader_id.term),
            purged,
            entries,
            applied: applied.last,
            is_installing: row(INSTALLING)?.is_some(),
        })
    }
}
