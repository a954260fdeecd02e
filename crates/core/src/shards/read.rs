//! Reads records, and their claims. All functions fail when the store does.

mod due;
mod listing;
mod names;
mod parts;
mod tenants;

pub use due::{
    awaiting_its_shards, backlog, backlog_of, ended, lacks_claims_of_a_layout, lacks_released_claims,
    overdue, released_whole_form,
};
pub use listing::{is_hidden, next_shown, roots_after, shown_among};
pub use names::{NameUse, is_published, name_claims, stranded_versions};
pub use parts::{claiming, claims_of, former_parts, parts};
pub use tenants::{has_lost_a_tenant, is_charged, strands_tenants};

use super::{
    Record, State, Wanted,
    index::{List, id_in},
};
use crate::{
    Cid, Pin, PinDepth, PinKey, UnixMillis,
    claims::{self, Claim, Owner, exports::is_imported},
    pinset::removed::KEPT_FOR,
    ports::datastore::{Cursor, MAX_PAGE, Snapshot, StoreError, Tree},
    tables::{ShardRecords, Table, stored},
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

/// Reads the records of the entries at `cursor`.
fn indexed(view: &dyn Snapshot, mut cursor: Cursor) -> Result<Vec<Record>, StoreError> {
    let mut all = Vec::new();
    while !cursor.is_done() {
        for (entry, _) in cursor.next_page_of(view, MAX_PAGE)? {
            all.extend(by_id(view, id_in(&entry))?);
        }
    }
    Ok(all)
}

/// Reads the records of a root, by falling [rank](Record::rank).
pub fn of_root(view: &dyn Snapshot, root: &PinKey) -> Result<Vec<Record>, StoreError> {
    let mut all = indexed(view, Cursor::prefix(Tree::TableIndex, &List::Roots.prefix(root.as_bytes())))?;
    all.sort_by_key(|record| std::cmp::Reverse(record.rank()));
    Ok(all)
}

/// Reads the record that keeps a root: the latest live one.
pub fn current(view: &dyn Snapshot, root: &PinKey) -> Result<Option<Record>, StoreError> {
    Ok(of_root(view, root)?.into_iter().find(Record::is_live))
}

/// Reads the live record of the operator.
pub fn of_operator(view: &dyn Snapshot, root: &PinKey) -> Result<Option<Record>, StoreError> {
    Ok(current(view, root)?.filter(|record| !record.is_for_tenants))
}

/// Reads the record that listings have for `root`. While it is joining, the whole pin stands for it. One for tenants stands only
/// for the pin of the root block.
pub fn shown(view: &dyn Snapshot, root: &PinKey) -> Result<Option<Record>, StoreError> {
    let record = current(view, root)?.filter(|record| record.state != State::Joining);
    let Some(of_tenants) = record.as_ref().filter(|record| record.is_for_tenants) else { return Ok(record) };
    let is_other_pin =
        |claim: &Claim| claim.is_live() && !claim.is_sharded() && claim.owner != of_tenants.owner();
    let has_other_pin = claims::read::on(view, root, None)?.iter().any(is_other_pin)
        || claims::read::own_pin(view, root, &Owner::Operator)?.is_some();
    Ok(record.filter(|_| !has_other_pin))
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
    let Some(own) = record.to_pin().filter(|_| !record.is_for_tenants) else { return Ok(None) };
    let knew_of_none = record.first_pinned.is_none();
    let whole = claims::read::own_pin(view, &own.key(), &Owner::Operator)?.map(|(pin, _)| pin);
    let whole =
        whole.filter(|pin| knew_of_none || (record.intent.has_ended_whole_pin() && !is_imported(pin)));
    let mut older = of_root(view, &own.key())?;
    older.retain(|other| other.is_live() && !other.is_for_tenants && record.is_later_than(other));
    older.retain(|other| knew_of_none || other.intent.edited() > record.intent.edited());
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
    let mut records = of_root(view, root)?;
    records.retain(|record| !record.is_for_tenants);
    if records.iter().any(Record::is_live) || claims::read::own_pin(view, root, &Owner::Operator)?.is_some() {
        return Ok(None);
    }
    let now = crate::clocks::expiry_time(view, now)?;
    let is_recent =
        |it: &Record| it.state == State::Removed && it.layout.is_some() && now.since(it.changed) < KEPT_FOR;
    Ok(records.into_iter().find(is_recent))
}
