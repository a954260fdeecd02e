//! Reads records, and their claims. All functions fail when the store does.

mod dependents;
mod due;
mod listing;
mod parts;

pub use dependents::{has_lost_a_dependent, has_sharded_version, is_charged, strands_dependents};
pub use due::{
    awaiting_its_shards, backlog, backlog_of, ended, lacks_claims_of_a_layout, lacks_released_claims,
    overdue, released_whole_form,
};
pub use listing::{
    HiddenPins, SkippedShards, next_shown, pinned_shards_among, roots_after, shown_among, skip_shards,
};
pub use parts::{claiming, claims_of, former_parts, judged_parts, parts};

use super::{
    Form, Record, State, Wanted,
    index::{List, id_in},
};
use crate::{
    Cid, Pin, PinDepth, PinKey, PinKind, PinOptions, ReplicationFactors, UnixMillis,
    claims::{self, Claim, Owner, exports::is_imported},
    pinset::removed::KEPT_FOR,
    ports::{
        consensus::Etag,
        datastore::{Cursor, MAX_PAGE, Snapshot, StoreError, Tree},
    },
    tables::{ShardRecords, Table, stored},
};

/// Reads one record.
pub fn by_id(view: &dyn Snapshot, id: u64) -> Result<Option<Record>, StoreError> {
    stored::row::<ShardRecords>(view, &Record::key(id))
}

/// Reads all records.
pub fn all(view: &dyn Snapshot) -> Result<Vec<Record>, StoreError> {
    let mut cursor = Cursor::prefix(Tree::Tables, ShardRecords::SPEC.prefix.as_bytes());
    let mut all = Vec::new();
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
    Ok(current(view, root)?.filter(|record| !record.is_derived))
}

/// Reads the record that listings have for `root`. While it is joining, the whole pin stands for it. A derived one stands only
/// for the pin of the root block.
pub fn shown(view: &dyn Snapshot, root: &PinKey) -> Result<Option<Record>, StoreError> {
    let record = current(view, root)?.filter(|record| record.state != State::Joining);
    let Some(derived) = record.as_ref().filter(|record| record.is_derived) else { return Ok(record) };
    let has_other_pin = derived.yields_to(&claims::read::on(view, root, None)?)
        || claims::read::own_pin(view, root, &Owner::Operator)?.is_some();
    Ok(record.filter(|_| !has_other_pin))
}

/// Like [`shown`], with the options that all its owners add up to, as a derived pin has them. It is not to be stored.
pub fn listed(view: &dyn Snapshot, root: &PinKey) -> Result<Option<Record>, StoreError> {
    let Some(record) = shown(view, root)? else { return Ok(None) };
    let mut owners = claims::read::on(view, root, None)?;
    let replication = Wanted::of(&record, &owners).factors;
    owners.retain(|claim| claim.depends_on_shards() || claim.is_operators_version());
    let own = record.to_pin().filter(|_| !record.is_derived);
    owners.extend(own.map(|pin| Claim::new(Owner::Operator, pin)));
    let Some(sum) = claims::derive(&owners, UnixMillis(0)) else { return Ok(Some(record)) };
    let PinOptions { name, metadata, expire_at, .. } = sum.options;
    let options = PinOptions { name, metadata, expire_at, replication, ..record.options.clone() };
    Ok(Some(Record { options, ..record }))
}

/// Reads what `record` must keep.
pub fn wanted(view: &dyn Snapshot, record: &Record) -> Result<Wanted, StoreError> {
    let on_root =
        record.root.map(|root| claims::read::on(view, &PinKey::from_cid(&root), None)).transpose()?;
    Ok(Wanted::of(record, &on_root.unwrap_or_default()))
}

/// Reads the factors that the operator and its names want for the shards of `root`; `None` if it has no live record.
pub fn operators_factors(
    view: &dyn Snapshot,
    root: &PinKey,
) -> Result<Option<ReplicationFactors>, StoreError> {
    let versions = claims::read::on(view, root, Some(&Owner::Operator))?;
    Ok(current(view, root)?.map(|record| Wanted::of(&record, &versions).factors))
}

