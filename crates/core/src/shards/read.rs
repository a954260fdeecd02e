//! Reads records, and their claims. All functions fail when the store does.

use super::{
    Backlog, Part, Record, State, Wanted,
    index::{List, id_in},
};
use crate::{
    Cid, Pin, PinDepth, PinKey, UnixMillis,
    claims::{self, Claim, Owner, exports::is_imported, usage},
    naming,
    pinset::{removed::KEPT_FOR, search::SearchOrder},
    ports::datastore::{Cursor, MAX_PAGE, Snapshot, StoreError, Tree},
    tables::{Names, ShardRecords, Table, stored},
};
use std::{collections::BTreeSet, ops::Bound};

const DELETED_AT_ONCE: usize = 16;

/// Reads one record.
pub fn by_id(view: &dyn Snapshot, id: u64) -> Result<Option<Record>, StoreError> {
    stored::row::<ShardRecords>(view, &Record::key(id))
}

/// Reads all records.
pub fn all(view: &dyn Snapshot) -> Result<Vec<Record>, StoreError> {
    let (mut cursor, mut all) =
        (Cursor::prefix(Tree::Tables, ShardRecords::SPEC.prefix.as_bytes()), Vec::new());
    while !cursor.is_done() {
        let page = cursor.next_page_of(view, MAX_PAGE)?;
        all.extend(page.iter().filter_map(stored::typed::<ShardRecords>).map(|(_, record)| record));
    }
    Ok(all)
}

/// Reads the record that follows `id` in the table.
pub fn after(view: &dyn Snapshot, id: u64) -> Result<Option<Record>, StoreError> {
    let prefix = ShardRecords::SPEC.prefix;
    let mut cursor =
        Cursor::prefix(Tree::Tables, prefix.as_bytes()).after([prefix, &Record::key(id)].concat().into());
    while !cursor.is_done() {
        if let Some((_, record)) =
            cursor.next_page_of(view, 16)?.iter().find_map(stored::typed::<ShardRecords>)
        {
            return Ok(Some(record));
        }
    }
    Ok(None)
}

/// Reads the records of the entries at `cursor`, each with the entry's value.
fn indexed(view: &dyn Snapshot, mut cursor: Cursor) -> Result<Vec<(Record, Vec<u8>)>, StoreError> {
    let mut all = Vec::new();
    while !cursor.is_done() {
        for (entry, value) in cursor.next_page_of(view, MAX_PAGE)? {
            all.extend(by_id(view, id_in(&entry))?.map(|record| (record, value)));
        }
    }
    Ok(all)
}

/// Reads the records that are not at rest.
pub fn backlog(view: &dyn Snapshot) -> Result<Vec<(Record, Backlog)>, StoreError> {
    let all = indexed(view, Cursor::prefix(Tree::TableIndex, &List::Backlog.prefix(&[])))?;
    Ok(all.into_iter().map(|(record, value)| (record, Backlog::decode(&value))).collect())
}

/// Reads why a record is not at rest.
pub fn backlog_of(view: &dyn Snapshot, id: u64) -> Result<Option<Backlog>, StoreError> {
    Ok(view.get(Tree::TableIndex, &List::Backlog.entry(&[], id))?.map(|value| Backlog::decode(&value)))
}

/// Reads the records that have expired, and the first few of those that can no longer be restored.
pub fn overdue(view: &dyn Snapshot, now: UnixMillis) -> Result<Vec<Record>, StoreError> {
    let until_now = |list: List| {
        let end = list.entry(&now.0.to_be_bytes(), u64::MAX);
        Cursor::range(Tree::TableIndex, Bound::Included(list.prefix(&[])), Bound::Included(end))
    };
    let mut all =
        Vec::from_iter(indexed(view, until_now(List::Expiring))?.into_iter().map(|(record, _)| record));
    for (entry, _) in until_now(List::Ended).next_page_of(view, DELETED_AT_ONCE)? {
        all.extend(by_id(view, id_in(&entry))?);
    }
    Ok(all)
}

/// Reads the records that have ended.
pub fn ended(view: &dyn Snapshot) -> Result<Vec<Record>, StoreError> {
    let all = indexed(view, Cursor::prefix(Tree::TableIndex, &List::Ended.prefix(&[])))?;
    Ok(all.into_iter().map(|(record, _)| record).collect())
}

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

