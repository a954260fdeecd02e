//! Reads records, and their claims. All functions fail when the store does.

use super::{Part, Record, State};
use crate::{
    Cid, PinKey, UnixMillis,
    claims::{self, Claim, Owner},
    naming::index::List,
    pinset::removed::KEPT_FOR,
    ports::datastore::{Cursor, MAX_PAGE, Snapshot, StoreError, Tree},
    tables::{Names, Row, ShardRecords, Table, stored},
};

/// In `Tree::TableIndex`. The root and the record's ID follow.
const BY_ROOT: u8 = b's';

/// Returns the entry that a row of any table has in the index by root.
pub(crate) fn index_entry(name: &str, value: &[u8]) -> Option<Vec<u8>> {
    let record = name.starts_with(ShardRecords::SPEC.prefix).then(|| Record::decode(value))??;
    Some([&[BY_ROOT], &record.root?.to_bytes()[..], &record.id.to_be_bytes()].concat())
}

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

/// Reads the record that `pin restore` would bring back.
pub fn restorable(view: &dyn Snapshot, root: &PinKey, now: UnixMillis) -> Result<Option<Record>, StoreError> {
    let records = of_root(view, root)?;
    if records.iter().any(Record::is_live) || claims::read::own_pin(view, root, &Owner::Operator)?.is_some() {
        return Ok(None);
    }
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

/// Reads the live claims of the operator's names on `root`, each with whether it is that of the current version.
pub fn name_claims(view: &dyn Snapshot, root: &PinKey) -> Result<Vec<(Claim, bool)>, StoreError> {
    let mut found = Vec::new();
    for claim in claims::read::on(view, root, Some(&Owner::Operator))? {
        if claim.is_live() && claim.source.label().is_some() {
            let mut is_current = false;
            for row in List::Needing.under(view, format!("{}\0", claim.name()).as_bytes())? {
                let name = stored::row::<Names>(view, &row)?;
                is_current |=
                    name.is_some_and(|name| name.current().is_some_and(|it| it.claim == claim.request));
            }
            found.push((claim, is_current));
        }
    }
    Ok(found)
}
