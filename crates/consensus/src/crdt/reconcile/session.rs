//! One reconciliation with one source. It is kept in memory only: after a cut, the next one finds the same digests for
//! all that has arrived, and so goes on where this one ended.

use super::{
    HistoryInput,
    answering::{MAX_ENTRIES, MAX_RANGES, State},
    messages::{
        Answer, Asked, Comparison, Entries, Entry, Listed, Part, Question, Range, Ranges, Said, Status,
    },
    ranges::{MAX_READ, PAGE, Parts, Rows, total},
};
use crate::crdt::Undelivered;
use cluster_core::{
    PeerId, UnixMillis,
    pinset::ranges::RangeDigest,
    ports::{
        datastore::{BULK_BYTES, Snapshot, StoreError},
        history::Progress,
    },
};
use std::{collections::VecDeque, mem::take, time::Duration};

/// A range in which the source has at most this many rows is listed, not compared further.
const FEW_ROWS: u64 = 2;

/// About how many bytes the rows of indexes, the tracker and the change feed add to an entry in a batch.
const DERIVED_BYTES: usize = 250;

/// Rows wait at most this long for their batch to fill, so that a slow link shows progress too.
const GATHER_ROWS: Duration = Duration::from_secs(2);

/// What to do next.
pub(super) enum Step {
    Ask(Question),
    Stage(HistoryInput),
    /// Stage this, and the reconciliation is complete.
    Finish(HistoryInput),
}

/// The question that waits for its answer.
#[derive(Debug)]
enum Open {
    /// With this peer's heads.
    Status(Vec<Entry>),
    /// With each range's prefix and this peer's digests in it.
    Compare(Vec<(Vec<u8>, Option<Parts>)>),
    List,
    /// With each element, and whether the source would take it for pruned by mistake.
    Check(Vec<(Entry, bool)>),
}

/// The state of a reconciliation.
#[derive(Debug)]
pub(super) struct Session {
    pub(super) source: PeerId,
    /// The source's token and status at the beginning.
    start: Option<(u64, Box<Status>)>,
    /// Those of this peer's heads that the source had then.
    known_heads: Vec<Entry>,
    part: Part,
    open: Option<Open>,
    /// The prefixes of the ranges to compare, the next one last.
    to_compare: Vec<Vec<u8>>,
    /// The ranges whose rows are to be fetched.
    to_list: VecDeque<Range>,
    /// The ranges in which this peer's elements may have been removed.
    to_check: VecDeque<Range>,
    /// Rows that wait for their batch, with its size.
    arrived: Vec<Entry>,
    removed: Vec<Entry>,
    forked: Vec<Entry>,
    bytes: usize,
    staged_at: UnixMillis,
    /// Number of the source's rows that are accounted for.
    done: u64,
}

impl Session {
    pub(super) fn new(source: PeerId, now: UnixMillis) -> Self {
        Self {
            source,
            start: None,
            known_heads: Vec::new(),
            part: Part::Elements,
            open: None,
            to_compare: vec![Vec::new()],
            to_list: VecDeque::new(),
            to_check: VecDeque::new(),
            arrived: Vec::new(),
            removed: Vec::new(),
            forked: Vec::new(),
            bytes: 0,
            staged_at: now,
            done: 0,
        }
    }

