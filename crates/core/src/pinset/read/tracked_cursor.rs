//! Reads pins together with their state on this peer: all of them, or those in some states.

use super::tracked_pins;
use crate::{
    Pin, PinKey,
    pinset::{
        TrackedState, TrackerRow,
        counters::{Counter, Counters},
        newly_queued, stored_pin,
    },
    ports::datastore::{Cursor, Datastore, MAX_PAGE, Snapshot, StoreError, Tree},
};
use std::{
    collections::{BTreeSet, VecDeque},
    ops::Bound,
};

/// Number of keys that a [`StateRange`] reads at a time.
const AHEAD: usize = 1024;

/// Looking up one pin by its key costs about as much as reading this many consecutive pins.
const LOOK_UP_COST: usize = 4;

/// A pin with its state on this peer.
#[derive(Debug, Clone)]
pub struct Tracked {
    /// Key of the pin.
    pub key: PinKey,
    /// The pin; `None` when it was removed from the pinset and is still being unpinned here.
    pub pin: Option<Pin>,
    /// The state of the pin on this peer.
    pub row: TrackerRow,
}

/// Reads tracked pins page by page, in key order.
///
/// There are two ways to find the pins in some states. Where few pins match, their keys come from the index
/// `by-status`, and each pin is looked up. Where many match, it is cheaper to read all pins and drop the others.
#[derive(Debug)]
pub struct TrackedCursor {
    /// The last key that was read or skipped.
    last: Option<PinKey>,
    /// `None` if all pins are wanted.
    wanted: Option<Wanted>,
}

impl TrackedCursor {
    /// Reads all tracked pins.
    pub fn all() -> Self {
        Self { last: None, wanted: None }
    }

    /// Reads the pins in any of `states`, and those with a key in `more`.
    pub fn of(states: &[TrackedState], more: BTreeSet<PinKey>) -> Self {
        let range =
            |state: &TrackedState| StateRange { state: *state, ahead: VecDeque::new(), is_done: false };
        let ranges = states.iter().map(range).collect();
        Self { last: None, wanted: Some(Wanted { ranges, more, are_many: None, were_few: false }) }
    }

    /// Skips everything up to and including `key`.
    #[must_use]
    pub fn after(self, key: &PinKey) -> Self {
        Self { last: Some(key.clone()), ..self }
    }

    /// Reads up to `limit` rows from a fresh snapshot; empty at the end.
    ///
    /// # Errors
    /// When the store fails.
    pub fn next_page(&mut self, store: &dyn Datastore, limit: usize) -> Result<Vec<Tracked>, StoreError> {
        let snapshot = &*store.snapshot()?;
        let limit = limit.clamp(1, MAX_PAGE);
        let Some(wanted) = &mut self.wanted else { return scan(snapshot, &mut self.last, limit) };
        let are_many = match wanted.are_many {
            Some(known) => known,
            None => wanted.begin(snapshot)?,
        };
        if !std::mem::take(&mut wanted.were_few) && are_many {
            let mut page = scan(snapshot, &mut self.last, limit)?;
            page.retain(|tracked| wanted.matches(tracked));
            wanted.were_few = page.len() * LOOK_UP_COST < limit;
            if !page.is_empty() {
                return Ok(page);
            }
        }
        wanted.look_up(snapshot, &mut self.last, limit)
    }
}

/// Reads the next pins after `last`, whatever their state. The trees `tracker` and `pins` have the same key order, and
/// are read side by side.
fn scan(
    snapshot: &dyn Snapshot,
    last: &mut Option<PinKey>,
    limit: usize,
) -> Result<Vec<Tracked>, StoreError> {
    let from = last.as_ref().map_or(Bound::Unbounded, |key| Bound::Excluded(key.as_bytes()));
    let mut page = Vec::with_capacity(limit);
    snapshot.visit(Tree::Tracker, from, Bound::Unbounded, limit, &mut |key, row| {
        if let (Ok(key), Some(row)) = (PinKey::from_bytes(key), TrackerRow::decode(row)) {
            page.push(Tracked { key, pin: None, row });
        }
    })?;
    let Some(end) = page.last().map(|tracked| tracked.key.clone()) else { return Ok(page) };
    let mut waiting = page.iter_mut().peekable();
    // One page is enough, because every pin has a row in `tracker`.
    snapshot.visit(Tree::Pins, from, Bound::Included(end.as_bytes()), MAX_PAGE, &mut |key, row| {
        while let Some(tracked) = waiting.next_if(|tracked| tracked.key.as_bytes() <= key) {
            if tracked.key.as_bytes() == key {
                tracked.pin = Some(stored_pin::pin(&tracked.key, row));
            }
        }
    })?;
    *last = Some(end);
    Ok(page)
}

