//! Paginated pin search by name, metadata or creation time. Uses constant memory, and time proportional to the number
//! of hits rather than the size of the pinset.
//!
//! A search scans a range of the index that is likely to be most selective (the *lead*), then filters the pins it finds
//! by the full query.

pub(crate) mod query;

pub use query::{PinSearch, SearchOrder};

use super::{
    counters::{Counter, Counters},
    indexing::{self, IndexState},
    search_index::{self, SearchIndex},
    stored_pin,
};
use crate::{
    Pin, PinKey, PinKind, UnixMillis, claims,
    ports::datastore::{Cursor, MAX_PAGE, Snapshot, StoreError, Tree, prefix_end},
};
use query::contains;
use std::ops::Bound;

/// Maximum number of rows examined per page of results. If few rows match, the page may be shorter than requested.
const MAX_ROWS: usize = 16_384;

/// The same for the rows of an index, if the pinset is large. The pin of each row must then be read from the disk, which
/// takes as long as scanning sixteen pins.
const MAX_INDEX_ROWS: usize = 1_024;

/// A pinset with more pins than this is too large to stay in the store's cache.
const LARGE: u64 = 16_384;

/// An error from fetching a page of search results.
#[derive(Debug, thiserror::Error)]
pub enum SearchError {
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The order needs all pins to be read.
    #[error("only a tenant's pins can be sorted by name or size: order must be newest or oldest")]
    Order,
    /// The index that the search needs is not complete yet.
    #[error(
        "cannot search pins by {index} yet: the index is still being built, with {done} of {pins} pins done; try \
         again later"
    )]
    NotReady {
        /// Name of the index that is still being built.
        index: &'static str,
        /// Number of pins that are in the index already.
        done: u64,
        /// Number of pins in the pinset.
        pins: u64,
    },
}

impl PinSearch {
    /// Like [`PinSearch::matches`], but also looks for the text among the claims on `pin`, which may be a sharded root.
    ///
    /// # Errors
    /// When the store fails.
    pub fn finds(&self, view: &dyn Snapshot, pin: &Pin) -> Result<bool, StoreError> {
        if self.matches(pin) {
            return Ok(true);
        }
        let may_have_claims = pin.is_claimed || pin.kind == PinKind::Meta;
        let Some(text) = self.text.as_ref().filter(|_| may_have_claims) else { return Ok(false) };
        let has_text = |claim: &claims::Claim| {
            contains(&claim.pin.options.name, text) || contains(&claim.owner.to_string(), text)
        };
        Ok(claims::read::on(view, &pin.key(), None)?.iter().any(|claim| claim.is_live() && has_text(claim))
            && Self { text: None, ..self.clone() }.matches(pin))
    }

    /// Chooses the index range to scan for this search. `None` means that the whole pinset must be scanned.
    fn index_range(&self) -> Option<IndexRange> {
        let by = |index, prefix: Vec<u8>| {
            let to = prefix_end(&prefix).map_or(Bound::Unbounded, Bound::Excluded);
            Some(IndexRange { index, from: Bound::Included(prefix), to, backwards: false })
        };
        if self.order != SearchOrder::Any {
            return Some(self.by_time());
        }
        if let Some(name) = &self.name {
            return by(SearchIndex::Name, search_index::name_exactly(name)).filter(|_| !name.is_empty());
        }
        if let Some((key, value)) = self.metadata.first() {
            return by(SearchIndex::Metadata, search_index::metadata_exactly(key, value));
        }
        if let Some(prefix) = self.name_prefix.as_ref().filter(|prefix| !prefix.is_empty()) {
            return by(SearchIndex::Name, search_index::name_starting(prefix));
        }
        (self.created_from.is_some() || self.created_before.is_some()).then(|| self.by_time())
    }

    fn by_time(&self) -> IndexRange {
        let bound = |time: Option<UnixMillis>| time.map(search_index::created_at);
        IndexRange {
            index: SearchIndex::Created,
            from: bound(self.created_from).map_or(Bound::Unbounded, Bound::Included),
            to: bound(self.created_before).map_or(Bound::Unbounded, Bound::Excluded),
            backwards: self.order == SearchOrder::Newest,
        }
    }
}

/// The index, key range and direction that a search scans.
#[derive(Debug)]
struct IndexRange {
    index: SearchIndex,
    from: Bound<Vec<u8>>,
    to: Bound<Vec<u8>>,
    backwards: bool,
}

/// A page of search results, with a cursor for the next page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundPins {
    /// The pins.
    pub pins: Vec<Pin>,
    /// The cursor for the next page; `None` if this is the last page.
    pub next: Option<Vec<u8>>,
}