    /// Returns the next step; `None` while a question is open.
    pub(super) fn next(&mut self, view: &dyn Snapshot, now: UnixMillis) -> Result<Option<Step>, StoreError> {
        if self.open.is_some() {
            return Ok(None);
        }
        let Some(cut) = self.start.as_ref().map(|(_, status)| status.cut.clone()) else {
            let state = State::read(view)?;
            let heads = state.heads()?;
            self.open = Some(Open::Status(heads.clone()));
            return Ok(Some(Step::Ask(state.question(heads, true))));
        };
        loop {
            let is_part_done =
                self.to_list.is_empty() && self.to_check.is_empty() && self.to_compare.is_empty();
            let is_late = now.since(self.staged_at) >= GATHER_ROWS;
            if self.bytes >= BULK_BYTES || is_late || (is_part_done && self.bytes > 0) {
                self.staged_at = now;
                return Ok(Some(Step::Stage(self.take_rows())));
            }
            if is_part_done {
                let Ok(next) = Part::try_from(self.part as i32 + 1) else { return Ok(self.finish()) };
                self.part = next;
                self.to_compare = vec![Vec::new()];
            }
            let mut rows = Rows { view, part: self.part, cut: None, read: 0 };
            // New elements come before removals, so that a pin that was made anew never seems to be gone.
            let asked = if !self.to_list.is_empty() {
                self.open = Some(Open::List);
                Some(Asked::List(Ranges { ranges: self.to_list.iter().take(MAX_RANGES).cloned().collect() }))
            } else if !self.to_check.is_empty() {
                self.next_check(&rows)?
            } else {
                self.next_comparison(&mut rows)?
            };
            if asked.is_some() {
                return Ok(Some(Step::Ask(Question { part: self.part.into(), cut, asked })));
            }
        }
    }

    /// Returns the rows that wait for their batch.
    pub(super) fn take_rows(&mut self) -> HistoryInput {
        let total = self.start.as_ref().map_or(0, |(_, status)| status.rows.saturating_add(status.blocks));
        let progress = Progress { done: self.done.min(total), total };
        self.bytes = 0;
        HistoryInput::Rows {
            part: self.part,
            arrived: take(&mut self.arrived),
            removed: take(&mut self.removed),
            forked: take(&mut self.forked),
            progress,
        }
    }

    fn finish(&mut self) -> Option<Step> {
        let Status { floor, heads, .. } = *self.start.take()?.1;
        Some(Step::Finish(HistoryInput::Finish { floor, heads, known_heads: take(&mut self.known_heads) }))
    }

    fn next_comparison(&mut self, rows: &mut Rows<'_>) -> Result<Option<Asked>, StoreError> {
        let mut own = Vec::new();
        let mut ranges = Vec::new();
        while ranges.len() < MAX_RANGES
            && rows.read <= MAX_READ
            && let Some(prefix) = self.to_compare.pop()
        {
            let parts = rows.parts(&prefix)?;
            let range = Range { prefix: prefix.clone(), ..Range::default() };
            if parts.as_ref().is_some_and(Parts::is_empty) {
                self.to_list.push_back(range);
            } else {
                ranges.push(Range { sum: parts.as_ref().map(|parts| total(parts).sum), ..range });
                own.push((prefix, parts));
            }
        }
        self.open = (!own.is_empty()).then_some(Open::Compare(own));
        Ok(self.open.as_ref().map(|_| Asked::Compare(Ranges { ranges })))
    }

    fn next_check(&mut self, rows: &Rows<'_>) -> Result<Option<Asked>, StoreError> {
        let mut entries = Vec::new();
        while entries.len() + PAGE <= MAX_ENTRIES
            && let Some(range) = self.to_check.front_mut()
        {
            let page = rows.cursor(range).next_page_of(rows.view, PAGE)?;
            match page.last().filter(|_| page.len() == PAGE) {
                Some((key, _)) => range.after.clone_from(key),
                None => drop(self.to_check.pop_front()),
            }
            entries.extend(page.into_iter().filter_map(|(key, row)| rows.entry(key, &row)));
        }
        let doubt = self.start.as_ref().map(|(_, status)| &status.floor).zip(Undelivered::read(rows.view)?);
        let judge = |entry: &Entry| {
            let is_forked =
                doubt.as_ref().map(|(floor, ours)| ours.is_covered_by_mistake(rows.view, floor, entry));
            Ok((entry.clone(), is_forked.transpose()? == Some(true)))
        };
        let judged = entries.iter().map(judge).collect::<Result<Vec<_>, StoreError>>()?;
        self.open = (!entries.is_empty()).then_some(Open::Check(judged));
        Ok(self.open.as_ref().map(|_| Asked::Check(Entries { entries })))
    }

