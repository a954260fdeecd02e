//! Merges sharded roots into a listing of the pinset, and takes their shards out.

use super::Sharding;
use cluster_core::{
    Pin, PinKey, PinKindFilter,
    pinset::{
        RowReader, RowWriter,
        search::{PinSearch, SearchOrder},
    },
    ports::cluster_api::{Answer, ApiError, Pages},
    shards::{Record, State, read},
};
use futures_util::{FutureExt, StreamExt, TryStreamExt, stream};
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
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

/// Records, each with its [`place`].
type Roots = VecDeque<(Vec<u8>, Record)>;

/// Reads up to so many entries of the pinset after a position.
type ReadPage<'a, T> = dyn Fn(Option<Vec<u8>>, usize) -> Answer<'a, Page<T>> + Send + Sync + 'a;

/// Picks the records that stand for the operator's pins.
pub(crate) fn shown_roots(records: &[Record]) -> BTreeMap<PinKey, &Record> {
    let mut live = Vec::from_iter(records.iter().filter(|record| record.is_live()));
    live.sort_by_key(|record| (record.created, record.id));
    let mut roots =
        BTreeMap::from_iter(live.into_iter().filter_map(|it| Some((PinKey::from_cid(&it.root?), it))));
    roots.retain(|_, record| record.state != State::Joining);
    roots
}

/// What a listing leaves out: the shards of these records, and any pin of these roots.
struct Hidden {
    records: BTreeSet<u64>,
    roots: BTreeSet<PinKey>,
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
    /// Returns the roots that match `search`, in its order.
    async fn roots(&self, search: &PinSearch) -> Result<(Roots, Arc<Hidden>), ApiError> {
        let records = self.records().await?;
        let roots = shown_roots(&records);
        let matching = roots
            .values()
            .filter_map(|record| Some((record.to_pin().filter(|it| search.matches(it))?, *record)));
        let sorted =
            BTreeMap::from_iter(matching.map(|(pin, record)| (place(search, &pin, true), record.clone())));
        let hidden =
            Hidden { records: records.iter().map(|it| it.id).collect(), roots: roots.into_keys().collect() };
        Ok((sorted.into_iter().collect(), hidden.into()))
    }

    async fn without<T: Listed>(&self, hidden: Arc<Hidden>, page: Vec<T>) -> Result<Vec<T>, ApiError> {
        self.pinset
            .view(move |view| {
                let mut shown = Vec::new();
                for entry in page {
                    let pin = entry.pin();
                    if !hidden.roots.contains(&pin.key())
                        && !read::is_hidden(view, &pin.cid, |id| hidden.records.contains(&id))?
                    {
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
        let (this, search) = (self.clone(), PinSearch { kinds, ..PinSearch::default() });
        let open = async move {
            let (roots, hidden) = this.roots(&search).await?;
            let next = move |(mut stored, mut roots): (stream::Fuse<Pages<T>>, Roots)| {
                let (this, hidden, search) = (this.clone(), hidden.clone(), search.clone());
                async move {
                    let (mut page, due) = match stored.try_next().await? {
                        None if roots.is_empty() => return Ok(None),
                        None => (Vec::new(), 1),
                        Some(page) => {
                            let end =
                                page.last().map(|last| place(&search, last.pin(), false)).unwrap_or_default();
                            (
                                this.without(hidden, page).await?,
                                roots.partition_point(|(place, _)| *place <= end),
                            )
                        }
                    };
                    for (_, record) in Vec::from_iter(roots.drain(..due)) {
                        page.extend(T::of_root(&this, &record, query).await?);
                    }
                    if due > 0 {
                        page.sort_by_cached_key(|entry| entry.pin().key());
                    }
                    Ok::<_, ApiError>(Some((page, (stored, roots))))
                }
            };
            Ok::<_, ApiError>(stream::try_unfold((stored.fuse(), roots), next))
        };
        open.into_stream().try_flatten().try_filter(|page| std::future::ready(!page.is_empty())).boxed()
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
        let ((mut roots, hidden), mut found) = (self.roots(search).await?, Vec::new());
        roots.retain(|(place, _)| *place > last_root);
        while found.len() < limit && (position.is_some() || !roots.is_empty()) {
            let mut next_pin = None;
            if let Some(after) = position.clone() {
                let (mut page, mut next) = stored(after.clone(), limit - found.len()).await?;
                let is_first = |entry: &T| {
                    roots.front().is_none_or(|(root, _)| place(search, entry.pin(), false) < *root)
                };
                let count = page.iter().take_while(|entry| is_first(entry)).count();
                next_pin = page.get(count).map(|entry| place(search, entry.pin(), false));
                if next_pin.is_none() || count > 0 {
                    if next_pin.take().is_some() {
                        // Only the pinset can name the position before the root.
                        (page, next) = stored(after, count).await?;
                    }
                    let is_short = page.len() < count.max(1) && next.is_some();
                    found.extend(self.without(hidden.clone(), page).await?);
                    position = next.map(Some);
                    // As without shards, one request does a bounded part of a search that finds little.
                    if is_short { break } else { continue }
                }
            }
            while found.len() < limit
                && let Some((place, record)) =
                    roots.pop_front_if(|(root, _)| next_pin.as_ref().is_none_or(|pin| *root <= *pin))
            {
                found.extend(T::of_root(self, &record, query).await?);
                last_root = place;
            }
        }
        let cursor = RowWriter::new(CURSOR).byte(position.is_none().into()).bytes(&last_root);
        let has_more = position.is_some() || !roots.is_empty();
        Ok((found, has_more.then(|| cursor.raw(&position.flatten().unwrap_or_default()).finish())))
    }
}
