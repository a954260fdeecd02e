//! Reads the claims of records.

use super::{by_id, of_root};
use crate::{
    PinKey, UnixMillis,
    claims::{self, Claim},
    ports::datastore::{MAX_PAGE, Snapshot, StoreError},
    shards::{Part, Record, State},
};

/// Reads the live claims of a record, oldest first, and makes something of each.
pub fn claims_of<T>(
    view: &dyn Snapshot,
    record: &Record,
    make: impl Fn(&Claim) -> Option<T>,
) -> Result<Vec<T>, StoreError> {
    let owner = record.owner();
    let mut all = Vec::new();
    let mut position = Some(Vec::new());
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

/// Reads the parts by whose copies `record` is judged. It may still be claiming those of an earlier record, which has pinned them.
pub fn judged_parts(view: &dyn Snapshot, record: &Record) -> Result<Vec<Part>, StoreError> {
    let mut parts = claims_of(view, record, Part::of)?;
    if record.is_live() && record.layout.is_some_and(|layout| (parts.len() as u64) < layout.parts) {
        parts.extend(former_parts(view, record)?);
        parts.sort_by_key(|part| part.cid);
        parts.dedup_by_key(|part| part.cid);
    }
    // A peer that is behind keeps the pins of released shards.
    if let Some(layout) = record.layout.filter(|_| record.state.has_ended())
        && is_pinned_without_claim(view, &PinKey::from_cid(&layout.manifest))?
    {
        for part in released_parts(view, record, UnixMillis(0))? {
            parts.extend(is_pinned_without_claim(view, &PinKey::from_cid(&part.cid))?.then_some(part));
        }
    }
    Ok(parts)
}

fn is_pinned_without_claim(view: &dyn Snapshot, key: &PinKey) -> Result<bool, StoreError> {
    let is_derived = crate::pinset::read::untagged_pin(view, key)?.is_some_and(|pin| pin.is_claimed);
    Ok(is_derived && !claims::read::on(view, key, None)?.iter().any(Claim::is_live))
}

/// Reads the parts whose claims have ended `since` then.
pub(super) fn released_parts(
    view: &dyn Snapshot,
    record: &Record,
    since: UnixMillis,
) -> Result<Vec<Part>, StoreError> {
    let mut parts = Vec::new();
    let mut position = Some(Vec::new());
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
