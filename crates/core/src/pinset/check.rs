//! Implements `state check`: recomputes indexes and other derived rows and compares them with the store, in memory
//! that does not grow with the number of pins.

use super::{
    TrackerRow,
    counters::{Counter, Counters},
    events::EventBatch,
    fingerprint::Fingerprint,
    holder_sets::HolderSet,
    indexing::{self, IndexState},
    mutation::{irregular_key, peer_key},
    newly_queued, ranges, read, requests,
    search_index::{self, SearchIndex},
    stored_pin,
};
use crate::{
    PeerId, Pin, PinKey,
    ports::datastore::{Cursor, Datastore, Snapshot, StoreError, Tree},
};
use std::{collections::BTreeSet, fmt};

/// Maximum number of mismatches described in a report. Any further mismatches are only counted.
const LISTED: usize = 100;

/// Number of rows read at a time.
const PAGE: usize = 4096;

/// The result of checking the store's consistency.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CheckReport {
    /// Number of pins checked.
    pub pins: u64,
    /// Number of rows checked in the `tracker` tree.
    pub tracked: u64,
    /// Descriptions of the first mismatches found, each with the affected tree and key.
    pub mismatches: Vec<String>,
    more: u64,
}

impl CheckReport {
    /// Returns the total number of mismatches, including any that did not fit in `mismatches`.
    pub fn total_mismatches(&self) -> u64 {
        self.mismatches.len() as u64 + self.more
    }

    /// Records a mismatch, described by `what`, for the row at `key` in `tree`.
    pub fn add(&mut self, tree: Tree, key: &[u8], what: &str) {
        if self.mismatches.len() < LISTED {
            self.mismatches.push(format!("{tree:?} {}: {what}", data_encoding::HEXLOWER.encode(key)));
        } else {
            self.more += 1;
        }
    }
}

impl fmt::Display for CheckReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for mismatch in &self.mismatches {
            writeln!(f, "{mismatch}")?;
        }
        if self.more > 0 {
            writeln!(f, "and {} more", self.more)?;
        }
        write!(f, "{} pins, {} tracked, {} mismatches", self.pins, self.tracked, self.total_mismatches())
    }
}

/// Recomputes the indexes and counters from the pins, and reports where the stored versions differ. The store must not
/// be written to during the check.
///
/// # Errors
/// When the store fails.
pub fn check(store: &dyn Datastore, local: &PeerId) -> Result<CheckReport, StoreError> {
    let view = super::Staged::new(store.long_snapshot()?);
    let mut checker = Checker {
        snapshot: view.committed(),
        report: CheckReport::default(),
        counted: Counters::default(),
        fingerprint: Fingerprint::default(),
    };
    checker.pins(local)?;
    checker.tracker()?;
    for tree in [Tree::ByPeer, Tree::ByExpiry] {
        checker.pin_index(tree)?;
    }
    for index in SearchIndex::ALL {
        checker.search_index(index)?;
    }
    for tree in [Tree::ByStatus, Tree::ByNextAttempt] {
        checker.tracker_index(tree)?;
    }
    checker.logs()?;
    checker.published()?;
    checker.totals()?;
    crate::tables::check(&view, |tree, key, what| checker.report.add(tree, key, what))?;
    Ok(checker.report)
}

struct Checker<'a> {
    snapshot: &'a dyn Snapshot,
    report: CheckReport,
    counted: Counters,
    fingerprint: Fingerprint,
}

