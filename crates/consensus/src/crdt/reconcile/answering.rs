//! The source's side of a reconciliation. Each answer comes from one snapshot, and takes a bounded number of reads.

use super::{
    Unfinished,
    messages::{
        Answer, Asked, Checked, Compared, Comparison, Entry, FloorMark, Listed, Part, Question, Range, Said,
        Status, StatusQuestion,
    },
    ranges::{MAX_READ, Rows, total},
};
use crate::crdt::{
    BlockId, Cut, Floor, Undelivered,
    cleanup::Cleanup,
    rows::{ElementRow, MergedRow},
};
use cluster_core::{
    pinset::{
        counters::{Counter, Counters},
        fingerprint::Fingerprint,
        stored_pin,
    },
    ports::datastore::{MAX_PAGE, Row, Snapshot, StoreError, Tree},
};
use std::ops::Bound::Included;

/// An answer that lists rows ends once it has this many bytes.
const LISTED_BYTES: usize = 1024 * 1024;

/// Number of rows read at a time for a list. Few, as their pins are read with them, and may be large.
const LISTED_PAGE: usize = 64;

/// Maximum number of ranges in a question. Further ones get no answer.
pub(super) const MAX_RANGES: usize = 256;

/// Maximum number of elements or blocks in a question. Further ones get no answer.
pub(super) const MAX_ENTRIES: usize = 4096;

/// A peer that answers questions about its state.
#[derive(Debug, Clone, Copy)]
pub struct Source {
    /// A number that is another one after each start of the peer, and after each failure of its store. `None` if the peer
    /// gives no rows away.
    pub life: Option<u64>,
}

impl Source {
    /// Answers a question.
    ///
    /// # Errors
    /// When the store fails.
    pub fn answer(self, view: &dyn Snapshot, question: &Question) -> Result<Answer, StoreError> {
        let state = State::read(view)?;
        let deletes = Cleanup::read(view)?.is_some_and(|cleanup| cleanup.deletes());
        let token = self.life.filter(|_| !deletes).map(|life| life ^ state.floor.digest());
        let serves = token.is_some();
        let mut rows = Rows { view, part: question.part(), cut: Some(&question.cut), read: 0 };
        let said = match &question.asked {
            Some(Asked::Status(asked)) => Some(Said::Status(Box::new(state.status(asked)?))),
            Some(Asked::Compare(asked)) if serves => Some(Said::Compared(compare(&mut rows, &asked.ranges)?)),
            Some(Asked::List(asked)) if serves => Some(Said::Listed(list(&mut rows, &asked.ranges)?)),
            Some(Asked::Check(asked)) if serves => {
                let answers =
                    asked.entries.iter().take(MAX_ENTRIES).map(|element| state.has_removed(element));
                Some(Said::Checked(Checked { is_removed: answers.collect::<Result<_, _>>()? }))
            }
            _ => None,
        };
        Ok(Answer { token, said })
    }
}

/// Makes the question how far another peer is, and whether it has this peer's heads. Returns these heads too.
/// Uploads wait for the answer, so it does not ask for the digest.
///
/// # Errors
/// When the store fails.
pub fn status_question(view: &dyn Snapshot) -> Result<(Question, Vec<BlockId>), StoreError> {
    let state = State::read(view)?;
    let heads = state.heads()?;
    let ids = heads.iter().filter_map(Entry::block).collect();
    let asked = StatusQuestion { skips_digest: true, ..state.asking_about(heads) };
    Ok((Question { asked: Some(Asked::Status(asked)), ..Question::default() }, ids))
}

/// Reads the part of this peer's status by which another tells whether it has caught up.
pub(crate) fn heads_and_mark(view: &dyn Snapshot) -> Result<Status, StoreError> {
    let state = State::read(view)?;
    Ok(Status { heads: state.heads()?, mark: FloorMark::of(&state.floor), ..Status::default() })
}

/// Returns whether the pinset has the changes of all `blocks` and of their ancestors.
pub(crate) fn has_all(view: &dyn Snapshot, blocks: &[Entry]) -> Result<bool, StoreError> {
    let state = State::read(view)?;
    blocks.iter().try_fold(true, |all, block| Ok(all && state.has(block)?))
}

/// What a peer has seen.
pub(super) struct State<'a> {
    view: &'a dyn Snapshot,
    pub(super) floor: Floor,
    pub(super) cut: Cut,
}

impl<'a> State<'a> {
    pub(super) fn read(view: &'a dyn Snapshot) -> Result<Self, StoreError> {
        Ok(Self { view, floor: Floor::read(view)?, cut: Cut::read(view)? })
    }

    fn merged(&self, id: &[u8]) -> Result<Option<MergedRow>, StoreError> {
        Ok(self.view.get(Tree::Merged, id)?.as_deref().and_then(MergedRow::decode))
    }

    /// Describes a block, with its stamp if it is merged.
    pub(super) fn block(&self, id: &[u8]) -> Result<Entry, StoreError> {
        Ok(Entry::new(id.to_vec(), self.merged(id)?.unwrap_or_default().stamp))
    }

    pub(super) fn heads(&self) -> Result<Vec<Entry>, StoreError> {
        self.view.prefix(Tree::Heads, &[], MAX_PAGE)?.iter().map(|(id, _)| self.block(id)).collect()
    }

    /// Returns whether the pinset has the changes of `block` and of all its ancestors.
    pub(super) fn has(&self, block: &Entry) -> Result<bool, StoreError> {
        Ok(self.floor.covers(block.stamp())
            || self.merged(&block.key)?.is_some_and(|row| self.cut.includes(&row)))
    }