/// Reads those of the next `limit` records that are [`shown`]. An empty page is not the end.
pub fn next_shown(view: &dyn Snapshot, cursor: &mut Cursor, limit: usize) -> Result<Vec<Record>, StoreError> {
    let mut page = Vec::new();
    for (entry, _) in cursor.next_page_of(view, limit)? {
        let Some(root) = by_id(view, id_in(&entry))?.filter(Record::is_live).and_then(|it| it.root) else {
            continue;
        };
        page.extend(shown(view, &PinKey::from_cid(&root))?.filter(|record| record.id == id_in(&entry)));
    }
    Ok(page)
}

/// Reads the records of a root, the latest first.
pub fn of_root(view: &dyn Snapshot, root: &PinKey) -> Result<Vec<Record>, StoreError> {
    let all = indexed(view, Cursor::prefix(Tree::TableIndex, &List::Roots.prefix(root.as_bytes())))?;
    let mut all = Vec::from_iter(all.into_iter().map(|(record, _)| record));
    all.sort_by_key(|record| std::cmp::Reverse((record.created, record.id)));
    Ok(all)
}

/// Reads the record that keeps a root: the latest live one.
pub fn current(view: &dyn Snapshot, root: &PinKey) -> Result<Option<Record>, StoreError> {
    Ok(of_root(view, root)?.into_iter().find(Record::is_live))
}

