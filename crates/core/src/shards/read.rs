//! Reads records, and their claims. All functions fail when the store does.

use super::{Part, Record, State, index::BY_ROOT};
use crate::{
    Cid, Pin, PinDepth, PinKey, UnixMillis,
    claims::{self, Claim, Owner},
    naming::index::List,
    pinset::removed::KEPT_FOR,
    ports::datastore::{Cursor, MAX_PAGE, Snapshot, StoreError, Tree},
    tables::{Names, ShardRecords, Table, stored},
};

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

/// Reads the records of a root, the latest first.
pub fn of_root(view: &dyn Snapshot, root: &PinKey) -> Result<Vec<Record>, StoreError> {
    let (mut cursor, mut all) =
        (Cursor::prefix(Tree::TableIndex, &[&[BY_ROOT], root.as_bytes()].concat()), Vec::new());
    while !cursor.is_done() {
        for (entry, _) in cursor.next_page_of(view, MAX_PAGE)? {
            all.extend(by_id(view, entry.last_chunk().copied().map_or(0, u64::from_be_bytes))?);
        }
    }
    all.sort_by_key(|record| std::cmp::Reverse((record.created, record.id)));
    Ok(all)
}

/// Reads the record that keeps a root: the latest live one.
pub fn current(view: &dyn Snapshot, root: &PinKey) -> Result<Option<Record>, StoreError> {
    Ok(of_root(view, root)?.into_iter().find(Record::is_live))
}

/// Reads a pin of the operator that `record` would weaken, although it was made without knowledge of any: on a peer that was
/// behind.
pub fn weakened_unawares(view: &dyn Snapshot, record: &Record) -> Result<Option<Pin>, StoreError> {
    let Some(own) = record.to_pin().filter(|_| record.first_pinned.is_none()) else { return Ok(None) };
    let whole = claims::read::own_pin(view, &own.key(), &Owner::Operator)?.map(|(pin, _)| pin);
    let mut older = of_root(view, &own.key())?;
    older.retain(|other| other.is_live() && record.is_later_than(other));
    let others = Vec::from_iter(whole.into_iter().chain(older.iter().filter_map(Record::to_pin)));
    Ok(others.into_iter().find(|other| other.depth != PinDepth::DIRECT && other.is_weakened_by(&own)))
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
    let mut parts = claims_of(view, record, |claim| Some(Part::of(claim)))?;
    let mut position = (record.state == State::Removed).then(Vec::new);
    while let Some(after) = position {
        let page;
        (page, position) = claims::read::unpinned(view, &record.owner(), Some(&after), MAX_PAGE)?;
        let has_ended_with_it =
            |claim: &&Claim| claim.end.as_ref().is_some_and(|end| end.at >= record.changed);
        parts.extend(page.iter().filter(has_ended_with_it).map(Part::of));
    }
    Ok(parts)
}

/// Reads the parts that ended records with the same manifest had. An import revives a record without its claims.
pub fn former_parts(view: &dyn Snapshot, record: &Record) -> Result<Vec<Part>, StoreError> {
    let (Some(root), Some(layout)) = (record.root, record.layout) else { return Ok(Vec::new()) };
    let mut former = Vec::new();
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

/// Returns whether listings leave a CID out, because only records want it, or have wanted it. `is_known` says whether a record
/// exists. The shards of a lost one are shown, so that they can be removed.
pub fn is_hidden(view: &dyn Snapshot, cid: &Cid, is_known: impl Fn(u64) -> bool) -> Result<bool, StoreError> {
    let key = PinKey::from_cid(cid);
    // CIDv1, dag-pb and sha2-256, as all shards have.
    if !key.as_bytes().starts_with(&[1, 0x70, 0x12]) {
        return Ok(false);
    }
    let (of_records, others): (Vec<_>, Vec<_>) = claims::read::on(view, &key, None)?
        .into_iter()
        .partition(|claim| claim.owner.shard_record().is_some_and(&is_known));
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
            for row in List::Needing.under(view, format!("{}\0", claim.name()).as_bytes())? {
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
