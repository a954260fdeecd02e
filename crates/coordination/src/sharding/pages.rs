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

/// An entry of the pinset, with its [`place`].
struct Stored<T> {
    place: Vec<u8>,
    /// `None` if listings leave it out.
    shown: Option<T>,
}

/// So many entries of the index of roots are read at once.
const ROOTS_AT_ONCE: usize = 256;

/// A page ends after so many shards, even if it is not full. All of them can sort before the first root, so this is large enough
/// for only a huge cluster to see a short page, and bounds the time of a request.
const MAX_SHARDS: usize = 1 << 18;

/// The same for roots that a filter of statuses leaves out. Each costs calls to its holders.
const MAX_FILTERED: usize = 4096;

/// Among shards, the reads of the pinset grow up to so many entries. Each read of statuses calls all peers.
const MAX_READ: usize = 1024;

/// The roots that match a search, in its order. They are read page by page.
struct Roots {
    search: PinSearch,
    /// `None` once no further root can match.
    cursor: Option<Cursor>,
    /// Each with its [`place`].
    unlisted: VecDeque<(Vec<u8>, Record)>,
}

impl Roots {
    /// Begins after the root at the place `last`, or at the first if that is empty.
    fn after(search: &PinSearch, last: &[u8]) -> Self {
        // Only the orders by time have their first bytes in the index.
        let has_time = matches!(search.order, SearchOrder::Newest | SearchOrder::Oldest);
        let indexed = last.get(if has_time { 0 } else { size_of::<u64>() }..).filter(|it| !it.is_empty());
        let before_range = time_before_range(search).map(u64::to_be_bytes);
        Self {
            search: search.clone(),
            cursor: Some(read::roots_after(
                search.order,
                indexed.or(before_range.as_ref().map(|it| &it[..])),
            )),
            unlisted: VecDeque::new(),
        }
    }

    /// Reads on until `count` roots are unlisted, or all are.
    async fn read_ahead(&mut self, sharding: &Sharding, count: usize) -> Result<(), ApiError> {
        while self.unlisted.len() < count
            && self.search.kinds.matches(PinKind::Meta)
            && let Some(mut cursor) = self.cursor.take()
        {
            let search = self.search.clone();
            let next_page = move |view: &dyn Snapshot| {
                let mut found = Vec::new();
                let mut has_left_range = false;
                for record in read::next_shown(view, &search, &mut cursor, ROOTS_AT_ONCE)? {
                    let Some(pin) = record.to_pin() else { continue };
                    has_left_range |= is_after_range(&search, &pin);
                    if search.finds(view, &pin)? {
                        found.push((place(&search, &pin, true), record));
                    }
                }
                let has_more = !cursor.is_done() && !has_left_range;
                Ok((found, has_more.then_some(cursor)))
            };
            let (found, rest) = sharding.pinset.view(next_page).await?;
            self.unlisted.extend(found);
            self.cursor = rest;
        }
        Ok(())
    }

    /// Takes the next root, unless its place is after `end`.
    async fn next_until(
        &mut self,
        sharding: &Sharding,
        end: Option<&[u8]>,
    ) -> Result<Option<(Vec<u8>, Record)>, ApiError> {
        self.read_ahead(sharding, 1).await?;
        Ok(self.unlisted.pop_front_if(|(place, _)| end.is_none_or(|end| place.as_slice() <= end)))
    }

    /// Counts the first `entries` that a page with `room` gets to, beside the unlisted roots that sort before them.
    fn count_fitting<T>(&self, entries: &[Stored<T>], room: usize) -> usize {
        let mut roots = self.unlisted.iter().peekable();
        let mut filled = 0;
        for (count, entry) in entries.iter().enumerate() {
            while roots.next_if(|(place, _)| *place <= entry.place).is_some() {
                filled += 1;
            }
            if filled >= room {
                return count;
            }
            filled += usize::from(entry.shown.is_some());
        }
        entries.len()
    }
}

