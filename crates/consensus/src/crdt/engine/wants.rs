//! Requests for missing blocks.
//!
//! A peer can be missing millions of blocks, so only some of their IDs are kept in memory. The full list, called the
//! *frontier*, is in the store. IDs that do not fit in memory are picked up later by a *sweep*: a scan of the whole
//! frontier.

use super::EngineConfig;
use crate::crdt::{BlockId, rows::WalkRow};
use cluster_core::{
    PeerId, UnixMillis,
    ports::datastore::{Cursor, Snapshot, StoreError, Tree},
};
use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

/// Capacity of `ahead`, the queue of blocks to request next. IDs that do not fit are read from the store later.
const MAX_AHEAD: usize = 256;

/// Maximum number of failed requests kept in `retries`. Block IDs that do not fit are read from the store again after
/// the maximum back-off.
const MAX_RETRIES: usize = 1024;

/// Number of missing-block rows read at a time.
const PAGE: usize = 256;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Want {
    /// The block has been requested. `from` is the peer most likely to have it.
    Requested { since: UnixMillis, attempts: u32, from: Option<PeerId> },
    /// The block was received but is not stored yet. If it is a head, `author` is the peer that announced it.
    Arrived { author: Option<PeerId> },
}

#[derive(Debug, Clone, Copy)]
struct Retry {
    at: UnixMillis,
    attempts: u32,
}

/// Maximum number of blocks that are received and not stored yet. When it is reached, no more are requested.
const MAX_ARRIVED: usize = 4096;

/// Tracks in-flight and queued requests for missing blocks.
#[derive(Debug, Default)]
pub(super) struct Wants {
    wants: BTreeMap<BlockId, Want>,
    /// How many of `wants` are [`Want::Requested`].
    requested: usize,
    /// The peer that last sent a block or announced a head. It is asked first for blocks with no known source.
    guess: Option<PeerId>,
    retries: BTreeMap<BlockId, Retry>,
    /// The next blocks to request.
    ahead: VecDeque<BlockId>,
    /// The position of the current scan of the store's missing-block rows; `None` if no scan is running.
    sweep: Option<Cursor>,
    /// Whether to start another scan after `sweep` finishes, because rows may have been inserted behind its cursor.
    sweep_again: bool,
    /// When to rescan the store for blocks whose failed requests did not fit in `retries`.
    sweep_at: Option<UnixMillis>,
}

impl Wants {
    /// Starts scanning the store's missing-block rows. If a scan is already running, schedules another after it.
    pub(super) fn read_frontier(&mut self) {
        match self.sweep {
            Some(_) => self.sweep_again = true,
            None => self.sweep = Some(Cursor::prefix(Tree::Frontier, WalkRow::MISSING_PREFIX)),
        }
    }

    /// Queues blocks that a committed batch recorded as missing.
    pub(super) fn add(&mut self, missing: &[BlockId]) {
        for id in missing {
            if self.ahead.len() >= MAX_AHEAD {
                return self.read_frontier();
            }
            self.ahead.push_back(*id);
        }
    }

    /// Returns whether a received block is one that was requested and is still needed.
    pub(super) fn is_wanted(&self, id: &BlockId) -> bool {
        matches!(self.wants.get(id), Some(Want::Requested { .. })) || self.retries.contains_key(id)
    }

    /// Returns whether a block is being fetched: requested, awaiting a retry, or received but not yet stored.
    pub(super) fn contains(&self, id: &BlockId) -> bool {
        self.wants.contains_key(id) || self.retries.contains_key(id)
    }

    /// Records that block `id` arrived. Returns the best peer to ask for the blocks it links to.
    pub(super) fn on_arrived(&mut self, id: BlockId, author: Option<PeerId>) -> Option<PeerId> {
        self.retries.remove(&id);
        let from = match self.remove(&id) {
            Some(Want::Requested { from, .. }) => from,
            Some(Want::Arrived { .. }) | None => None,
        };
        self.wants.insert(id, Want::Arrived { author });
        let from = author.or(from).or(self.guess);
        self.guess = from;
        from
    }

    /// Stops tracking a block once the pinset writer has processed it.
    pub(super) fn on_taken(&mut self, id: &BlockId) {
        self.remove(id);
        self.retries.remove(id);
    }

    fn remove(&mut self, id: &BlockId) -> Option<Want> {
        let want = self.wants.remove(id);
        self.requested -= usize::from(matches!(want, Some(Want::Requested { .. })));
        want
    }

    /// Prefetches a block before the store records it as missing. Returns false if the request limit is reached or the
    /// block is already being fetched. Skipping it is safe: it is recorded as missing once the block linking to it is
    /// stored.
    pub(super) fn request_early(
        &mut self,
        id: BlockId,
        from: Option<PeerId>,
        config: &EngineConfig,
        now: UnixMillis,
    ) -> bool {
        let has_room = self.has_room(config) && !self.contains(&id);
        if has_room {
            self.requested += 1;
            self.wants.insert(id, Want::Requested { since: now, attempts: 0, from });
        }
        has_room
    }

    fn has_room(&self, config: &EngineConfig) -> bool {
        self.requested < config.max_wants && self.wants.len() < self.requested + MAX_ARRIVED
    }

    /// Skips the back-off for block `id`, because the peer `from` has just announced it.
    pub(super) fn retry_now(&mut self, id: &BlockId, from: PeerId, now: UnixMillis) {
        self.guess = Some(from);
        if let Some(retry) = self.retries.get_mut(id) {
            retry.at = now;
        }
    }

