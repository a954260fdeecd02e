//! Reads claims: by CID, by owner, and by the time at which something is due. The cost follows the owner's claims, not the
//! cluster's. All functions fail when the store does.

use super::{
    Claim, Owner,
    index::{self, DUE, LISTED, UNPINNED, decode, list_of},
};
use crate::{
    Pin, PinKey, UnixMillis,
    pinset::{
        self,
        search::query::{PinSearch, SearchOrder},
    },
    ports::consensus::Etag,
    ports::datastore::{Cursor, MAX_PAGE, Row, Snapshot, StoreError, Tree, prefix_end},
    tables::{Row as _, Rows, Version, stored},
};
use std::{collections::BTreeMap, ops::Bound};

/// How many claims a search looks at for one page, unless it sorts them.
const MAX_LOOKED_AT: usize = 16_384;

/// Some claims, and the position from which to read on if there may be more.
pub type Page = (Vec<Claim>, Option<Vec<u8>>);

/// Reads the claims on a CID, or those of one owner. Ended ones are included.
pub fn on(view: &dyn Snapshot, key: &PinKey, owner: Option<&Owner>) -> Result<Vec<Claim>, StoreError> {
    index::read_claims(key, owner, |tree, key| view.get(tree, key), |prefix| all(view, Tree::Tables, prefix))
}

/// Returns the owners who wait for `pin` if the cluster has never had its content, and otherwise none. The evidence is that a claim
/// gets its size with the first complete copy. The operator's own pins have no such record, and so always count as lost.
pub fn waiting_for(view: &dyn Snapshot, pin: &Pin) -> Result<Vec<Owner>, StoreError> {
    let mut claims = if pin.is_claimed { on(view, &pin.key(), None)? } else { Vec::new() };
    claims.retain(|claim| claim.is_live() && claim.pin.depth == pin.depth);
    let has_arrived =
        claims.iter().any(|claim| !claim.needs_size() || matches!(claim.source, super::Source::Mfs(_)));
    Ok(claims.into_iter().filter(|_| !has_arrived).map(|claim| claim.owner).collect())
}

fn all(view: &dyn Snapshot, tree: Tree, prefix: &[u8]) -> Result<Vec<Row>, StoreError> {
    let mut cursor = Cursor::prefix(tree, prefix);
    let mut rows = Vec::new();
    while !cursor.is_done() {
        rows.extend(cursor.next_page_of(view, MAX_PAGE)?);
    }
    Ok(rows)
}

/// Reads the claim that `owner` sees as its pin of a CID. It may have failed.
pub fn shown(view: &dyn Snapshot, key: &PinKey, owner: &Owner) -> Result<Option<Claim>, StoreError> {
    Ok(Claim::shown(&on(view, key, Some(owner))?).cloned())
}

/// Like [`shown`], for display. A request without a name has that of the newest named one, which it hides.
pub fn shown_with_name(
    view: &dyn Snapshot,
    key: &PinKey,
    owner: &Owner,
) -> Result<Option<Claim>, StoreError> {
    let own = on(view, key, Some(owner))?;
    let is_named =
        |claim: &&Claim| claim.is_live() && claim.is_request() && !claim.pin.options.name.is_empty();
    let mut shown = Claim::shown(&own).cloned();
    if let Some(shown) = shown.as_mut().filter(|shown| shown.pin.options.name.is_empty())
        && let Some(named) = Claim::shown(own.iter().filter(is_named))
    {
        shown.pin.options.name.clone_from(&named.pin.options.name);
    }
    Ok(shown)
}

/// Reads the pin as `owner` has requested it, with the tag for a precondition. Nothing in its options comes from others.
pub fn own_pin(view: &dyn Snapshot, key: &PinKey, owner: &Owner) -> Result<Option<(Pin, Etag)>, StoreError> {
    let own = || shown(view, key, owner).map(|own| own.filter(|claim| claim.is_live() && claim.is_request()));
    if !owner.is_operator() {
        return Ok(own()?.map(|claim| (claim.pin.clone(), claim.etag())));
    }
    Ok(match pinset::read::pin(view, key)? {
        Some((Pin { is_claimed: true, allocations, named, is_named_complete, .. }, etag)) => {
            own()?.map(|claim| (Pin { allocations, named, is_named_complete, ..claim.pin }, etag))
        }
        plain => plain,
    })
}

