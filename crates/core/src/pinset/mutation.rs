//! Changes one pin or one tracker row, and updates everything derived from it: indexes, totals and events.

use super::{
    counters::{Counter, Counters},
    events::{Change, ChangeKind},
    fingerprint::Fingerprint,
    newly_queued::NewlyQueued,
    search_index,
    staged::Staged,
    stored_pin,
    tracker_row::{TrackedState, TrackerRow, TrackerSignal},
};
use crate::{
    Pin, PinKey, PinKind, UnixMillis,
    claims::index::update_pending,
    ports::{
        consensus::Etag,
        datastore::{StoreError, Tree},
    },
};
use libp2p_identity::PeerId;
use std::{collections::BTreeSet, time::Duration};

/// Chooses between the tracker's priority and normal queues (lanes). Recent pins with few failed attempts get priority.
#[derive(Debug, Clone, Copy)]
pub struct LaneRule {
    /// Pins older than this no longer qualify for the priority queue.
    pub max_age: Duration,
    /// Pins with more failed attempts than this no longer qualify for the priority queue.
    pub max_retries: u32,
}

impl LaneRule {
    /// Returns the queued state for `pin`: priority or normal.
    pub fn queue(&self, pin: &Pin, attempts: u32, now: UnixMillis) -> TrackedState {
        let young = pin.timestamp.is_some_and(|t| now.since(t.millis()) < self.max_age);
        if young && attempts <= self.max_retries {
            TrackedState::PinQueuedPriority
        } else {
            TrackedState::PinQueued
        }
    }
}

/// Whether this peer keeps a share.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sharing {
    /// It is no follower.
    Never,
    /// It does while its cluster is open to volunteers.
    IfCollaborative,
    /// It is a follower with a limit.
    Always,
}

/// A mutable view of the writer's state, used while staging one input.
#[derive(Debug)]
pub struct Mutation<'a> {
    /// A view of the store that includes the current batch's uncommitted writes.
    pub staged: &'a mut Staged,
    /// Running totals, which must be updated along with the rows they count.
    pub counters: &'a mut Counters,
    /// Digest of the CRDT elements and tombstones, for comparing state between peers.
    pub fingerprint: &'a mut Fingerprint,
    /// This peer's ID, used to tell whether a pin is allocated here.
    pub local: PeerId,
    /// Decides which pins go into the tracker's priority queue.
    pub lanes: LaneRule,
    pub(super) sharing: Sharing,
    pub(super) shares_kubo: bool,
    /// The most recent revision number assigned to a tracker row.
    pub revision: &'a mut u64,
    /// The change feed entries collected for the current batch.
    pub changes: &'a mut Vec<Change>,
    /// Changed tracker rows. The tracker learns of them when the batch is durable.
    pub signals: &'a mut Vec<TrackerSignal>,
    /// The queued pins that the index `by-status` lacks.
    pub(super) newly_queued: &'a mut NewlyQueued,
    /// Time of the change.
    pub now: UnixMillis,
    /// The date of a removal. It is later than `now` if the clock of the peer that was asked is.
    pub(super) removed_at: UnixMillis,
}

/// The previous version of a pin that is being changed, both raw and decoded.
#[derive(Debug)]
pub struct Before {
    /// The pin's raw value in the `pins` tree.
    pub row: Vec<u8>,
    /// The pin, decoded from the row.
    pub pin: Pin,
}

impl Before {
    /// Reads the pin under `key`.
    ///
    /// # Errors
    /// When the store fails.
    pub fn read(staged: &Staged, key: &PinKey) -> Result<Option<Self>, StoreError> {
        Ok(staged.get(Tree::Pins, key.as_bytes())?.map(|row| {
            let pin = stored_pin::pin(key, &row);
            Self { row, pin }
        }))
    }

    /// Returns the encoded pin, without the row's version byte.
    pub fn value(&self) -> &[u8] {
        stored_pin::value(&self.row)
    }
}

