//! Merges sharded roots into a listing of the pinset, and takes their shards out.

use super::Sharding;
use cluster_core::{
    Pin, PinKey, PinKind, PinKindFilter,
    pinset::{
        RowReader, RowWriter,
        search::{PinSearch, SearchOrder},
    },
    ports::{
        cluster_api::{Answer, ApiError, Pages},
        datastore::{Cursor, Snapshot},
    },
    shards::{Record, State, read},
};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

/// The first byte of a cursor that has a position among the roots too. No position in the pinset begins with it.
const CURSOR: u8 = 0xfe;

/// An entry of a listing.
pub(super) trait Listed: Sized + Send + 'static {
    /// What else the listing was asked for.
    type Query: Copy + Send + Sync + 'static;

    fn pin(&self) -> &Pin;

    /// Returns the entry for a root; `None` if the query leaves it out.
    fn of_root(
        sharding: &Arc<Sharding>,
        record: &Record,
        query: Self::Query,
    ) -> impl Future<Output = Result<Option<Self>, ApiError>> + Send;
}

/// Entries, and the position after them if there may be more.
type Page<T> = (Vec<T>, Option<Vec<u8>>);

/// So many entries of the index of roots are read at once.
const ROOTS_AT_ONCE: usize = 256;

/// A page ends after so many entries of the pinset were left out. All shards can sort before the first root.
const MAX_HIDDEN: usize = 4096;

/// The roots that match a search, in its order. They are read page by page.
struct Roots {
    search: PinSearch,
    cursor: Cursor,
    /// Each with its [`place`].
    unlisted: VecDeque<(Vec<u8>, Record)>,
}

impl Roots {
    /// Begins after the root at the place `last`, or at the first if that is empty.
    fn after(search: &PinSearch, last: &[u8]) -> Self {
        // Only the orders by time have their first bytes in the index.
        let has_time = matches!(search.order, SearchOrder::Newest | SearchOrder::Oldest);
        let indexed = last.get(if has_time { 0 } else { size_of::<u64>() }..).filter(|it| !it.is_empty());
        Self {
            search: search.clone(),
            cursor: read::roots_after(search.order, indexed),
            unlisted: VecDeque::new(),
        }
    }

    /// Returns the place of the next root.
    async fn peek(&mut self, sharding: &Sharding) -> Result<Option<Vec<u8>>, ApiError> {
        while self.unlisted.is_empty() && !self.cursor.is_done() && self.search.kinds.matches(PinKind::Meta) {
            let mut cursor = self.cursor.clone();
            let next_page =
                move |view: &dyn Snapshot| Ok((read::next_shown(view, &mut cursor, ROOTS_AT_ONCE)?, cursor));
            let records;
            (records, self.cursor) = sharding.pinset.view(next_page).await?;
            for record in records {
                let pin = record.to_pin().filter(|pin| self.search.matches(pin));
                self.unlisted.extend(pin.map(|pin| (place(&self.search, &pin, true), record)));
            }
        }
        Ok(self.unlisted.front().map(|(place, _)| place.clone()))
    }

    /// Takes the next root, unless its place is after `end`.
    async fn next_until(
        &mut self,
        sharding: &Sharding,
        end: Option<&[u8]>,
    ) -> Result<Option<(Vec<u8>, Record)>, ApiError> {
        self.peek(sharding).await?;
        Ok(self.unlisted.pop_front_if(|(place, _)| end.is_none_or(|end| place.as_slice() <= end)))
    }
}

/// Reads up to so many entries of the pinset after a position.
type ReadPage<'a, T> = dyn Fn(Option<Vec<u8>>, usize) -> Answer<'a, Page<T>> + Send + Sync + 'a;

/// Picks the records that stand for the operator's pins.
pub(crate) fn shown_roots(records: &[Record]) -> BTreeMap<PinKey, &Record> {
    let mut live = Vec::from_iter(records.iter().filter(|record| record.is_live()));
    live.sort_by_key(|record| record.rank());
    let mut roots =
        BTreeMap::from_iter(live.into_iter().filter_map(|it| Some((PinKey::from_cid(&it.root?), it))));
    roots.retain(|_, record| record.state != State::Joining);
    roots
}

/// Returns bytes that sort as `search` lists `pin`. Where an index decides that, the roots come first.
fn place(search: &PinSearch, pin: &Pin, is_root: bool) -> Vec<u8> {
    let time = pin.created_millis().unwrap_or_default().0;
    let major = match search.order {
        SearchOrder::Newest => !time,
        SearchOrder::Oldest => time,
        _ => u64::from(!is_root && !search.is_all()),
    };
    [&major.to_be_bytes()[..], pin.key().as_bytes()].concat()
}