/// Reads the record that stands for the operator's pin of `root`. While it is joining, the whole pin does.
pub fn shown(view: &dyn Snapshot, root: &PinKey) -> Result<Option<Record>, StoreError> {
    Ok(current(view, root)?.filter(|record| record.state != State::Joining))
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

/// Reads what `record` must keep.
pub fn wanted(view: &dyn Snapshot, record: &Record) -> Result<Wanted, StoreError> {
    let on_root =
        record.root.map(|root| claims::read::on(view, &PinKey::from_cid(&root), None)).transpose()?;
    Ok(Wanted::of(record, &on_root.unwrap_or_default()))
}

/// Reads a pin of the operator that `record` would weaken, although its wish was made without knowledge of that pin: on a peer
/// that was behind.
pub fn weakened_unawares(view: &dyn Snapshot, record: &Record) -> Result<Option<Pin>, StoreError> {
    let Some(own) = record.to_pin() else { return Ok(None) };
    let knew_of_none = record.first_pinned.is_none();
    let whole = claims::read::own_pin(view, &own.key(), &Owner::Operator)?.map(|(pin, _)| pin);
    let whole =
        whole.filter(|pin| knew_of_none || (record.intent.has_ended_whole_pin() && !is_imported(pin)));
    let mut older = of_root(view, &own.key())?;
    older.retain(|other| other.is_live() && record.is_later_than(other));
    older.retain(|other| knew_of_none || other.intent.edited() > record.intent.edited());
    let others = Vec::from_iter(whole.into_iter().chain(older.iter().filter_map(Record::to_pin)));
    Ok(others.into_iter().find(|other| other.depth != PinDepth::DIRECT && other.is_weakened_by(&own)))
}

/// Reads a root that [lacks released claims](lacks_released_claims). Its blocks are garbage until the job has made them again.
pub fn awaiting_its_shards(view: &dyn Snapshot) -> Result<Option<Cid>, StoreError> {
    // A follower has all records in its backlog, and no claims.
    if !stored::has_had_claims(view)? {
        return Ok(None);
    }
    for (record, _) in backlog(view)? {
        if lacks_released_claims(view, &record)? {
            return Ok(record.root);
        }
    }
    Ok(None)
}

/// Returns whether a removal has ended claims that `record` needs, because an edit that it had not seen keeps the root.
pub fn lacks_released_claims(view: &dyn Snapshot, record: &Record) -> Result<bool, StoreError> {
    let Some(layout) = record.layout.filter(|_| record.is_live()) else {
        return Ok(released_whole_form(view, record)?.is_some());
    };
    let has_whole_form = wanted(view, record)?.has_whole_form;
    let claimed = usage::now(view, &record.owner(), 0)?.pins.saturating_sub(has_whole_form.into());
    Ok(claimed < layout.parts && !released_parts(view, record, UnixMillis(0))?.is_empty())
}

/// Reads the whole form that was released, although `record` has no shards yet. If a restore has made the record, that form
/// belongs to an earlier one of the same pin.
pub fn released_whole_form(view: &dyn Snapshot, record: &Record) -> Result<Option<Pin>, StoreError> {
    let Some(root) = record.root.as_ref().filter(|_| record.state == State::Splitting).map(PinKey::from_cid)
    else {
        return Ok(None);
    };
    let mut of_same_pin = of_root(view, &root)?;
    of_same_pin.retain(|other| {
        other.id == record.id || (other.first_pinned.is_some() && other.first_pinned == record.first_pinned)
    });
    let mut forms = claims::read::on(view, &root, None)?;
    forms.retain(|claim| of_same_pin.iter().any(|other| other.owner() == claim.owner));
    if forms.iter().any(Claim::is_live) {
        return Ok(None);
    }
    Ok(forms.into_iter().find(|claim| claim.failure().is_none()).map(|claim| claim.pin))
}

/// Reads the roots whose shards `record` is built from: its earlier version, and the versions before that for as long as they
/// were replaced before they had shards of their own.
pub fn earlier_versions(view: &dyn Snapshot, record: &Record) -> Result<Vec<Cid>, StoreError> {
    let mut earlier = Vec::new();
    let mut unread = Vec::from_iter(record.options.pin_update);
    while let Some(root) = unread.pop() {
        if earlier.contains(&root) {
            continue;
        }
        earlier.push(root);
        let unfinished =
            of_root(view, &PinKey::from_cid(&root))?.into_iter().filter(|it| it.layout.is_none());
        unread.extend(unfinished.filter_map(|it| it.options.pin_update));
    }
    Ok(earlier)
}

/// Reads the record that `pin restore` would bring back.
pub fn restorable(view: &dyn Snapshot, root: &PinKey, now: UnixMillis) -> Result<Option<Record>, StoreError> {
    let records = of_root(view, root)?;
    if records.iter().any(Record::is_live) || claims::read::own_pin(view, root, &Owner::Operator)?.is_some() {
        return Ok(None);
    }
    let now = crate::clocks::expiry_time(view, now)?;
    let is_recent =
        |it: &Record| it.state == State::Removed && it.layout.is_some() && now.since(it.changed) < KEPT_FOR;
    Ok(records.into_iter().find(is_recent))
}

/// Reads the live claims of a record, oldest first, and makes something of each.
pub fn claims_of<T>(
    view: &dyn Snapshot,
    record: &Record,
    make: impl Fn(&Claim) -> Option<T>,
) -> Result<Vec<T>, StoreError> {
    let (owner, mut all, mut position) = (record.owner(), Vec::new(), Some(Vec::new()));
    while let Some(after) = position {
        let page;
        (page, position) = claims::read::listed(view, &owner, false, Some(&after), MAX_PAGE)?;
        all.extend(page.iter().filter(|claim| claim.is_live()).filter_map(&make));
    }
    Ok(all)
}

/// Reads the parts of a record. If it was removed, they include those whose claims have ended with it.
pub fn parts(view: &dyn Snapshot, record: &Record) -> Result<Vec<Part>, StoreError> {
    let mut parts = claims_of(view, record, Part::of)?;
    if record.state == State::Removed {
        parts.extend(released_parts(view, record, record.changed)?);
    }
    Ok(parts)
}

/// Reads the parts whose claims have ended `since` then.
fn released_parts(view: &dyn Snapshot, record: &Record, since: UnixMillis) -> Result<Vec<Part>, StoreError> {
    let (mut parts, mut position) = (Vec::new(), Some(Vec::new()));
    while let Some(after) = position {
        let page;
        (page, position) = claims::read::unpinned(view, &record.owner(), Some(&after), MAX_PAGE)?;
        parts.extend(page.iter().filter(|claim| claim.has_ended_since(Some(since))).filter_map(Part::of));
    }
    Ok(parts)
}

/// Reads the parts that `record` has had, or ended records with the same manifest. An import or a merge brings a root back
/// without its claims.
pub fn former_parts(view: &dyn Snapshot, record: &Record) -> Result<Vec<Part>, StoreError> {
    let (Some(root), Some(layout)) = (record.root, record.layout) else { return Ok(Vec::new()) };
    let mut former = released_parts(view, record, UnixMillis(0))?;
    for other in of_root(view, &PinKey::from_cid(&root))? {
        if other.state.has_ended() && other.layout.is_some_and(|it| it.manifest == layout.manifest) {
            former.extend(parts(view, &Record { state: State::Removed, ..other })?);
        }
    }
    former.sort_by_key(|part| part.cid);
    former.dedup_by_key(|part| part.cid);
    Ok(former)
}

/// Reads the records that have live claims on a CID.
pub fn claiming(view: &dyn Snapshot, shard: &PinKey) -> Result<Vec<Record>, StoreError> {
    let claims = claims::read::on(view, shard, None)?;
    let ids = claims.iter().filter(|claim| claim.is_live()).filter_map(|claim| claim.owner.shard_record());
    ids.filter_map(|id| by_id(view, id).transpose()).collect()
}

/// Returns whether listings leave a CID out, because only records want it, or have wanted it. The shards of a lost record are
/// shown, so that they can be removed.
pub fn is_hidden(view: &dyn Snapshot, cid: &Cid) -> Result<bool, StoreError> {
    let key = PinKey::from_cid(cid);
    // CIDv1, dag-pb and sha2-256, as all shards have.
    if !key.as_bytes().starts_with(&[1, 0x70, 0x12]) {
        return Ok(false);
    }
    let (mut of_records, mut others) = (Vec::new(), Vec::new());
    for claim in claims::read::on(view, &key, None)? {
        let record = claim.owner.shard_record().map(|id| by_id(view, id)).transpose()?.flatten();
        if record.is_some() { &mut of_records } else { &mut others }.push(claim);
    }
    Ok(!others.iter().any(Claim::is_live)
        && (of_records.iter().any(Claim::is_live)
            || (!of_records.is_empty() && claims::read::own_pin(view, &key, &Owner::Operator)?.is_none())))
}

/// What the claim of a name is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum NameUse {
    /// No version that this peer knows: it is being published, or has not arrived.
    Unlisted,
    /// An earlier version.
    Earlier,
    /// The current version.
    Current,
}

