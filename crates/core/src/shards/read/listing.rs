//! Reads the roots that listings show, and finds the pins that they leave out.

use super::{by_id, listed, shown};
use crate::{
    Cid, Pin, PinKey,
    claims::{self, Claim, Owner},
    pinset::{
        self,
        search::{PinSearch, SearchOrder},
    },
    ports::datastore::{Cursor, MAX_PAGE, Snapshot, StoreError, Tree},
    shards::{
        Record,
        index::{List, id_in},
        tally::{self, Tally},
    },
};
use std::{
    collections::{BTreeSet, HashMap, hash_map::Entry},
    ops::Bound,
};

/// Returns a cursor for [`next_shown`] that begins after `place`: the root, and before it the time by which `order` sorts.
pub fn roots_after(order: SearchOrder, place: Option<&[u8]>) -> Cursor {
    let list = match order {
        SearchOrder::Oldest => List::Oldest,
        SearchOrder::Newest => List::Newest,
        _ => List::Roots,
    };
    let cursor = Cursor::prefix(Tree::TableIndex, &list.prefix(&[]));
    place.into_iter().map(|place| list.entry(place, u64::MAX)).fold(cursor, Cursor::after)
}

/// Reads those of the next `limit` records that are [`listed`], unless `search` rules out their name or their metadata. An empty
/// page is not the end.
pub fn next_shown(
    view: &dyn Snapshot,
    search: &PinSearch,
    cursor: &mut Cursor,
    limit: usize,
) -> Result<Vec<Record>, StoreError> {
    // A derived record is listed with the labels of its claims.
    let may_match = |record: &Record| {
        record.is_live()
            && (record.is_derived || search.matches_labels(&record.options.name, &record.options.metadata))
    };
    let mut page = Vec::new();
    for (entry, _) in cursor.next_page_of(view, limit)? {
        let Some(root) = by_id(view, id_in(&entry))?.filter(may_match).and_then(|it| it.root) else {
            continue;
        };
        page.extend(listed(view, &PinKey::from_cid(&root))?.filter(|record| record.id == id_in(&entry)));
    }
    Ok(page)
}

/// Finds those of `keys` that are [`shown`] as roots. Between neighbouring keys without a root, it reads nothing.
pub fn shown_among(view: &dyn Snapshot, mut keys: Vec<PinKey>) -> Result<BTreeSet<PinKey>, StoreError> {
    keys.sort();
    let mut found = BTreeSet::new();
    let mut rest = &keys[..];
    while let Some(first) = rest.first() {
        let from = Bound::Included(List::Roots.prefix(first.as_bytes()));
        let to = Bound::Excluded(vec![List::Roots as u8 + 1]);
        let Some((entry, _)) = Cursor::range(Tree::TableIndex, from, to).next_page_of(view, 1)?.pop() else {
            break;
        };
        let root = entry.get(1..entry.len().saturating_sub(size_of::<u64>())).unwrap_or_default();
        let (reached, later) = rest.split_at(rest.partition_point(|key| key.as_bytes() <= root).max(1));
        if let Some(key) = reached.last().filter(|key| key.as_bytes() == root)
            && shown(view, key)?.is_some()
        {
            found.insert(key.clone());
        }
        rest = later;
    }
    Ok(found)
}

/// Reads the pins of those `shards` that listings show, because somebody wants them by their own CIDs.
pub fn pinned_shards_among(view: &dyn Snapshot, shards: &[PinKey]) -> Result<Vec<Pin>, StoreError> {
    let counts = Tally::read(view)?;
    if counts.hidden_shards == counts.shards {
        return Ok(Vec::new());
    }
    let mut hidden = HiddenPins::new(view);
    let mut pins = Vec::new();
    for key in shards {
        if !hidden.contains(&key.cid())? {
            pins.extend(pinset::read::untagged_pin(view, key)?);
        }
    }
    Ok(pins)
}

/// Hidden shards that follow one another in the pinset.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct SkippedShards {
    /// How many they are.
    pub count: usize,
    /// The key of the last one.
    pub last: Option<Vec<u8>>,
}

/// Passes over about `limit` hidden shards at most, which come right `after` a key of the pinset. It only compares keys,
/// because all shards of a cluster can sort before its first pin.
pub fn skip_shards(
    view: &dyn Snapshot,
    after: Option<Vec<u8>>,
    limit: usize,
) -> Result<SkippedShards, StoreError> {
    let mut pins = after.into_iter().fold(Cursor::all(Tree::Pins), Cursor::after);
    let mut skipped = SkippedShards::default();
    while !pins.is_done() && skipped.count < limit {
        // Mostly the next pin is no shard, so the reads begin small.
        let page = pins.next_page_of(view, (skipped.count + 1).min(MAX_PAGE))?;
        let (Some((first, _)), Some((last, _))) = (page.first(), page.last()) else { break };
        let mut hidden = tally::hidden_shards_between(view, first, last)?.into_iter();
        for (key, _) in page {
            if hidden.find(|shard| *shard >= key).is_none_or(|shard| shard != key) {
                return Ok(skipped);
            }
            skipped = SkippedShards { count: skipped.count + 1, last: Some(key) };
        }
    }
    Ok(skipped)
}

/// Finds the pins that listings leave out, because only records want them, or have wanted them. The shards of a lost record are
/// shown, so that they can be removed.
pub struct HiddenPins<'a> {
    view: &'a dyn Snapshot,
    /// Whether each record that was looked up exists. One record can have all the shards of a page.
    has_record: HashMap<u64, bool>,
}

impl<'a> HiddenPins<'a> {
    /// Begins to look in `view`.
    pub fn new(view: &'a dyn Snapshot) -> Self {
        Self { view, has_record: HashMap::new() }
    }

    /// Returns whether listings leave a CID out.
    pub fn contains(&mut self, cid: &Cid) -> Result<bool, StoreError> {
        let key = PinKey::from_cid(cid);
        if !tally::may_be_shard(key.as_bytes()) {
            return Ok(false);
        } else if tally::is_hidden_shard(self.view, &key)? {
            return Ok(true);
        }
        let mut of_records = Vec::new();
        for claim in claims::read::on(self.view, &key, None)? {
            if self.is_known_record(&claim.owner)? {
                of_records.push(claim);
            } else if claim.is_live() {
                return Ok(false);
            }
        }
        Ok(of_records.iter().any(Claim::is_live)
            || (!of_records.is_empty()
                && claims::read::own_pin(self.view, &key, &Owner::Operator)?.is_none()))
    }

    fn is_known_record(&mut self, owner: &Owner) -> Result<bool, StoreError> {
        let Some(id) = owner.shard_record() else { return Ok(false) };
        Ok(match self.has_record.entry(id) {
            Entry::Occupied(known) => *known.get(),
            Entry::Vacant(unknown) => *unknown.insert(by_id(self.view, id)?.is_some()),
        })
    }
}