/// Which pins a cursor returns.
#[derive(Debug)]
struct Wanted {
    ranges: Vec<StateRange>,
    /// Keys of further pins, whatever their state.
    more: BTreeSet<PinKey>,
    /// Whether a large share of all pins is wanted; `None` before the first read.
    are_many: Option<bool>,
    /// Whether the last scan found few wanted pins. Then the index is used for the next page, because a long stretch of
    /// keys may have none.
    were_few: bool,
}

impl Wanted {
    fn has_state(&self, state: TrackedState) -> bool {
        self.ranges.iter().any(|range| range.state == state)
    }

    fn matches(&self, tracked: &Tracked) -> bool {
        self.has_state(tracked.row.state) || self.more.contains(&tracked.key)
    }

    /// Prepares the first read, and returns whether a large share of all pins is wanted.
    fn begin(&mut self, snapshot: &dyn Snapshot) -> Result<bool, StoreError> {
        if self.has_state(newly_queued::STATE) {
            self.more.append(&mut newly_queued::read(snapshot)?);
        }
        let mut wanted = 0;
        let mut all = 0;
        for state in TrackedState::ALL {
            let count = Counters::read(snapshot, Counter::State(state))?;
            all += count;
            wanted += if self.has_state(state) { count } else { 0 };
        }
        Ok(*self.are_many.insert(wanted * LOOK_UP_COST as u64 > all))
    }

    /// Takes the next keys after `last` from the index, and looks up their pins.
    fn look_up(
        &mut self,
        snapshot: &dyn Snapshot,
        last: &mut Option<PinKey>,
        limit: usize,
    ) -> Result<Vec<Tracked>, StoreError> {
        loop {
            let mut keys = Vec::new();
            while keys.len() < limit
                && let Some(key) = self.next_key(snapshot, last.as_ref())?
            {
                keys.push(last.insert(key).clone());
            }
            let is_end = keys.len() < limit;
            // A row may have left its state since its key was read ahead. The caller filters by the present state.
            let page = tracked_pins(snapshot, keys)?;
            if is_end || !page.is_empty() {
                return Ok(page);
            }
        }
    }

    fn next_key(
        &mut self,
        snapshot: &dyn Snapshot,
        last: Option<&PinKey>,
    ) -> Result<Option<PinKey>, StoreError> {
        for range in &mut self.ranges {
            range.advance(snapshot, last)?;
        }
        let from = last.map_or(Bound::Unbounded, Bound::Excluded);
        let of_more = self.more.range::<PinKey, _>((from, Bound::Unbounded)).next();
        Ok(self.ranges.iter().filter_map(|range| range.ahead.front()).chain(of_more).min().cloned())
    }
}

/// Reads the keys of all pins in one state, some at a time, from the index `by-status`.
#[derive(Debug)]
struct StateRange {
    state: TrackedState,
    ahead: VecDeque<PinKey>,
    /// Whether the index has no keys after those in `ahead`.
    is_done: bool,
}

impl StateRange {
    /// Makes the first key after `last` the front of `ahead`.
    fn advance(&mut self, snapshot: &dyn Snapshot, last: Option<&PinKey>) -> Result<(), StoreError> {
        while self.ahead.pop_front_if(|key| Some(&*key) <= last).is_some() {}
        if self.is_done || !self.ahead.is_empty() {
            return Ok(());
        }
        let mut cursor = Cursor::prefix(Tree::ByStatus, &[self.state.number()]);
        if let Some(last) = last {
            cursor = cursor.after(TrackerRow::status_key(self.state, last));
        }
        // Request no more rows than there are: to find out that no other follows, the engine would step over
        // the deletion markers of all deleted rows. These are numerous if many pins left this state recently.
        let mut total = Counters::read(snapshot, Counter::State(self.state))?;
        if self.state == newly_queued::STATE {
            total = total.saturating_sub(newly_queued::read(snapshot)?.len() as u64);
        }
        let limit = usize::try_from(total).unwrap_or(AHEAD).min(AHEAD);
        let rows = if limit == 0 { Vec::new() } else { cursor.next_page_of(snapshot, limit)? };
        self.is_done = rows.len() < AHEAD;
        self.ahead.extend(rows.iter().filter_map(|(key, _)| PinKey::from_bytes(key.get(1..)?).ok()));
        Ok(())
    }
}