/// Lists the owners that have live claims, except those of shards.
pub fn owners(view: &dyn Snapshot) -> Result<Vec<Owner>, StoreError> {
    Ok(all(view, Tree::TableIndex, &[index::COUNTS])?
        .iter()
        .filter_map(|(key, _)| Owner::read(&key[1..]))
        .filter(|owner| owner.shard_record().is_none())
        .collect())
}

/// Reads the live claims on the MFS roots of `owner`, or of all owners.
pub fn of_mfs(view: &dyn Snapshot, owner: Option<&Owner>) -> Result<Vec<Claim>, StoreError> {
    let prefix = owner.map_or(vec![index::OF_MFS], |owner| list_of(index::OF_MFS, owner));
    let mut rows = all(view, Tree::TableIndex, &prefix)?;
    rows.iter_mut().for_each(|(key, _)| _ = key.drain(..key.iter().position(|byte| *byte == 0).unwrap_or(0)));
    named(view, &rows, 1)
}

/// Reads the next `limit` CIDs for which the upkeep has work.
pub fn pending(view: &dyn Snapshot, after: Option<&PinKey>, limit: usize) -> Result<Vec<PinKey>, StoreError> {
    let start = Cursor::prefix(Tree::TableIndex, &[index::PENDING]);
    let rows =
        after.map(index::pending_key).into_iter().fold(start, Cursor::after).next_page_of(view, limit)?;
    Ok(rows.iter().filter_map(|(key, _)| PinKey::from_bytes(&key[1..]).ok()).collect())
}

/// Returns whether a plain pin of the operator has lost a merge to the derived `pin`, and is not among its `claims` yet.
pub fn hides_operators_pin(view: &dyn Snapshot, pin: &Pin, claims: &[Claim]) -> Result<bool, StoreError> {
    let noted = view.get(Tree::TableIndex, &index::pending_key(&pin.key()))?;
    Ok(noted.is_some_and(|noted| index::hides_operators_pin(&noted, Some(pin), claims)))
}

/// Reads the claims that rows of an index name from the byte `at` on.
fn named(view: &dyn Snapshot, rows: &[Row], at: usize) -> Result<Vec<Claim>, StoreError> {
    let names = Vec::from_iter(rows.iter().filter_map(|(key, _)| key.get(at..)));
    Ok(view.get_many(Tree::Tables, &names)?.iter().flatten().filter_map(|row| decode(row)).collect())
}

fn page(
    view: &dyn Snapshot,
    list: &[u8],
    is_backwards: bool,
    after: Option<&[u8]>,
    limit: usize,
) -> Result<Page, StoreError> {
    let end = prefix_end(list).unwrap_or_default();
    let after = after.map(|after| [list, after].concat());
    let limit = limit.min(MAX_PAGE);
    let rows = match is_backwards {
        true => view.page_back(
            Tree::TableIndex,
            Bound::Included(list),
            Bound::Excluded(after.as_ref().unwrap_or(&end)),
            limit,
        )?,
        false => view.page(
            Tree::TableIndex,
            Bound::Excluded(after.as_deref().unwrap_or(list)),
            Bound::Excluded(&end),
            limit,
        )?,
    };
    let next = rows.last().filter(|_| rows.len() == limit).map(|(key, _)| key[list.len()..].to_vec());
    Ok((named(view, &rows, list.len() + size_of::<u64>())?, next))
}

/// Reads the live and the failed claims of `owner`, by their time of creation.
pub fn listed(
    view: &dyn Snapshot,
    owner: &Owner,
    newest_first: bool,
    after: Option<&[u8]>,
    limit: usize,
) -> Result<Page, StoreError> {
    page(view, &list_of(LISTED, owner), newest_first, after, limit)
}

/// Reads the claims that `owner` has unpinned, or that have expired.
pub fn unpinned(
    view: &dyn Snapshot,
    owner: &Owner,
    after: Option<&[u8]>,
    limit: usize,
) -> Result<Page, StoreError> {
    page(view, &list_of(UNPINNED, owner), false, after, limit)
}

