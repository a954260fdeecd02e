//! Reads the records that the job has work for.

use super::{by_id, indexed, of_root, parts::released_parts, strands_dependents, wanted};
use crate::{
    Cid, Pin, PinKey, UnixMillis,
    claims::{self, Claim, usage},
    ports::datastore::{Cursor, Snapshot, StoreError, Tree},
    shards::{
        Backlog, Record, State, backlog_list,
        index::{List, id_in},
    },
    tables::stored,
};
use std::ops::Bound;

const DELETED_AT_ONCE: usize = 16;

/// Reads the records that are not at rest.
pub fn backlog(view: &dyn Snapshot) -> Result<Vec<(Record, Backlog)>, StoreError> {
    let mut all = Vec::new();
    for id in backlog_list::ids(view)? {
        all.extend(by_id(view, id)?.zip(backlog_of(view, id)?));
    }
    Ok(all)
}

/// Reads why a record is not at rest.
pub fn backlog_of(view: &dyn Snapshot, id: u64) -> Result<Option<Backlog>, StoreError> {
    backlog_list::reason(view, id)
}

/// Reads the records that have expired, and the first few of those that can no longer be restored.
pub fn overdue(view: &dyn Snapshot, now: UnixMillis) -> Result<Vec<Record>, StoreError> {
    let until_now = |list: List| {
        let end = list.entry(&now.0.to_be_bytes(), u64::MAX);
        Cursor::range(Tree::TableIndex, Bound::Included(list.prefix(&[])), Bound::Included(end))
    };
    let mut all = indexed(view, until_now(List::Expiring))?;
    for (entry, _) in until_now(List::Ended).next_page_of(view, DELETED_AT_ONCE)? {
        all.extend(by_id(view, id_in(&entry))?);
    }
    Ok(all)
}

/// Reads the records that have ended.
pub fn ended(view: &dyn Snapshot) -> Result<Vec<Record>, StoreError> {
    indexed(view, Cursor::prefix(Tree::TableIndex, &List::Ended.prefix(&[])))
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

/// Returns whether a live record has fewer claims than shards.
pub fn lacks_claims_of_a_layout(view: &dyn Snapshot) -> Result<bool, StoreError> {
    for (record, _) in backlog(view)? {
        if record.is_live() && lacks_claims(view, &record)? {
            return Ok(true);
        }
    }
    Ok(false)
}

fn lacks_claims(view: &dyn Snapshot, record: &Record) -> Result<bool, StoreError> {
    let has_whole_form = wanted(view, record)?.has_whole_form;
    let claimed = usage::now(view, &record.owner(), 0)?.pins.saturating_sub(has_whole_form.into());
    Ok(record.layout.is_some_and(|layout| claimed < layout.parts))
}

/// Returns whether a removal has ended claims that `record` needs, because an edit that it had not seen keeps the root.
pub fn lacks_released_claims(view: &dyn Snapshot, record: &Record) -> Result<bool, StoreError> {
    if released_whole_form(view, record)?.is_some() {
        return Ok(true);
    }
    let is_needed = record.is_live() || strands_dependents(view, record)?;
    Ok(is_needed && lacks_claims(view, record)? && !released_parts(view, record, UnixMillis(0))?.is_empty())
}

/// Reads the whole form that a removal has released, although `record` may have no other copy. If a restore has made a record
/// without shards, that form belongs to an earlier one of the same pin.
pub fn released_whole_form(view: &dyn Snapshot, record: &Record) -> Result<Option<Pin>, StoreError> {
    let wants_shards = matches!(record.state, State::Splitting | State::Complete);
    let Some(root) = record.root.as_ref().filter(|_| wants_shards).map(PinKey::from_cid) else {
        return Ok(None);
    };
    let is_same_pin =
        |other: &Record| other.first_pinned.is_some() && other.first_pinned == record.first_pinned;
    let mut owners = of_root(view, &root)?;
    owners.retain(|other| other.id == record.id || (record.layout.is_none() && is_same_pin(other)));
    let mut forms = claims::read::on(view, &root, None)?;
    forms.retain(|claim| owners.iter().any(|other| other.owner() == claim.owner));
    if forms.iter().any(Claim::is_live) {
        return Ok(None);
    }
    Ok(forms.into_iter().find(Claim::was_released).map(|claim| claim.pin))
}