/// Returns the last time that `search` passes before its range of times begins, as a [`place`] has it.
fn time_before_range(search: &PinSearch) -> Option<u64> {
    match search.order {
        SearchOrder::Newest => search.created_before.map(|before| !before.0),
        SearchOrder::Oldest => search.created_from?.0.checked_sub(1),
        _ => None,
    }
}

/// Returns whether `search` has left its range of times when it gets to `pin`.
fn is_after_range(search: &PinSearch, pin: &Pin) -> bool {
    let time = pin.created_millis().unwrap_or_default();
    match search.order {
        SearchOrder::Newest => search.created_from.is_some_and(|from| time < from),
        SearchOrder::Oldest => search.created_before.is_some_and(|before| time >= before),
        _ => false,
    }
}

/// A page of a search that is being filled.
struct Filling<T: Listed> {
    query: T::Query,
    limit: usize,
    found: Vec<T>,
    /// The numbers of stored pins and of roots that were left out.
    shards: usize,
    filtered: usize,
    roots: Roots,
    /// The place of the last root that was taken.
    last_root: Vec<u8>,
}

impl<T: Listed> Filling<T> {
    fn room(&self) -> usize {
        self.limit - self.found.len()
    }

    fn is_done(&self) -> bool {
        self.room() == 0 || self.shards >= MAX_SHARDS || self.filtered >= MAX_FILTERED
    }

    /// Takes the next root, unless its place is after `end`. Returns whether there was one.
    async fn add_root(&mut self, sharding: &Arc<Sharding>, end: Option<&[u8]>) -> Result<bool, ApiError> {
        let Some((place, record)) = self.roots.next_until(sharding, end).await? else { return Ok(false) };
        let entry = T::of_root(sharding, &record, self.query).await?;
        self.filtered += usize::from(entry.is_none());
        self.found.extend(entry);
        self.last_root = place;
        Ok(true)
    }

    /// Takes roots up to the place `end`, until the page is done.
    async fn fill_with_roots(
        &mut self,
        sharding: &Arc<Sharding>,
        end: Option<&[u8]>,
    ) -> Result<(), ApiError> {
        while !self.is_done() && self.add_root(sharding, end).await? {}
        Ok(())
    }