    /// Returns whether `element` is known to be removed, rather than not known at all.
    fn has_removed(&self, element: &Entry) -> Result<bool, StoreError> {
        let Some(block) = element.block() else { return Ok(false) };
        let has_row = |tree, key: &[u8]| self.view.get(tree, key).map(|row| row.is_some());
        Ok(!has_row(Tree::Elements, &element.key)?
            && (self.floor.covers(element.stamp())
                || has_row(Tree::Merged, &block.0)?
                || has_row(Tree::Tombstones, &element.key)?))
    }

    fn asking_about(&self, blocks: Vec<Entry>) -> StatusQuestion {
        StatusQuestion { floor: FloorMark::of(&self.floor), blocks, ..StatusQuestion::default() }
    }

    pub(super) fn question(&self, blocks: Vec<Entry>, wants_floor: bool) -> Question {
        let asked = StatusQuestion { wants_floor, ..self.asking_about(blocks) };
        Question { asked: Some(Asked::Status(asked)), ..Question::default() }
    }

    pub(super) fn status(&self, asked: &StatusQuestion) -> Result<Status, StoreError> {
        let count = |counter| Counters::read(self.view, counter);
        Ok(Status {
            mark: FloorMark::of(&self.floor),
            floor: if asked.wants_floor { self.floor.clone() } else { Floor::default() },
            heads: self.heads()?,
            cut: self.cut.clone(),
            has: asked
                .blocks
                .iter()
                .take(MAX_ENTRIES)
                .map(|block| self.has(block))
                .collect::<Result<_, _>>()?,
            rows: count(Counter::Elements)? + count(Counter::Tombstones)?,
            blocks: count(Counter::Merged)?,
            digest: match asked.skips_digest {
                true => Vec::new(),
                false => Fingerprint::load(self.view)?.digest_of_elements().to_vec(),
            },
            is_unfinished: Unfinished::read(self.view)?.is_some(),
            has_cleanup: Cleanup::read(self.view)?.is_some(),
            has_forked: Undelivered::read(self.view)?.is_some_and(|blocks| blocks.has_forked()),
        })
    }
}

fn compare(rows: &mut Rows<'_>, ranges: &[Range]) -> Result<Compared, StoreError> {
    let mut compared = Compared::default();
    for range in ranges.iter().take(MAX_RANGES) {
        compared.ranges.push(match rows.parts(&range.prefix)? {
            None => Comparison { is_too_large: true, ..Comparison::default() },
            Some(parts) if Some(total(&parts).sum) == range.sum => {
                Comparison { is_same: true, counts: vec![total(&parts).count], ..Comparison::default() }
            }
            Some(parts) => Comparison {
                names: parts.keys().copied().collect(),
                counts: parts.values().map(|part| part.count).collect(),
                sums: parts.values().map(|part| part.sum).collect(),
                ..Comparison::default()
            },
        });
        if rows.read > MAX_READ {
            break;
        }
    }
    Ok(compared)
}

fn list(rows: &mut Rows<'_>, ranges: &[Range]) -> Result<Listed, StoreError> {
    let mut listed = Listed::default();
    let mut bytes = 0;
    for range in ranges.iter().take(MAX_RANGES) {
        let mut cursor = rows.cursor(range);
        while !cursor.is_done() {
            let page = cursor.next_page_of(rows.view, LISTED_PAGE)?;
            let pins = if rows.part == Part::Elements { pins_of(rows.view, &page)? } else { Vec::new() };
            for (key, row) in page {
                if bytes >= LISTED_BYTES || rows.read > MAX_READ {
                    return Ok(listed);
                }
                rows.read += 1;
                listed.after.clone_from(&key);
                let Some(mut entry) = rows.entry(key, &row) else { continue };
                if rows.part == Part::Elements {
                    entry.value = value_of(rows.view, &pins, &entry.key, &row)?;
                }
                bytes += entry.key.len() + entry.value.len();
                listed.entries.push(entry);
            }
        }
        listed.finished += 1;
        listed.after.clear();
    }
    Ok(listed)
}

fn pin_key(element: &[u8]) -> &[u8] {
    &element[..element.len().saturating_sub(size_of::<BlockId>())]
}

/// Reads the pins of a page of elements, or most of them. One scan is several times faster than a lookup for each.
fn pins_of(view: &dyn Snapshot, elements: &[Row]) -> Result<Vec<Row>, StoreError> {
    let Some(((first, _), (last, _))) = elements.first().zip(elements.last()) else { return Ok(Vec::new()) };
    view.page(Tree::Pins, Included(pin_key(first)), Included(pin_key(last)), elements.len())
}

/// Reads the encoded pin of an element. That of a winning element is in [`Tree::Pins`], and usually among `pins`.
fn value_of(view: &dyn Snapshot, pins: &[Row], key: &[u8], row: &[u8]) -> Result<Vec<u8>, StoreError> {
    if let Some(value) = ElementRow::decode(row).and_then(|row| row.value) {
        return Ok(value);
    }
    if let Ok(place) = pins.binary_search_by(|(other, _)| other[..].cmp(pin_key(key))) {
        return Ok(stored_pin::value(&pins[place].1).to_vec());
    }
    let pin = view.get(Tree::Pins, pin_key(key))?;
    // An empty pin would replace the intact ones on other peers.
    let missing =
        || StoreError::Damaged { path: "the pinset".into(), detail: "an element has no pin".to_owned() };
    Ok(stored_pin::value(&pin.ok_or_else(missing)?).to_vec())
}