impl Mutation<'_> {
    /// Stages a write of `pin` under `key`, and updates the indexes, counters, tracker state and change feed. `value`
    /// is the encoded `pin`, and `before` is the pin being replaced, if any.
    ///
    /// # Errors
    /// When the store fails.
    pub fn put_pin(
        &mut self,
        key: &PinKey,
        pin: &Pin,
        value: &[u8],
        before: Option<&Before>,
    ) -> Result<(), StoreError> {
        if let Some(before) = before {
            self.unindex(key, &before.pin);
        }
        self.put_untracked(key, pin, value);
        // Without a pin, a key has a tracker row only while it waits to be unpinned. Mostly no key does.
        let mut unpinning = TrackedState::ALL.into_iter().filter(|state| state.is_removed());
        let may_have_row =
            before.is_some() || unpinning.any(|state| self.counters.get(Counter::State(state)) > 0);
        let old = if may_have_row { self.tracker_row(key)? } else { None };
        self.track(key, pin, old.as_ref(), before.map(|b| &b.pin));
        if pin.is_claimed || before.is_some_and(|before| before.pin.is_claimed) {
            update_pending(self.staged, key)?;
        }
        if before.is_none_or(|before| before.pin.lineage != pin.lineage) {
            self.succeed_in_lineage(key, &pin.lineage)?;
        }
        let Some(from) = pin.options.pin_update.as_ref().map(PinKey::from_cid) else { return Ok(()) };
        if before.is_none() {
            self.inherit_seed(&from, key)?;
        }
        self.add_successor(&from, key)
    }

    /// Like [`Mutation::put_pin`], for a key known to have no pin or tracker row yet. Skips all reads, which speeds up
    /// imports.
    pub fn put_first_pin(&mut self, key: &PinKey, pin: &Pin, value: &[u8]) {
        self.put_untracked(key, pin, value);
        self.track(key, pin, None, None);
    }

    fn put_untracked(&mut self, key: &PinKey, pin: &Pin, value: &[u8]) {
        self.staged.put(Tree::Pins, key.as_bytes().to_vec(), stored_pin::encode(value));
        self.index(key, pin);
        self.changes.push(Change { key: key.clone(), kind: ChangeKind::Pinned(Etag::of(value)) });
    }

    /// Stages the removal of the pin under `key`, and updates derived data such as indexes. `before` is the pin as
    /// currently stored.
    ///
    /// # Errors
    /// When the store fails.
    pub fn remove_pin(&mut self, key: &PinKey, before: &Before) -> Result<(), StoreError> {
        self.staged.delete(Tree::Pins, key.as_bytes().to_vec());
        self.unindex(key, &before.pin);
        self.changes.push(Change { key: key.clone(), kind: ChangeKind::Unpinned });
        self.keep_removed(key, before)?;
        if before.pin.is_claimed {
            update_pending(self.staged, key)?;
        }
        self.untrack(key, &before.pin)
    }

    fn index(&mut self, key: &PinKey, pin: &Pin) {
        self.counters.add(Counter::Kind(pin.kind.stored()), 1);
        self.index_lineage(key, &pin.lineage);
        if self.counters.count_holders(pin, 1) {
            self.staged.put(Tree::ByPeer, irregular_key(key), Vec::new());
        }
        for peer in distinct(&pin.allocations) {
            self.counters.add(Counter::Peer(*peer), 1);
            self.staged.put(Tree::ByPeer, peer_key(peer, key), Vec::new());
        }
        if let Some(at) = pin.options.expire_at {
            self.staged.put(Tree::ByExpiry, TrackerRow::time_key(at.0, key), Vec::new());
        }
        for (index, row) in search_index::rows(key, pin) {
            self.staged.put(index.tree(), row, Vec::new());
        }
    }

    fn unindex(&mut self, key: &PinKey, pin: &Pin) {
        self.counters.sub(Counter::Kind(pin.kind.stored()), 1);
        self.unindex_lineage(key, &pin.lineage);
        if self.counters.count_holders(pin, -1) {
            self.staged.delete(Tree::ByPeer, irregular_key(key));
        }
        for peer in distinct(&pin.allocations) {
            self.counters.sub(Counter::Peer(*peer), 1);
            self.staged.delete(Tree::ByPeer, peer_key(peer, key));
        }
        if let Some(at) = pin.options.expire_at {
            self.staged.delete(Tree::ByExpiry, TrackerRow::time_key(at.0, key));
        }
        for (index, row) in search_index::rows(key, pin) {
            self.staged.delete(index.tree(), row);
        }
    }

    /// Reads the tracker row (this peer's pinning state) for `key`.
    ///
    /// # Errors
    /// When the store fails.
    pub fn tracker_row(&self, key: &PinKey) -> Result<Option<TrackerRow>, StoreError> {
        Ok(self.staged.get(Tree::Tracker, key.as_bytes())?.as_deref().and_then(TrackerRow::decode))
    }

    /// Stages the tracker row for a new or changed pin. `old` is the previous tracker row, and `before` the previous
    /// pin.
    fn track(&mut self, key: &PinKey, pin: &Pin, old: Option<&TrackerRow>, before: Option<&Pin>) {
        let state = if pin.kind == PinKind::Meta || pin.kind == PinKind::Bad {
            TrackedState::Sharded
        } else if !self.is_to_hold(pin, old, before) {
            if old.is_some_and(|row| row.state.may_hold()) {
                // The revision is new even if the copy was surplus before: the pin may need more copies now.
                let row = TrackerRow::surplus(self.next_revision(), pin, self.now).after(old);
                return self.put_tracker(key, row, old);
            }
            TrackedState::Remote
        } else {
            self.lanes.queue(pin, 0, self.now)
        };
        // If a queued or in-progress pin changed in a way that does not affect pinning (its name, say), keep its
        // tracker row, so that it neither loses its place in the queue nor has its request cancelled.
        if let (Some(old), Some(before)) = (old, before) {
            let same_job = before.depth == pin.depth && before.kind == pin.kind;
            let is_claimed = before.is_claimed || pin.is_claimed;
            if same_job && old.state.is_queued() && old.state.wants_pin() && state.wants_pin() {
                // The pin may have a new owner, whose turn comes sooner.
                let signal = || TrackerSignal { key: key.clone(), row: Some(old.clone()) };
                return self.signals.extend(is_claimed.then(signal));
            }
            // When a repair gives the pin to another peer or takes it from one, this copy goes on counting. So it does when
            // a claim comes or goes, which the other owners are not to notice.
            let only_moves = (before.timestamp, &before.options) == (pin.timestamp, &pin.options)
                && before.allocations != pin.allocations;
            if same_job
                && (only_moves || is_claimed)
                && old.state == TrackedState::Pinned
                && state.wants_pin()
            {
                return;
            }
            if same_job && old.state == state && state == TrackedState::Remote {
                return;
            }
        }
        let row = TrackerRow::new(self.next_revision(), state, self.now).after(old);
        self.put_tracker(key, row, old);
    }

    /// Queues a removed pin to be unpinned, unless it is kept for a successor or there is nothing to unpin.
    fn untrack(&mut self, key: &PinKey, pin: &Pin) -> Result<(), StoreError> {
        match self.tracker_row(key)? {
            Some(old) if self.keep_if_replaced(key, pin, &old)? => Ok(()),
            Some(old) if old.state.may_hold() => {
                let row = TrackerRow::new(self.next_revision(), TrackedState::UnpinQueued, self.now);
                self.put_tracker(key, row, Some(&old));
                Ok(())
            }
            old => self.forget_tracker(key, old.as_ref()),
        }
    }

    /// Allocates a revision number. A tracker row gets a new revision whenever there is new work to do for its pin.
    pub fn next_revision(&mut self) -> u64 {
        *self.revision += 1;
        *self.revision
    }

    /// Replaces the tracker row `old` with `row`. Also updates the indexes and counters, records an event, and queues a
    /// notification for the tracker.
    pub fn put_tracker(&mut self, key: &PinKey, row: TrackerRow, old: Option<&TrackerRow>) {
        self.guard_own_pin(key, old.map(|old| old.state), Some(row.state));
        if let Some(old) = old {
            self.unindex_tracker(key, old, Some(&row));
        }
        if old.is_none_or(|o| o.state != row.state) {
            self.counters.add(Counter::State(row.state), 1);
            self.newly_queued.enter(self.staged, row.state, key);
            self.changes.push(Change { key: key.clone(), kind: ChangeKind::Status(row.state) });
        }
        self.counters.count_size(&row, 1);
        if let Some(at) = row.next_attempt {
            self.staged.put(Tree::ByNextAttempt, TrackerRow::time_key(at.0, key), Vec::new());
        }
        self.staged.put(Tree::Tracker, key.as_bytes().to_vec(), row.encode());
        self.signals.push(TrackerSignal { key: key.clone(), row: Some(row) });
    }

    /// Stages the removal of a tracker row, and updates the state derived from it, such as indexes and counters.
    pub(super) fn forget_tracker(
        &mut self,
        key: &PinKey,
        old: Option<&TrackerRow>,
    ) -> Result<(), StoreError> {
        if let Some(old) = old {
            self.forget_successors(key)?;
            self.forget_seed(key)?;
            self.guard_own_pin(key, Some(old.state), None);
            self.unindex_tracker(key, old, None);
            self.staged.delete(Tree::Tracker, key.as_bytes().to_vec());
            self.changes.push(Change { key: key.clone(), kind: ChangeKind::UnpinnedHere });
        }
        self.signals.push(TrackerSignal { key: key.clone(), row: None });
        Ok(())
    }

    fn unindex_tracker(&mut self, key: &PinKey, old: &TrackerRow, new: Option<&TrackerRow>) {
        self.counters.count_size(old, -1);
        if new.is_none_or(|n| n.state != old.state) {
            self.counters.sub(Counter::State(old.state), 1);
            self.newly_queued.leave(self.staged, old.state, key);
        }
        if let Some(at) = old.next_attempt {
            self.staged.delete(Tree::ByNextAttempt, TrackerRow::time_key(at.0, key));
        }
    }
}