/// Reads a pin of the operator that `record` would weaken or rename, although its wish was made without knowledge of that pin: on a peer
/// that was behind.
pub fn weakened_unawares(view: &dyn Snapshot, record: &Record) -> Result<Option<Pin>, StoreError> {
    let Some(own) = record.to_pin().filter(|_| !record.is_derived) else { return Ok(None) };
    let knew_of_none = record.first_pinned.is_none();
    let whole = claims::read::own_pin(view, &own.key(), &Owner::Operator)?.map(|(pin, _)| pin);
    let whole =
        whole.filter(|pin| knew_of_none || (record.intent.has_ended_whole_pin() && !is_imported(pin)));
    // The pin that a conversion has made loses with its wish, unless somebody has edited it since.
    let is_of_lost_conversion = |pin: &Pin| {
        let asks_as_much =
            |options: &PinOptions| !pin.is_weakened_by(&Pin { options: options.clone(), ..own.clone() });
        record.intent.lost_conversions().any(asks_as_much)
    };
    let whole = whole.filter(|pin| record.is_edited_before(pin) || !is_of_lost_conversion(pin));
    let mut older = of_root(view, &own.key())?;
    older.retain(|other| other.is_live() && !other.is_derived && record.is_later_than(other));
    // A wish takes the time of creation from the pin that its author knew.
    let was_known = |other: &Record| !knew_of_none && other.pin_created() == record.pin_created();
    // An upload keeps all that it has seen, so whatever it weakens is an edit that it has missed.
    let is_upload = record.last_wish().is_upload;
    older.retain(|other| is_upload || !was_known(other) || other.intent.edited() > record.intent.edited());
    let others = Vec::from_iter(whole.into_iter().chain(older.iter().filter_map(Record::to_pin)));
    let has_later_labels = |other: &Pin| {
        let PinOptions { name, metadata, .. } = &other.options;
        record.is_edited_before(other) && (name, metadata) != (&own.options.name, &own.options.metadata)
    };
    let is_overruled = |other: &Pin| other.is_weakened_by(&own) || has_later_labels(other);
    Ok(others.into_iter().find(|other| other.depth != PinDepth::DIRECT && is_overruled(other)))
}

/// Reads the operator's whole pin of the root, if it is older than the upload that has made `record` without knowing it.
pub fn whole_before_upload(view: &dyn Snapshot, record: &Record) -> Result<Option<(Pin, Etag)>, StoreError> {
    let Some(uploaded) = record.to_pin().filter(|_| record.form() == Form::AsBefore) else { return Ok(None) };
    let own = claims::read::own_pin(view, &uploaded.key(), &Owner::Operator)?;
    Ok(own.filter(|(pin, _)| pin.kind == PinKind::Data && pin.created_at() < uploaded.created_at()))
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

/// Reads the record that `pin restore` would bring back: the operator's own, or else the one of a version that has ended.
pub fn restorable(view: &dyn Snapshot, root: &PinKey, now: UnixMillis) -> Result<Option<Record>, StoreError> {
    let mut records = of_root(view, root)?;
    let is_pinned = records.iter().any(|record| record.is_live() && !record.is_derived);
    if is_pinned || claims::read::own_pin(view, root, &Owner::Operator)?.is_some() {
        return Ok(None);
    }
    let time = crate::clocks::expiry_time(view, now)?;
    let is_recent = |record: &Record| record.state == State::Removed && time.since(record.changed) < KEPT_FOR;
    records.retain(|record| record.is_live() || is_recent(record));
    records.retain(|record| record.layout.is_some() || !record.is_derived);
    let Some(record) = records.into_iter().next() else { return Ok(None) };
    if !record.is_derived {
        return Ok(Some(record));
    }
    let lost = claims::ended::find(view, root, &Owner::Operator, now)?;
    let Some(version) = lost.map(|lost| lost.claim).filter(Claim::is_sharded_version) else {
        return Ok(None);
    };
    let PinOptions { name, metadata, .. } = version.pin.options;
    let options = PinOptions { name, metadata, ..record.options.clone() };
    Ok(Some(Record { options, ..record }))
}
