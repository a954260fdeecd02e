//! Notes which records are not at rest, in the batch that changes them or their claims. So the job reads no others.

use super::{
    Record, State, Wanted,
    index::{List, id_in},
};
use crate::{
    PinKey,
    claims::{
        Claim,
        index::{Counts, staged_claims},
    },
    pinset::Staged,
    ports::datastore::{StoreError, Tree},
    tables::{ShardRecords, staged_row},
};

/// Why a record is not at rest. The numbers are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Backlog {
    /// Its row says what is left to do.
    Unfinished = 0,
    /// Its claims are not the wanted ones, or an earlier record of its root is live.
    Claims = 1,
    /// The whole form is still kept beside its shards.
    WholeForm = 2,
    /// It is derived, and no claim depends on it.
    Unwanted = 3,
}

impl Backlog {
    pub(super) fn decode(value: &[u8]) -> Self {
        let known =
            [Self::Claims, Self::WholeForm, Self::Unwanted].into_iter().find(|it| value == [*it as u8]);
        known.unwrap_or(Self::Unfinished)
    }
}

/// Updates the entries that a changed or deleted record affects.
pub(crate) fn on_record(staged: &mut Staged, record: &Record) -> Result<(), StoreError> {
    update(staged, record.id)?;
    record.root.map_or(Ok(()), |root| update_root(staged, &PinKey::from_cid(&root)))
}

/// Updates the entries that a changed or deleted claim affects.
pub(crate) fn on_claim(staged: &mut Staged, claim: &Claim) -> Result<(), StoreError> {
    match claim.owner.shard_record() {
        Some(id) => update(staged, id),
        None if claim.is_sharded() || claim.is_operators_version() => update_root(staged, &claim.pin.key()),
        None => Ok(()),
    }
}

/// Returns whether the job would overlook `record`: it is not at rest, and has no entry.
pub(crate) fn lacks_entry(staged: &Staged, record: &Record) -> Result<bool, StoreError> {
    let entry = staged.get(Tree::TableIndex, &List::Backlog.entry(&[], record.id))?;
    Ok(entry.is_none() && backlog_of(staged, record)?.is_some())
}

pub(super) fn ids_of(staged: &Staged, root: &PinKey) -> Result<Vec<u64>, StoreError> {
    let entries = staged.range(Tree::TableIndex, &List::Roots.prefix(root.as_bytes()), usize::MAX)?;
    Ok(entries.iter().map(|(entry, _)| id_in(entry)).collect())
}

fn update_root(staged: &mut Staged, root: &PinKey) -> Result<(), StoreError> {
    ids_of(staged, root)?.into_iter().try_for_each(|id| update(staged, id))
}

fn update(staged: &mut Staged, id: u64) -> Result<(), StoreError> {
    let record = staged_row::<ShardRecords>(staged, &Record::key(id))?;
    let backlog = record.map(|record| backlog_of(staged, &record)).transpose()?.flatten();
    super::backlog_list::set(staged, id, backlog)
}

fn backlog_of(staged: &Staged, record: &Record) -> Result<Option<Backlog>, StoreError> {
    if let Some(root) = record.root.filter(|_| record.is_derived && record.is_live())
        && !Wanted::of(record, &staged_claims(staged, &PinKey::from_cid(&root), None)?).has_dependents
    {
        return Ok(Some(Backlog::Unwanted));
    }
    if !record.is_settled || !(record.state == State::Complete || record.state.has_ended()) {
        return Ok(Some(Backlog::Unfinished));
    }
    let owner = record.owner();
    let claimed = Counts::decode(staged.get(Tree::TableIndex, &Counts::key(&owner))?).pins;
    let Some(root) = record.root.as_ref().map(PinKey::from_cid) else {
        return Ok((claimed > 0).then_some(Backlog::Claims));
    };
    let mut live = Vec::new();
    for id in ids_of(staged, &root)? {
        live.extend(staged_row::<ShardRecords>(staged, &Record::key(id))?.filter(Record::is_live));
    }
    let on_root = staged_claims(staged, &root, None)?;
    let Some(layout) = record.layout.filter(|_| record.is_live()) else {
        let strands_dependents = live.is_empty() && Wanted::of(record, &on_root).has_dependents;
        return Ok((claimed > 0 || strands_dependents).then_some(Backlog::Claims));
    };
    let wanted = Wanted::of(record, &on_root);
    // The manifest gets new factors last, so it stands for all shards.
    let on_manifest = staged_claims(staged, &PinKey::from_cid(&layout.manifest), Some(&owner))?;
    let has_factors = on_manifest.iter().any(|it| it.is_live() && wanted.is_met_by(it));
    let has_all_parts = claimed == layout.parts + u64::from(wanted.has_whole_form);
    let has_released_form = on_root.iter().any(|claim| claim.owner == owner && claim.was_released());
    let replaces_another = live.iter().any(|other| record.is_later_than(other));
    Ok(if !has_factors || !has_all_parts || has_released_form || replaces_another {
        Some(Backlog::Claims)
    } else {
        (wanted.has_whole_form || !wanted.versions_to_convert.is_empty()).then_some(Backlog::WholeForm)
    })
}