    /// Takes `entries` that [fit](Roots::count_fitting), and the roots before each.
    async fn merge(&mut self, sharding: &Arc<Sharding>, entries: Vec<Stored<T>>) -> Result<(), ApiError> {
        for entry in entries {
            while self.add_root(sharding, Some(&entry.place)).await? {}
            self.shards += usize::from(entry.shown.is_none());
            self.found.extend(entry.shown);
        }
        Ok(())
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
    /// Puts `None` in place of the shards in a page of the pinset, and of any pin of a root.
    async fn blank_hidden<T: Listed>(&self, page: Vec<T>) -> Result<Vec<Option<T>>, ApiError> {
        self.pinset
            .view(move |view| {
                let roots = read::shown_among(view, page.iter().map(|entry| entry.pin().key()).collect())?;
                let mut shards = read::HiddenPins::new(view);
                let mut entries = Vec::new();
                for entry in page {
                    let is_hidden =
                        roots.contains(&entry.pin().key()) || shards.contains(&entry.pin().cid)?;
                    entries.push((!is_hidden).then_some(entry));
                }
                Ok(entries)
            })
            .await
    }

    async fn placed<T: Listed>(&self, search: &PinSearch, page: Vec<T>) -> Result<Vec<Stored<T>>, ApiError> {
        let places = Vec::from_iter(page.iter().map(|entry| place(search, entry.pin(), false)));
        let entries = places.into_iter().zip(self.blank_hidden(page).await?);
        Ok(entries.map(|(place, shown)| Stored { place, shown }).collect())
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
                    pins = this.blank_hidden(page).await?.into_iter().flatten().collect();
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

    /// A tenant's roots are among its claims, and so a search has found the pins of their root blocks.
    async fn replace_root_blocks<T: Listed>(
        self: &Arc<Self>,
        stored: Vec<T>,
        query: T::Query,
    ) -> Result<Vec<T>, ApiError> {
        let keys = Vec::from_iter(stored.iter().map(|entry| entry.pin().key()));
        let records = self
            .pinset
            .view(move |view| keys.iter().map(|key| read::listed(view, key)).collect::<Result<Vec<_>, _>>());
        let mut entries = Vec::new();
        for (entry, record) in stored.into_iter().zip(records.await?) {
            match record {
                Some(record) => entries.extend(T::of_root(self, &record, query).await?),
                None => entries.push(entry),
            }
        }
        Ok(entries)
    }

    /// Reads one page of a search. Its cursor has the position in the pinset, and that of the last root.
    pub(super) async fn page_with_roots<T: Listed>(
        self: &Arc<Self>,
        search: &PinSearch,
        (after, limit): (Option<Vec<u8>>, usize),
        query: T::Query,
        stored: &ReadPage<'_, T>,
    ) -> Result<Page<T>, ApiError> {
        if search.tenant.is_some() {
            let (entries, next) = stored(after, limit).await?;
            return Ok((self.replace_root_blocks(entries, query).await?, next));
        }
        let (mut position, last_root) = match after.as_deref().and_then(|after| RowReader::new(after, CURSOR))
        {
            Some(mut cursor) => {
                let fields = cursor.byte().zip(cursor.bytes()).ok_or(ApiError::BadPosition)?;
                let position = Some(cursor.rest().to_vec()).filter(|position| !position.is_empty());
                ((fields.0 == 0).then_some(position), fields.1.to_vec())
            }
            None => (Some(after), Vec::new()),
        };
        let roots = Roots::after(search, &last_root);
        let mut page = Filling { query, limit, found: Vec::new(), shards: 0, filtered: 0, roots, last_root };
        // Set if the last read went beyond the end of the page, to the number of its entries that fit.
        let mut fitting = None;
        // The size of a read doubles for as long as the page takes all of it.
        let mut doubled = 0;
        while !page.is_done() {
            let Some(mut after) = position.clone() else {
                page.fill_with_roots(self, None).await?;
                break;
            };
            // The position of such a search is a key of the pinset.
            if search.is_all() && fitting.is_none() {
                let from = after.clone();
                let skipped = self.pinset.view(move |view| read::skip_shards(view, from, MAX_SHARDS)).await?;
                page.shards += skipped.count;
                after = skipped.last.or(after);
                position = Some(after.clone());
            }
            let room = page.room();
            let (entries, next) = stored(after, fitting.unwrap_or(room.max(doubled))).await?;
            let entries = self.placed(search, entries).await?;
            page.roots.read_ahead(self, room).await?;
            let count = page.roots.count_fitting(&entries, room);
            let was_cut = fitting.take().is_some();
            doubled = if was_cut || count < entries.len() { 0 } else { MAX_READ.min(2 * count) };
            if count == entries.len() {
                page.merge(self, entries).await?;
                position = next.map(Some);
                // As without shards, one request does a bounded part of a search that finds little.
                if count == 0 && position.is_some() {
                    break;
                }
            } else if count == 0 {
                page.fill_with_roots(self, Some(&entries[0].place)).await?;
            } else {
                // Only the pinset can name the position after these entries.
                fitting = Some(count);
            }
        }
        page.roots.read_ahead(self, 1).await?;
        let cursor = RowWriter::new(CURSOR).byte(position.is_none().into()).bytes(&page.last_root);
        let has_more = position.is_some() || !page.roots.unlisted.is_empty();
        Ok((page.found, has_more.then(|| cursor.raw(&position.flatten().unwrap_or_default()).finish())))
    }
}