    /// Schedules a retry after a request failed or timed out.
    pub(super) fn on_failed(&mut self, id: BlockId, config: &EngineConfig, now: UnixMillis) {
        let Some(Want::Requested { attempts, .. }) = self.wants.get(&id).copied() else { return };
        self.remove(&id);
        let attempts = attempts.saturating_add(1);
        if self.retries.len() >= MAX_RETRIES {
            self.sweep_at.get_or_insert(now.plus(config.retries.max));
            return;
        }
        self.retries.insert(id, Retry { at: now.plus(pause(&id, attempts, config)), attempts });
    }

    /// Forgets all received but uncommitted blocks, since the failed commit may have lost them. A rescan of the store
    /// finds most of them again, but heads are never recorded as missing, so they are returned along with the peers
    /// that announced them.
    pub(super) fn on_commit_failed(&mut self) -> Vec<(BlockId, PeerId)> {
        let mut heads = Vec::new();
        self.wants.retain(|id, want| match want {
            Want::Requested { .. } => true,
            Want::Arrived { author } => {
                heads.extend(author.map(|author| (*id, author)));
                false
            }
        });
        self.read_frontier();
        heads
    }

    /// Fails the requests that have timed out, and starts a rescan of the missing-block rows if `sweep_at` has passed.
    pub(super) fn expire(&mut self, config: &EngineConfig, now: UnixMillis) {
        let late = |want: &Want| matches!(want, Want::Requested { since, .. } if now.since(*since) >= config.fetch_timeout);
        let late: Vec<BlockId> = self.wants.iter().filter(|(_, w)| late(w)).map(|(id, _)| *id).collect();
        for id in late {
            self.on_failed(id, config, now);
        }
        if self.sweep_at.is_some_and(|at| at <= now) {
            self.sweep_at = None;
            self.read_frontier();
        }
    }

    /// Returns whether a block was requested long ago, or in vain.
    pub(super) fn is_stuck(&self, config: &EngineConfig, now: UnixMillis) -> bool {
        let is_stuck = |want: &Want| matches!(want, Want::Requested { since, attempts, .. } if *attempts > 0 || now.since(*since) >= config.stuck_after);
        !self.retries.is_empty() || self.wants.values().any(is_stuck)
    }

    /// Returns `true` if there are no known missing blocks left to fetch.
    pub(super) fn is_idle(&self) -> bool {
        self.wants.is_empty() && self.retries.is_empty() && self.ahead.is_empty() && self.sweep.is_none()
    }

    /// Returns the time at which [`Wants::expire`] or [`Wants::fill`] must next be called. Scheduled retries count only
    /// if `may_fill` is set and there is room for more requests.
    pub(super) fn deadline(&self, config: &EngineConfig, may_fill: bool) -> Option<UnixMillis> {
        let has_room = may_fill && self.has_room(config);
        let timeouts = self.wants.values().filter_map(|want| match want {
            Want::Requested { since, .. } => Some(since.plus(config.fetch_timeout)),
            Want::Arrived { .. } => None,
        });
        let retries = self.retries.values().map(|retry| retry.at).filter(|_| has_room);
        timeouts.chain(retries).chain(self.sweep_at).min()
    }

    /// Returns the next blocks to request, up to the concurrency limit, each paired with the peer to ask first.
    pub(super) fn fill(
        &mut self,
        config: &EngineConfig,
        now: UnixMillis,
        view: &dyn Snapshot,
    ) -> Result<Vec<(BlockId, Option<PeerId>)>, StoreError> {
        let mut requests = Vec::new();
        let due: Vec<BlockId> = self.retries.iter().filter(|(_, r)| r.at <= now).map(|(id, _)| *id).collect();
        for id in due {
            if !self.has_room(config) {
                return Ok(requests);
            }
            let attempts = self.retries.remove(&id).map_or(0, |retry| retry.attempts);
            if self.request(id, attempts, now, view)? {
                requests.push((id, self.guess.filter(|_| attempts == 0)));
            }
        }
        while self.has_room(config) {
            let Some(id) = self.next(view)? else { break };
            if !self.contains(&id) && self.request(id, 0, now, view)? {
                requests.push((id, self.guess));
            }
        }
        Ok(requests)
    }

    fn request(
        &mut self,
        id: BlockId,
        attempts: u32,
        now: UnixMillis,
        view: &dyn Snapshot,
    ) -> Result<bool, StoreError> {
        // The block may have been merged since it was queued.
        let missing = view.get(Tree::Frontier, &WalkRow::missing_key(&id))?.is_some();
        if missing {
            self.requested += 1;
            self.wants.insert(id, Want::Requested { since: now, attempts, from: self.guess });
        }
        Ok(missing)
    }

    /// Returns the next missing block from `ahead`, or from the store if `ahead` is empty.
    fn next(&mut self, view: &dyn Snapshot) -> Result<Option<BlockId>, StoreError> {
        loop {
            if let Some(id) = self.ahead.pop_front() {
                return Ok(Some(id));
            }
            let Some(sweep) = &mut self.sweep else { return Ok(None) };
            let rows = sweep.next_page_of(view, PAGE)?;
            self.ahead.extend(rows.iter().filter_map(|(key, _)| BlockId::from_slice(key.get(1..)?)));
            if sweep.is_done() {
                self.sweep = None;
                if std::mem::take(&mut self.sweep_again) {
                    self.read_frontier();
                }
            }
        }
    }
}

/// Returns the back-off after `failures` failed requests. Jitter derived from the block ID keeps requests that failed
/// together from being retried together.
fn pause(id: &BlockId, failures: u32, config: &EngineConfig) -> Duration {
    let spread = u64::from(id.0[failures as usize % 32]) * 500 / 255;
    config.retries.spread_after(failures, spread)
}
