//! Fetches the bytes of the blocks whose changes came by reconciliation. Until the operator prunes the history, Go peers
//! must be able to join through any peer. The pinset does not wait for this.

use super::EngineConfig;
use crate::crdt::{BlockId, Floor, rows::MergedRow};
use cluster_core::{
    UnixMillis,
    pinset::counters::{Counter, Counters},
    ports::datastore::{Cursor, Snapshot, StoreError, Tree},
};
use std::collections::{BTreeMap, VecDeque};

/// Maximum number of blocks requested at the same time.
const MAX_REQUESTS: usize = 16;

/// Number of rows read in one turn.
const PAGE: usize = 1024;

#[derive(Debug, Default)]
pub(super) struct Backfill {
    /// When to read on; `None` if no block is absent.
    next: Option<UnixMillis>,
    /// The position in the current pass through the merged blocks.
    pass: Option<Cursor>,
    ahead: VecDeque<BlockId>,
    requests: BTreeMap<BlockId, UnixMillis>,
}

impl Backfill {
    /// Plans a pass at `at`, if there is anything to fetch.
    pub(super) fn look(
        &mut self,
        config: &EngineConfig,
        at: UnixMillis,
        view: &dyn Snapshot,
    ) -> Result<(), StoreError> {
        let is_needed = config.keeps_history
            && Counters::read(view, Counter::AbsentBlocks)? > 0
            && !Floor::read(view)?.exists();
        self.next = is_needed.then_some(at);
        self.pass = None;
        Ok(())
    }

    pub(super) fn deadline(&self, config: &EngineConfig, may_fill: bool) -> Option<UnixMillis> {
        let timeouts = self.requests.values().map(|since| since.plus(config.fetch_timeout));
        timeouts.chain(self.next.filter(|_| may_fill && self.requests.len() < MAX_REQUESTS)).min()
    }

    /// Returns whether `id` was requested. If it has not arrived, the next pass finds it again.
    pub(super) fn end_request(&mut self, id: &BlockId) -> bool {
        self.requests.remove(id).is_some()
    }

    pub(super) fn expire(&mut self, config: &EngineConfig, now: UnixMillis) {
        self.requests.retain(|_, since| now.since(*since) < config.fetch_timeout);
    }

    /// Returns the blocks to request now.
    pub(super) fn fill(
        &mut self,
        config: &EngineConfig,
        now: UnixMillis,
        view: &dyn Snapshot,
    ) -> Result<Vec<BlockId>, StoreError> {
        if self.ahead.is_empty() && self.next.is_some_and(|at| at <= now) {
            let pass = self.pass.get_or_insert_with(|| Cursor::all(Tree::Merged));
            let rows = pass.next_page_of(view, PAGE)?;
            let absent =
                rows.iter().filter(|(_, row)| MergedRow::decode(row).is_some_and(|row| row.is_absent));
            self.ahead.extend(absent.filter_map(|(key, _)| BlockId::from_slice(key)));
            if pass.is_done() {
                self.look(config, now.plus(config.retries.max), view)?;
            }
        }
        let count = self.ahead.len().min(MAX_REQUESTS.saturating_sub(self.requests.len()));
        let wanted = Vec::from_iter(self.ahead.drain(..count));
        self.requests.extend(wanted.iter().map(|id| (*id, now)));
        Ok(wanted)
    }
}
