//! Reads names and records. All functions fail when the store does.

use std::{collections::BTreeSet, ops::Bound};

pub use super::index::split_record_key;
use super::{
    index::{List, row_of},
    name::Name,
    rows::KeptRecord,
};
use crate::{
    PeerId,
    claims::{Label, Owner},
    inventory::KuboState,
    ports::datastore::{Cursor, MAX_PAGE, Snapshot, StoreError, Tree},
    tables::{Audience, Names, Records, Table, Watch, stored},
};

/// Returns a cursor over the names of `owner`, or of all.
pub fn names_of(owner: Option<&Owner>) -> Cursor {
    let owner = owner.map(|owner| format!("{}/", owner.as_str())).unwrap_or_default();
    Cursor::prefix(Tree::Tables, [Names::SPEC.prefix, &owner].concat().as_bytes())
}

/// Reads up to `limit` names. Removed ones are left out, so an empty page is not the end.
pub fn next_names(view: &dyn Snapshot, cursor: &mut Cursor, limit: usize) -> Result<Vec<Name>, StoreError> {
    let rows = cursor.next_page_of(view, limit)?;
    Ok(rows.iter().filter_map(stored::typed::<Names>).map(|(_, name)| name).filter(Name::exists).collect())
}

/// Reads the names with this label, oldest first. There is only one, unless two peers have made it while they were apart.
pub fn labelled(view: &dyn Snapshot, owner: &Owner, label: &Label) -> Result<Vec<Name>, StoreError> {
    let prefix = format!("{}{}/{label} ", Names::SPEC.prefix, owner.as_str());
    let mut cursor = Cursor::prefix(Tree::Tables, prefix.as_bytes());
    let mut names = Vec::new();
    while !cursor.is_done() {
        names
            .extend(next_names(view, &mut cursor, MAX_PAGE)?.into_iter().filter(|name| name.label == *label));
    }
    names.sort_by_key(|name| name.life.since);
    Ok(names)
}

/// Reads the label and the key of each name of `owner`.
pub fn labels(view: &dyn Snapshot, owner: &Owner) -> Result<Vec<(Label, Option<PeerId>)>, StoreError> {
    let mut cursor = names_of(Some(owner));
    let mut labels = Vec::new();
    while !cursor.is_done() {
        labels.extend(next_names(view, &mut cursor, 256)?.into_iter().map(|name| (name.label, name.key)));
    }
    Ok(labels)
}

/// Returns the key of a record's row.
pub fn record_key(key: &PeerId, sequence: u64) -> String {
    format!("{key}/{sequence:016x}")
}

/// Reads the names, of any owner, that are [`List::Publishing`] or [`List::Following`] a key.
pub fn names_with(view: &dyn Snapshot, list: List, key: &PeerId) -> Result<Vec<Name>, StoreError> {
    list.under(view, &key.to_bytes())?
        .iter()
        .filter_map(|row| stored::row::<Names>(view, row).transpose())
        .collect()
}

/// Reads the record of `key` with the highest sequence number.
pub fn record(view: &dyn Snapshot, key: &PeerId) -> Result<Option<KeptRecord>, StoreError> {
    let newest = view.prefix(Tree::TableIndex, &List::Sequences.prefix(&key.to_bytes()), 1)?.pop();
    newest.map_or(Ok(None), |(entry, _)| stored::row::<Records>(view, &row_of(&entry)))
}

/// Returns whether `key` has a record with a higher number than `sequence`, or had one until lately.
pub fn had_later_record(view: &dyn Snapshot, key: &PeerId, sequence: u64) -> Result<bool, StoreError> {
    let [own, last] =
        [sequence, u64::MAX].map(|it| [Records::SPEC.prefix, &record_key(key, it)].concat().into_bytes());
    Ok(own < last && !view.page(Tree::Tables, Bound::Excluded(&own), Bound::Included(&last), 1)?.is_empty())
}

/// Lists the keys whose records may have changed since `watch` was last used.
pub fn changed_records(view: &dyn Snapshot, watch: &mut Watch) -> Result<BTreeSet<PeerId>, StoreError> {
    let mut keys = BTreeSet::new();
    watch.changes(view, Audience::Public, |rows| {
        keys.extend(rows.versions::<Records>().filter_map(|(row, ..)| Some(split_record_key(&row)?.0)));
    })?;
    Ok(keys)
}

/// Leaves out those of a Kubo's keys that the cluster has too.
pub fn without_imported_keys(view: &dyn Snapshot, mut kubo: KuboState) -> Result<KuboState, StoreError> {
    for key in Vec::from_iter(kubo.keys.keys().filter_map(|key| key.parse::<PeerId>().ok())) {
        if !List::Publishing.under(view, &key.to_bytes())?.is_empty() {
            kubo.keys.remove(&key.to_string());
        }
    }
    Ok(kubo)
}