/// Reads the live claims of the operator's names on `root`.
pub fn name_claims(view: &dyn Snapshot, root: &PinKey) -> Result<Vec<(Claim, NameUse)>, StoreError> {
    let mut found = Vec::new();
    for claim in claims::read::on(view, root, Some(&Owner::Operator))? {
        if claim.is_live() && claim.source.label().is_some() {
            let mut used = NameUse::Unlisted;
            for row in naming::index::List::Needing.under(view, format!("{}\0", claim.name()).as_bytes())? {
                let name = stored::row::<Names>(view, &row)?;
                let is_current =
                    name.is_some_and(|name| name.current().is_some_and(|it| it.claim == claim.request));
                used = used.max(if is_current { NameUse::Current } else { NameUse::Earlier });
            }
            found.push((claim, used));
        }
    }
    Ok(found)
}

/// Reads the versions of names that keep only the root block, although `record` was the last to keep the rest, and has ended.
/// A peer that had not heard of the end may have published one since.
pub fn stranded_versions(view: &dyn Snapshot, record: &Record) -> Result<Vec<(Claim, NameUse)>, StoreError> {
    let Some(root) = record.root.as_ref().filter(|_| record.state.has_ended()).map(PinKey::from_cid) else {
        return Ok(Vec::new());
    };
    let mut versions = name_claims(view, &root)?;
    versions.retain(|(claim, used)| claim.pin.depth == PinDepth::DIRECT && *used != NameUse::Unlisted);
    let records = if versions.is_empty() { Vec::new() } else { of_root(view, &root)? };
    let is_last =
        records.first().is_some_and(|last| last.id == record.id) && !records.iter().any(Record::is_live);
    Ok(if is_last { versions } else { Vec::new() })
}