impl Sharding {
    /// Takes the shards out of a page of the pinset, and any pin of a root.
    async fn without_hidden<T: Listed>(&self, page: Vec<T>) -> Result<Vec<T>, ApiError> {
        self.pinset
            .view(move |view| {
                let roots = read::shown_among(view, page.iter().map(|entry| entry.pin().key()).collect())?;
                let mut shown = Vec::new();
                for entry in page {
                    if !roots.contains(&entry.pin().key()) && !read::is_hidden(view, &entry.pin().cid)? {
                        shown.push(entry);
                    }
                }
                Ok(shown)
            })
            .await
    }

    /// `stored` is in key order, and so is the result.
    pub(super) fn with_roots<T: Listed>(
        self: &Arc<Self>,
        stored: Pages<T>,
        kinds: PinKindFilter,
        query: T::Query,
    ) -> Pages<T> {
        let this = self.clone();
        let roots = Roots::after(&PinSearch { kinds, ..PinSearch::default() }, &[]);
        let next = move |(mut stored, mut pins, mut roots): (stream::Fuse<Pages<T>>, VecDeque<T>, Roots)| {
            let this = this.clone();
            async move {
                while pins.is_empty()
                    && let Some(page) = stored.try_next().await?
                {
                    pins = this.without_hidden(page).await?.into();
                }
                let mut page = Vec::new();
                let mut taken = 0;
                let end = pins.back().map(|last| place(&roots.search, last.pin(), false));
                while taken < ROOTS_AT_ONCE
                    && let Some((_, record)) = roots.next_until(&this, end.as_deref()).await?
                {
                    let root = record.root.as_ref().map(PinKey::from_cid);
                    let earlier = pins.partition_point(|entry| Some(entry.pin().key()) < root);
                    page.extend(pins.drain(..earlier));
                    page.extend(T::of_root(&this, &record, query).await?);
                    taken += 1;
                }
                if taken == 0 && pins.is_empty() {
                    return Ok(None);
                } else if taken < ROOTS_AT_ONCE {
                    page.extend(pins.drain(..));
                }
                Ok::<_, ApiError>(Some((page, (stored, pins, roots))))
            }
        };
        let pages = stream::try_unfold((stored.fuse(), VecDeque::new(), roots), next);
        pages.try_filter(|page| std::future::ready(!page.is_empty())).boxed()
    }

    /// Reads one page of a search. Its cursor has the position in the pinset, and that of the last root.
    pub(super) async fn page_with_roots<T: Listed>(
        self: &Arc<Self>,
        search: &PinSearch,
        (after, limit): (Option<Vec<u8>>, usize),
        query: T::Query,
        stored: &ReadPage<'_, T>,
    ) -> Result<Page<T>, ApiError> {
        let (mut position, mut last_root) =
            match after.as_deref().and_then(|after| RowReader::new(after, CURSOR)) {
                Some(mut cursor) => {
                    let fields = cursor.byte().zip(cursor.bytes()).ok_or(ApiError::BadPosition)?;
                    let position = Some(cursor.rest().to_vec()).filter(|position| !position.is_empty());
                    ((fields.0 == 0).then_some(position), fields.1.to_vec())
                }
                None => (Some(after), Vec::new()),
            };
        let mut roots = Roots::after(search, &last_root);
        let mut found = Vec::new();
        let mut hidden = 0;
        while found.len() < limit && hidden < MAX_HIDDEN {
            let next_root = roots.peek(self).await?;
            if position.is_none() && next_root.is_none() {
                break;
            }
            let mut next_pin = None;
            if let Some(after) = position.clone() {
                let (mut page, mut next) = stored(after.clone(), limit - found.len()).await?;
                let is_first = |entry: &T| {
                    next_root.as_ref().is_none_or(|root| place(search, entry.pin(), false) < *root)
                };
                let count = page.iter().take_while(|entry| is_first(entry)).count();
                next_pin = page.get(count).map(|entry| place(search, entry.pin(), false));
                if next_pin.is_none() || count > 0 {
                    if next_pin.take().is_some() {
                        // Only the pinset can name the position before the root.
                        (page, next) = stored(after, count).await?;
                    }
                    let is_short = page.len() < count.max(1) && next.is_some();
                    let examined = page.len();
                    let shown = self.without_hidden(page).await?;
                    hidden += examined - shown.len();
                    found.extend(shown);
                    position = next.map(Some);
                    // As without shards, one request does a bounded part of a search that finds little.
                    if is_short { break } else { continue }
                }
            }
            while found.len() < limit
                && let Some((place, record)) = roots.next_until(self, next_pin.as_deref()).await?
            {
                found.extend(T::of_root(self, &record, query).await?);
                last_root = place;
            }
        }
        let cursor = RowWriter::new(CURSOR).byte(position.is_none().into()).bytes(&last_root);
        let has_more = position.is_some() || roots.peek(self).await?.is_some();
        Ok((found, has_more.then(|| cursor.raw(&position.flatten().unwrap_or_default()).finish())))
    }
}