impl Checker<'_> {
    fn each(
        &mut self,
        tree: Tree,
        mut visit: impl FnMut(&mut Self, &[u8], &[u8]) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let mut cursor = Cursor::all(tree);
        while !cursor.is_done() {
            for (key, row) in cursor.next_page_of(self.snapshot, PAGE)? {
                visit(self, &key, &row)?;
            }
        }
        Ok(())
    }

    fn expect(&mut self, tree: Tree, key: &[u8]) -> Result<(), StoreError> {
        if self.snapshot.get(tree, key)?.is_none() {
            self.report.add(tree, key, "the row is missing");
        }
        Ok(())
    }

    fn pin(&self, key: &PinKey) -> Result<Option<Pin>, StoreError> {
        Ok(self.snapshot.get(Tree::Pins, key.as_bytes())?.map(|row| stored_pin::pin(key, &row)))
    }

    fn pins(&mut self, local: &PeerId) -> Result<(), StoreError> {
        self.each(Tree::Pins, |c, key, row| {
            let Ok(key) = PinKey::from_bytes(key) else {
                c.report.add(Tree::Pins, key, "the key is not a CID");
                return Ok(());
            };
            if row.first() != Some(&stored_pin::VERSION) {
                c.report.add(Tree::Pins, key.as_bytes(), "the row has an unknown version");
            }
            let pin = stored_pin::pin(&key, row);
            c.report.pins += 1;
            c.counted.add(Counter::Kind(pin.kind.stored()), 1);
            if c.counted.count_holders(&pin, 1) {
                c.expect(Tree::ByPeer, &irregular_key(&key))?;
            }
            for peer in pin.allocations.iter().collect::<BTreeSet<_>>() {
                c.counted.add(Counter::Peer(*peer), 1);
                c.expect(Tree::ByPeer, &peer_key(peer, &key))?;
            }
            if let Some(at) = pin.options.expire_at {
                c.expect(Tree::ByExpiry, &TrackerRow::time_key(at.0, &key))?;
            }
            for (index, row) in search_index::rows(&key, &pin) {
                if indexing::state(c.snapshot, index)? == IndexState::Ready {
                    c.expect(index.tree(), &row)?;
                }
            }
            match read::tracker_row(c.snapshot, &key)? {
                None => c.report.add(Tree::Tracker, key.as_bytes(), "the row is missing or cannot be read"),
                Some(row) if row.state.is_removed() => {
                    c.report.add(
                        Tree::Tracker,
                        key.as_bytes(),
                        "the row asks to unpin, but the pin is in the pinset",
                    );
                }
                Some(row)
                    if row.state.wants_pin()
                        && pin.is_remote_for(local)
                        && c.snapshot.get(Tree::Meta, super::sharing::SHARE_KEY)?.is_none() =>
                {
                    c.report.add(
                        Tree::Tracker,
                        key.as_bytes(),
                        "the row asks to pin, but the pin is allocated to other peers",
                    );
                }
                Some(_) => {}
            }
            Ok(())
        })
    }

    fn tracker(&mut self) -> Result<(), StoreError> {
        let newly_queued = newly_queued::read(self.snapshot)?;
        self.each(Tree::Tracker, |c, key, row| {
            let (Ok(key), Some(row)) = (PinKey::from_bytes(key), TrackerRow::decode(row)) else {
                c.report.add(Tree::Tracker, key, "the row cannot be read");
                return Ok(());
            };
            c.report.tracked += 1;
            c.counted.add(Counter::State(row.state), 1);
            c.counted.count_size(&row, 1);
            if row.state != newly_queued::STATE || !newly_queued.contains(&key) {
                c.expect(Tree::ByStatus, &TrackerRow::status_key(row.state, &key))?;
            }
            if let Some(at) = row.next_attempt {
                c.expect(Tree::ByNextAttempt, &TrackerRow::time_key(at.0, &key))?;
            }
            if row.next_attempt.is_some() != row.state.is_waiting() {
                c.report.add(
                    Tree::Tracker,
                    key.as_bytes(),
                    "the row has a time for a retry that its state does not need, or lacks one that it needs",
                );
            }
            if !row.state.is_removed() && c.snapshot.get(Tree::Pins, key.as_bytes())?.is_none() {
                c.report.add(Tree::Tracker, key.as_bytes(), "the pin is not in the pinset");
            }
            Ok(())
        })
    }

    fn pin_index(&mut self, tree: Tree) -> Result<(), StoreError> {
        self.each(tree, |c, index, _| {
            let prefix = match tree {
                Tree::ByPeer => 1 + usize::from(index.first().copied().unwrap_or(0)),
                _ => 8,
            };
            let key = index.get(prefix..).and_then(|key| PinKey::from_bytes(key).ok());
            let pin = key.as_ref().map(|key| c.pin(key)).transpose()?.flatten();
            let fits = key.zip(pin).is_some_and(|(key, pin)| match tree {
                Tree::ByPeer if index == irregular_key(&key) => {
                    HolderSet::of(&pin).is_some_and(|set| set.is_irregular())
                }
                Tree::ByPeer => pin.allocations.iter().any(|peer| peer_key(peer, &key) == index),
                _ => pin.options.expire_at.is_some_and(|at| TrackerRow::time_key(at.0, &key) == index),
            });
            if !fits {
                c.report.add(tree, index, "the index row is left over: no pin or tracker row belongs to it");
            }
            Ok(())
        })
    }

    /// Checks the rows of a search index. An index that is being cleared is skipped, since its rows are outdated.
    fn search_index(&mut self, index: SearchIndex) -> Result<(), StoreError> {
        if matches!(indexing::state(self.snapshot, index)?, IndexState::Clearing(_)) {
            return Ok(());
        }
        self.each(index.tree(), |c, row, _| {
            let key = index.pin_key(row);
            let pin = key.as_ref().map(|key| c.pin(key)).transpose()?.flatten();
            let fits = key.zip(pin).is_some_and(|(key, pin)| {
                search_index::rows(&key, &pin).any(|(of, expected)| of == index && expected == row)
            });
            if !fits {
                c.report.add(
                    index.tree(),
                    row,
                    "the index row is left over: no pin or tracker row belongs to it",
                );
            }
            Ok(())
        })
    }

    fn tracker_index(&mut self, tree: Tree) -> Result<(), StoreError> {
        self.each(tree, |c, index, _| {
            let prefix = if tree == Tree::ByStatus { 1 } else { 8 };
            let key = index.get(prefix..).and_then(|key| PinKey::from_bytes(key).ok());
            let row = key.as_ref().map(|key| read::tracker_row(c.snapshot, key)).transpose()?.flatten();
            let fits = key.zip(row).is_some_and(|(key, row)| match tree {
                Tree::ByStatus => TrackerRow::status_key(row.state, &key) == index,
                _ => row.next_attempt.is_some_and(|at| TrackerRow::time_key(at.0, &key) == index),
            });
            if !fits {
                c.report.add(tree, index, "the index row is left over: no pin or tracker row belongs to it");
            }
            Ok(())
        })
    }

    fn logs(&mut self) -> Result<(), StoreError> {
        self.each(Tree::Events, |c, key, row| {
            match EventBatch::decode(row) {
                Some(batch) => c.counted.add(Counter::Changes, batch.changes.len() as u64),
                None => c.report.add(Tree::Events, key, "the row cannot be read"),
            }
            Ok(())
        })?;
        // Each request outcome (key `r…`) should have one time-index row (key `t…`). Check that every `t` row points to
        // an existing outcome; equal counts then prove that no `t` row is missing.
        let mut ordered = 0u64;
        self.each(Tree::Requests, |c, key, row| {
            match key.first() {
                Some(b'r') => {
                    c.counted.add(Counter::Requests, 1);
                    if !requests::is_readable(row) {
                        c.report.add(Tree::Requests, key, "the row cannot be read");
                    }
                }
                Some(b't') => {
                    ordered += 1;
                    let id = key.get(9..).unwrap_or_default();
                    c.expect(Tree::Requests, &[b"r".as_slice(), id].concat())?;
                }
                _ => c.report.add(Tree::Requests, key, "the row is of an unknown kind"),
            }
            Ok(())
        })?;
        let outcomes = self.counted.get(Counter::Requests);
        if outcomes != ordered {
            let what = format!("there are {outcomes} outcomes, but {ordered} rows that sort them by time");
            self.report.add(Tree::Requests, b"t", &what);
        }
        Ok(())
    }

    fn published(&mut self) -> Result<(), StoreError> {
        for (tree, counter) in [(Tree::Elements, Counter::Elements), (Tree::Tombstones, Counter::Tombstones)]
        {
            self.each(tree, |c, row_key, _| {
                match c.fingerprint.add_row(tree, row_key) {
                    true => c.counted.add(counter, 1),
                    false => c.report.add(tree, row_key, "the key does not name a pin and a block"),
                }
                Ok(())
            })?;
        }
        let wrong_range = "the digest differs from the elements and tombstones in the store";
        self.each(Tree::Ranges, |c, range, row| {
            if c.fingerprint.ranges.0.remove(range).is_none_or(|counted| Some(counted) != ranges::decode(row))
            {
                c.report.add(Tree::Ranges, range, wrong_range);
            }
            Ok(())
        })?;
        self.fingerprint.ranges.0.keys().for_each(|range| self.report.add(Tree::Ranges, range, wrong_range));
        for (tree, counter) in [(Tree::Merged, Counter::Merged), (Tree::Pending, Counter::Pending)] {
            self.each(tree, |c, _, _| {
                c.counted.add(counter, 1);
                Ok(())
            })?;
        }
        Ok(())
    }

    fn totals(&mut self) -> Result<(), StoreError> {
        let stored = Counters::load(self.snapshot)?;
        let names: BTreeSet<Counter> = stored.iter().chain(self.counted.iter()).map(|(c, _)| c).collect();
        // Only the Merkle-CRDT can count these.
        let is_of_blocks = |counter: &Counter| matches!(counter, Counter::AbsentBlocks | Counter::BlockBytes);
        for counter in names.into_iter().filter(|counter| !is_of_blocks(counter)) {
            let stored = stored.get(counter);
            let counted = self.counted.get(counter);
            if stored != counted {
                let what = format!("{counter:?} is {stored} in the store, but the count is {counted}");
                self.report.add(Tree::Counters, &[], &what);
            }
        }
        for (set, pins) in HolderSet::load_all(self.snapshot)? {
            *self.counted.sets.entry(set).or_default() -= pins.cast_signed();
        }
        for (set, missing) in self.counted.sets.iter().filter(|(_, missing)| **missing != 0) {
            self.report.add(Tree::Counters, &[], &format!("the count of {set:?} is off by {}", -missing));
        }
        let stored = Fingerprint::load(self.snapshot)?;
        for (index, (stored, counted)) in stored.buckets().iter().zip(self.fingerprint.buckets()).enumerate()
        {
            if stored != counted {
                let index = u16::try_from(index).unwrap_or(u16::MAX).to_be_bytes();
                self.report.add(
                    Tree::Fingerprint,
                    &index,
                    "the fingerprint differs from the elements and tombstones in the store",
                );
            }
        }
        Ok(())
    }
}