/// Deduplicates a pin's allocations. Pins written by other peers may contain duplicates.
fn distinct(peers: &[PeerId]) -> BTreeSet<&PeerId> {
    peers.iter().collect()
}

/// Builds a key for the `by-peer` index: the length-prefixed peer ID, followed by the pin's key.
pub fn peer_key(peer: &PeerId, key: &PinKey) -> Vec<u8> {
    let mut index = peer_prefix(peer);
    index.extend_from_slice(key.as_bytes());
    index
}

/// The key prefix under which the `by-peer` index lists irregular pins: that of an empty peer ID.
pub const IRREGULAR: &[u8] = &[0];

/// Builds the key of an irregular pin in the `by-peer` index.
pub fn irregular_key(key: &PinKey) -> Vec<u8> {
    [IRREGULAR, key.as_bytes()].concat()
}

/// Returns the key prefix of `peer`'s rows in the `by-peer` index.
pub fn peer_prefix(peer: &PeerId) -> Vec<u8> {
    let bytes = peer.to_bytes();
    let mut prefix = Vec::with_capacity(1 + bytes.len() + 40);
    // A peer ID has at most 42 bytes, so its length fits into one byte.
    prefix.push(bytes.len() as u8);
    prefix.extend_from_slice(&bytes);
    prefix
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::UnixSeconds;

    #[test]
    fn young_pins_with_few_attempts_have_priority() {
        let rule = LaneRule { max_age: Duration::from_secs(10), max_retries: 2 };
        let mut pin =
            Pin::new("bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku".parse().unwrap());
        let lane = |pin: &Pin, attempts, seconds: u64| rule.queue(pin, attempts, UnixMillis(seconds * 1000));
        assert_eq!(lane(&pin, 0, 0), TrackedState::PinQueued, "of unknown age");
        pin.timestamp = Some(UnixSeconds(100));
        assert_eq!(lane(&pin, 2, 109), TrackedState::PinQueuedPriority);
        assert_eq!(lane(&pin, 3, 109), TrackedState::PinQueued);
        assert_eq!(lane(&pin, 2, 110), TrackedState::PinQueued);
    }
}