    /// Takes the answer to the open question. Returns `None` if the reconciliation cannot go on with it.
    pub(super) fn on_answer(&mut self, answer: Answer) -> Option<()> {
        let token =
            answer.token.filter(|token| self.start.as_ref().is_none_or(|(first, _)| first == token))?;
        match (self.open.take()?, answer.said?) {
            (Open::Status(heads), Said::Status(status)) => {
                let known = heads.into_iter().zip(&status.has).filter(|(_, has)| **has);
                self.known_heads = known.map(|(head, _)| head).collect();
                self.start = Some((token, status));
            }
            (Open::Compare(mut own), Said::Compared(compared)) if !compared.ranges.is_empty() => {
                let unanswered = own.split_off(compared.ranges.len().min(own.len()));
                self.to_compare.extend(unanswered.into_iter().rev().map(|(prefix, _)| prefix));
                for ((prefix, ours), theirs) in own.into_iter().zip(compared.ranges).rev() {
                    self.on_compared(&prefix, ours.as_ref(), &theirs);
                }
            }
            (Open::List, Said::Listed(listed)) => self.on_listed(listed)?,
            (Open::Check(entries), Said::Checked(checked)) if checked.is_removed.len() == entries.len() => {
                for ((entry, is_forked), _) in
                    entries.into_iter().zip(checked.is_removed).filter(|(_, is_removed)| *is_removed)
                {
                    self.bytes += entry.key.len() + DERIVED_BYTES;
                    self.forked.extend(is_forked.then(|| entry.clone()));
                    self.removed.push(entry);
                }
            }
            _ => return None,
        }
        Some(())
    }

    fn on_compared(&mut self, prefix: &[u8], ours: Option<&Parts>, theirs: &Comparison) {
        if theirs.is_same {
            self.done = self.done.saturating_add(theirs.counts.first().copied().unwrap_or(0));
            return;
        }
        let digests = theirs.counts.iter().zip(&theirs.sums).map(|(&count, &sum)| RangeDigest { count, sum });
        let parts: Parts = theirs.names.iter().copied().zip(digests).collect();
        let first = self.to_compare.len();
        for name in 0..=u8::MAX {
            let of = |parts: &Parts| parts.get(&name).copied().unwrap_or_default();
            let ours = ours.map(of);
            let theirs = (!theirs.is_too_large).then(|| of(&parts));
            let range = || Range { prefix: [prefix, &[name]].concat(), ..Range::default() };
            match (ours, theirs) {
                (Some(ours), Some(theirs)) if ours == theirs => {
                    self.done = self.done.saturating_add(theirs.count)
                }
                (Some(RangeDigest { count: 0, .. }), _) => self.to_list.push_back(range()),
                (_, Some(RangeDigest { count: count @ ..=FEW_ROWS, .. })) => {
                    self.to_list.extend((count > 0).then(range));
                    // Tombstones and blocks that only this peer has say nothing about the pinset.
                    self.to_check.extend((self.part == Part::Elements).then(range));
                }
                _ => self.to_compare.push(range().prefix),
            }
        }
        self.to_compare[first..].reverse();
    }

    fn on_listed(&mut self, listed: Listed) -> Option<()> {
        let finished = usize::try_from(listed.finished).ok().filter(|count| *count <= self.to_list.len())?;
        self.to_list.drain(..finished);
        match self.to_list.front_mut().filter(|range| listed.after > range.after) {
            Some(range) => range.after = listed.after,
            None if finished == 0 => return None,
            None => {}
        }
        self.done = self.done.saturating_add(listed.entries.len() as u64);
        // The heads get their rows last, at the moment when they become heads here.
        let heads = &self.start.as_ref()?.1.heads;
        let is_head =
            |entry: &Entry| self.part == Part::Blocks && heads.iter().any(|head| head.key == entry.key);
        for entry in listed.entries.into_iter().filter(|entry| !is_head(entry)) {
            self.bytes += entry.key.len() + entry.value.len() + DERIVED_BYTES;
            self.arrived.push(entry);
        }
        Some(())
    }
}