/// Returns up to `limit` matching pins, starting after an earlier page's position if one is given. Each call scans a
/// bounded number of rows, so a short or empty page does not mean the search is finished.
///
/// # Errors
/// When the store fails, or the index is not complete yet.
pub fn page(
    snapshot: &dyn Snapshot,
    search: &PinSearch,
    after: Option<Vec<u8>>,
    limit: usize,
) -> Result<FoundPins, SearchError> {
    if let Some(tenant) = &search.tenant {
        let (claims, next) = claims::read::search(snapshot, tenant, search, after, limit.max(1))?;
        let keys = Vec::from_iter(claims.iter().filter(|claim| claim.is_live()).map(|claim| claim.pin.key()));
        return Ok(FoundPins {
            pins: super::read::untagged_pins(snapshot, &keys)?.into_iter().flatten().collect(),
            next,
        });
    }
    if matches!(search.order, SearchOrder::Name | SearchOrder::Largest) {
        return Err(SearchError::Order);
    }
    let mut rows = Rows::open(snapshot, search, after)?;
    let mut found = FoundPins { pins: Vec::new(), next: None };
    let mut looked_at = 0;
    let is_by_time = rows.index_range.as_ref().is_some_and(|range| range.index == SearchIndex::Created);
    let limit = limit.max(1);
    let is_large = Counters::read(snapshot, Counter::Kind(PinKind::Data.stored()))? > LARGE;
    let max_rows =
        if rows.index_range.is_some() && is_large { MAX_INDEX_ROWS.max(limit + 1) } else { MAX_ROWS };
    loop {
        // Start with just enough rows to fill the page if they all match. If that falls short, matches may be sparse,
        // so switch to the largest reads allowed.
        let want = if looked_at == 0 { limit + 1 } else { max_rows - looked_at };
        let batch = rows.read(want.min(MAX_PAGE))?;
        let is_last = batch.is_empty();
        for (position, pin) in batch {
            if found.pins.len() == limit {
                return Ok(found);
            }
            looked_at += 1;
            // An edited pin has a row for each of its times.
            let is_its_row = |pin: &Pin| {
                !is_by_time
                    || pin.created_millis().is_some_and(|at| position.starts_with(&at.0.to_be_bytes()))
            };
            if let Some(pin) = pin.filter(is_its_row)
                && search.finds(snapshot, &pin)?
            {
                found.pins.push(pin);
            }
            found.next = Some(position);
        }
        if is_last {
            found.next = None;
            return Ok(found);
        }
        if looked_at >= max_rows {
            return Ok(found);
        }
    }
}

/// A scanned row's position and the pin it refers to, if that pin exists.
type Row = (Vec<u8>, Option<Pin>);

/// A scan over the candidate rows of a search, in result order.
struct Rows<'a> {
    snapshot: &'a dyn Snapshot,
    index_range: Option<IndexRange>,
    cursor: Cursor,
}

impl<'a> Rows<'a> {
    fn open(
        snapshot: &'a dyn Snapshot,
        search: &PinSearch,
        after: Option<Vec<u8>>,
    ) -> Result<Self, SearchError> {
        let mut index_range = search.index_range();
        if let Some(IndexRange { index, from, to, backwards }) = &mut index_range {
            ready(snapshot, *index)?;
            if let Some(after) = &after {
                *if *backwards { to } else { from } = Bound::Excluded(after.clone());
            }
        }
        let cursor = match (&index_range, after) {
            (Some(index_range), _) => {
                Cursor::range(index_range.index.tree(), index_range.from.clone(), index_range.to.clone())
            }
            (None, Some(after)) => Cursor::all(Tree::Pins).after(after),
            (None, None) => Cursor::all(Tree::Pins),
        };
        Ok(Self { snapshot, index_range, cursor })
    }

    /// Reads up to `limit` more rows and looks up their pins.
    fn read(&mut self, limit: usize) -> Result<Vec<Row>, StoreError> {
        let rows = match &mut self.index_range {
            Some(IndexRange { index, from, to, backwards: true }) => {
                let rows = self.snapshot.page_back(
                    index.tree(),
                    from.as_ref().map(Vec::as_slice),
                    to.as_ref().map(Vec::as_slice),
                    limit,
                )?;
                if let Some((last, _)) = rows.last() {
                    *to = Bound::Excluded(last.clone());
                }
                rows
            }
            _ => self.cursor.next_page_of(self.snapshot, limit)?,
        };
        let Some(index_range) = &self.index_range else {
            let pin = |key: &[u8], row: &[u8]| Some(stored_pin::pin(&PinKey::from_bytes(key).ok()?, row));
            return Ok(rows.into_iter().map(|(key, row)| (key.clone(), pin(&key, &row))).collect());
        };
        let keys: Vec<_> = rows.iter().map(|(key, _)| index_range.index.pin_key(key)).collect();
        let valid: Vec<_> = keys.iter().flatten().cloned().collect();
        let mut pins = super::read::untagged_pins(self.snapshot, &valid)?.into_iter();
        let pins = keys.into_iter().map(|key| key.and_then(|_| pins.next()?));
        Ok(rows.into_iter().map(|(position, _)| position).zip(pins).collect())
    }
}

/// Returns an error if `index` is still being built.
fn ready(snapshot: &dyn Snapshot, index: SearchIndex) -> Result<(), SearchError> {
    let done = match indexing::state(snapshot, index)? {
        IndexState::Ready => return Ok(()),
        IndexState::Clearing(_) => 0,
        IndexState::Building { done, .. } => done,
    };
    let pins = Counters::load(snapshot)?.pins();
    Err(SearchError::NotReady { index: index.name(), done, pins })
}