/// Finds the claims that `owner` sees as its pins. A short or empty page does not mean that the search has ended.
pub fn search(
    view: &dyn Snapshot,
    owner: &Owner,
    search: &PinSearch,
    after: Option<Vec<u8>>,
    limit: usize,
) -> Result<Page, StoreError> {
    let find = |claim: Claim| {
        let may_match = claim.pin.options.name.is_empty() || search.matches(&claim.pin);
        let shown = if may_match { shown_with_name(view, &claim.pin.key(), owner)? } else { None };
        Ok::<_, StoreError>(
            shown.filter(|shown| shown.request == claim.request && search.matches(&shown.pin)),
        )
    };
    if matches!(search.order, SearchOrder::Name | SearchOrder::Largest) {
        return sorted(view, owner, search.order, after, limit, find);
    }
    let mut found = Vec::new();
    let mut next = after;
    let mut looked_at = 0;
    while found.len() < limit && looked_at < MAX_LOOKED_AT {
        let wanted = if looked_at == 0 { limit + 1 } else { MAX_PAGE };
        let (claims, more) =
            listed(view, owner, search.order == SearchOrder::Newest, next.as_deref(), wanted)?;
        looked_at += wanted;
        for claim in claims {
            if found.len() == limit {
                return Ok((found, next));
            }
            next = Some(index::place(&claim));
            found.extend(find(claim)?);
        }
        next = more;
        if next.is_none() {
            break;
        }
    }
    Ok((found, next))
}

/// No index has these orders, as it would make every pin dearer. So each page reads all claims of the owner.
fn sorted(
    view: &dyn Snapshot,
    owner: &Owner,
    order: SearchOrder,
    after: Option<Vec<u8>>,
    limit: usize,
    find: impl Fn(Claim) -> Result<Option<Claim>, StoreError>,
) -> Result<Page, StoreError> {
    let mut first = BTreeMap::<Vec<u8>, Claim>::new();
    let mut position = None;
    loop {
        let claims;
        (claims, position) = listed(view, owner, false, position.as_deref(), MAX_PAGE)?;
        for mut claim in claims {
            // Its place depends on the name that it is shown with.
            if order == SearchOrder::Name && claim.pin.options.name.is_empty() {
                let Some(shown) = find(claim)? else { continue };
                claim = shown;
            }
            let mut place = match order {
                // Short enough for a cursor in a URL.
                SearchOrder::Name => {
                    claim.pin.options.name.to_lowercase().bytes().take(128).chain([0]).collect()
                }
                _ => (!claim.size.unwrap_or(0)).to_be_bytes().to_vec(),
            };
            place.extend(claim.pin.key().as_bytes());
            let is_early =
                first.len() <= limit || first.last_key_value().is_some_and(|(last, _)| place < *last);
            if is_early
                && after.as_ref().is_none_or(|after| place > *after)
                && let Some(claim) = find(claim)?
            {
                first.insert(place, claim);
                if first.len() > limit + 1 {
                    first.pop_last();
                }
            }
        }
        if position.is_none() {
            let next = first.keys().nth(limit.saturating_sub(1)).filter(|_| first.len() > limit).cloned();
            return Ok((first.into_values().take(limit).collect(), next));
        }
    }
}

/// Reads the oldest of the claims that have expired, or whose end is old enough to be forgotten.
pub fn due(view: &dyn Snapshot, now: UnixMillis) -> Result<Vec<Claim>, StoreError> {
    let to = [&[DUE], &now.0.to_be_bytes()[..]].concat();
    let rows = view.page(Tree::TableIndex, Bound::Included(&[DUE]), Bound::Excluded(&to), MAX_PAGE)?;
    named(view, &rows, to.len())
}

/// Makes the rows that change claims of `view`, and that delete others. They lose to what the owners do meanwhile.
pub fn amendments(view: &dyn Snapshot, changed: &[Claim], deleted: &[Claim]) -> Result<Rows, StoreError> {
    let changed = changed.iter().map(|claim| (claim, false));
    let mut rows = Vec::new();
    for (claim, is_deleted) in changed.chain(deleted.iter().map(|claim| (claim, true))) {
        let Some(Version { val: old, marker: (time, author) }) = stored::version(view, &claim.name())? else {
            continue;
        };
        // Sizes and deletions win a tie, but new options do not.
        let is_changed = |old: Claim| old.pin != claim.pin || old.was_sharded != claim.was_sharded;
        let step = u64::from(Claim::decode(&old).is_some_and(is_changed));
        // As the version of an upload, it could not lower the factors.
        let seen_edit = claim.seen_edit.filter(|_| step == 0);
        let val = if is_deleted { Vec::new() } else { Claim { seen_edit, ..claim.clone() }.encode() };
        rows.push((claim.name(), Version { val, marker: (time.saturating_add(step), author) }));
    }
    Ok(rows.into_iter().collect())
}
