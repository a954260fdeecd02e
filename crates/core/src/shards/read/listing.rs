//! Reads the roots that listings show, and finds the pins that they leave out.

use super::{by_id, listed, shown};
use crate::{
    Cid, PinKey,
    claims::{self, Claim, Owner},
    pinset::search::SearchOrder,
    ports::datastore::{Cursor, Snapshot, StoreError, Tree},
    shards::{
        Record,
        index::{List, id_in},
        tally,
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

/// Reads those of the next `limit` records that are [`listed`]. An empty page is not the end.
pub fn next_shown(view: &dyn Snapshot, cursor: &mut Cursor, limit: usize) -> Result<Vec<Record>, StoreError> {
    let mut page = Vec::new();
    for (entry, _) in cursor.next_page_of(view, limit)? {
        let Some(root) = by_id(view, id_in(&entry))?.filter(Record::is_live).and_then(|it| it.root) else {
            continue;
        };
        page.extend(listed(view, &PinKey::from_cid(&root))?.filter(|record| record.id == id_in(&entry)));
    }
    Ok(page)
}

/// Finds those of `keys` that are [`shown`] as roots. Between neighbouring keys without a root, it reads nothing.
pub fn shown_among(view: &dyn Snapshot, mut keys: Vec<PinKey>) -> Result<BTreeSet<PinKey>, StoreError> {
    keys.sort();
    let (mut found, mut rest) = (BTreeSet::new(), &keys[..]);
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
        // CIDv1, dag-pb and sha2-256, as all shards have.
        if !key.as_bytes().starts_with(&[1, 0x70, 0x12]) {
            return Ok(false);
        }
        let claims = claims::read::on(self.view, &key, None)?;
        if let [only] = &claims[..] {
            self.learn_from_mark(&key, &only.owner)?;
        }
        let mut of_records = Vec::new();
        for claim in claims {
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

    /// The only owner of a CID that is counted as a shard is a known record. Marks lie in the order of the pins, and so are much
    /// quicker to read than the records of many roots.
    fn learn_from_mark(&mut self, key: &PinKey, owner: &Owner) -> Result<(), StoreError> {
        if let Some(id) = owner.shard_record()
            && !self.has_record.contains_key(&id)
            && tally::is_shard(self.view, key)?
        {
            self.has_record.insert(id, true);
        }
        Ok(())
    }

    fn is_known_record(&mut self, owner: &Owner) -> Result<bool, StoreError> {
        let Some(id) = owner.shard_record() else { return Ok(false) };
        Ok(match self.has_record.entry(id) {
            Entry::Occupied(known) => *known.get(),
            Entry::Vacant(unknown) => *unknown.insert(by_id(self.view, id)?.is_some()),
        })
    }
}
