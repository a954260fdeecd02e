//! Counts roots and shards in the batch that changes them.
//!
//! Each CID has a mark that says what it is counted as. So an update may be repeated, and rows may come in any order.

use super::{Part, Record, State, backlog::ids_of, index::List};
use crate::{
    PinKey,
    claims::{
        self, Claim,
        index::{Counts, LISTED, list_of, staged_claims},
    },
    pinset::{RowReader, RowWriter, Staged, stored_pin},
    ports::datastore::{Cursor, MAX_PAGE, Snapshot, StoreError, Tree},
    tables::{ShardRecords, staged_row},
};
use std::ops::Bound;

const VERSION: u8 = 1;

/// The counts of the whole store. The mark of a CID is its share of them, so each is 0 or 1 there.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Tally {
    /// The roots that have a live record, and are not joining.
    pub(super) roots: u64,
    /// Those of them that have a layout.
    pub(super) split_roots: u64,
    /// Those of them that have a derived pin too. Plain pins are left out, so that storing one needs no further read.
    pub(super) derived_pins: u64,
    /// The CIDs that a known record claims as a part.
    pub(super) shards: u64,
    /// Those of them that nobody but records wants, so that listings leave them out.
    pub(super) hidden_shards: u64,
    /// The roots that are listed as their derived pin, because one of their owners keeps them whole.
    pub(super) whole_roots: u64,
}

impl Tally {
    pub(super) fn read(view: &dyn Snapshot) -> Result<Self, StoreError> {
        Ok(Self::decode(view.get(Tree::TableIndex, &total_key())?.as_deref()))
    }

    /// Returns these counts with `old` taken out, and `new` put in.
    fn replace(self, old: Self, new: Self) -> Self {
        let sum = |of: fn(&Self) -> u64| (of(&self) + of(&new)).saturating_sub(of(&old));
        Self {
            roots: sum(|tally| tally.roots),
            split_roots: sum(|tally| tally.split_roots),
            derived_pins: sum(|tally| tally.derived_pins),
            shards: sum(|tally| tally.shards),
            hidden_shards: sum(|tally| tally.hidden_shards),
            whole_roots: sum(|tally| tally.whole_roots),
        }
    }

    /// A missing row counts nothing.
    fn decode(row: Option<&[u8]>) -> Self {
        let mut row = row.and_then(|row| RowReader::new(row, VERSION));
        let mut next = || row.as_mut().and_then(RowReader::int).unwrap_or(0);
        Self {
            roots: next(),
            split_roots: next(),
            derived_pins: next(),
            shards: next(),
            hidden_shards: next(),
            whole_roots: next(),
        }
    }

    fn store(self, staged: &mut Staged, key: Vec<u8>) {
        if self == Self::default() {
            staged.delete(Tree::TableIndex, key);
        } else {
            let counts = [
                self.roots,
                self.split_roots,
                self.derived_pins,
                self.shards,
                self.hidden_shards,
                self.whole_roots,
            ];
            staged.put(
                Tree::TableIndex,
                key,
                counts.into_iter().fold(RowWriter::new(VERSION), RowWriter::int).finish(),
            );
        }
    }
}

/// Returns whether a CID is CIDv1, dag-pb and sha2-256, as all shards and manifests are.
pub(super) fn may_be_shard(key: &[u8]) -> bool {
    key.starts_with(&[1, 0x70, 0x12])
}

/// Returns whether a CID is a shard that nobody but records wants.
pub(super) fn is_hidden_shard(view: &dyn Snapshot, key: &PinKey) -> Result<bool, StoreError> {
    let mark = view.get(Tree::TableIndex, &List::Tally.prefix(key.as_bytes()))?;
    Ok(Tally::decode(mark.as_deref()).hidden_shards > 0)
}

/// Reads the keys of such shards from `first` to `last`, in their order.
pub(super) fn hidden_shards_between(
    view: &dyn Snapshot,
    first: &[u8],
    last: &[u8],
) -> Result<Vec<Vec<u8>>, StoreError> {
    let from = Bound::Included(List::Tally.prefix(first));
    let to = Bound::Included(List::Tally.prefix(last));
    let mut marks = Cursor::range(Tree::TableIndex, from, to);
    let mut keys = Vec::new();
    while !marks.is_done() {
        for (mut entry, mark) in marks.next_page_of(view, MAX_PAGE)? {
            if Tally::decode(Some(&mark)).hidden_shards > 0 {
                entry.remove(0);
                keys.push(entry);
            }
        }
    }
    Ok(keys)
}

fn staged_mark(staged: &Staged, key: &PinKey) -> Result<Tally, StoreError> {
    Ok(Tally::decode(staged.get(Tree::TableIndex, &List::Tally.prefix(key.as_bytes()))?.as_deref()))
}

fn total_key() -> Vec<u8> {
    List::Tally.prefix(&[])
}

fn replace_mark(staged: &mut Staged, key: &PinKey, old: Tally, new: Tally) -> Result<(), StoreError> {
    if new != old {
        new.store(staged, List::Tally.prefix(key.as_bytes()));
        let total = Tally::decode(staged.get(Tree::TableIndex, &total_key())?.as_deref());
        total.replace(old, new).store(staged, total_key());
    }
    Ok(())
}

/// Counts a record that was just staged or deleted. Without an `old` version, it counts all of a stored one.
pub(crate) fn on_record(
    staged: &mut Staged,
    old: Option<&Record>,
    new: Option<&Record>,
) -> Result<(), StoreError> {
    let mut roots = Vec::from_iter(old.into_iter().chain(new).filter_map(|record| record.root));
    roots.dedup();
    for root in roots {
        count_root(staged, &PinKey::from_cid(&root))?;
    }
    old.xor(new).map_or(Ok(()), |record| count_parts(staged, record))
}

/// Counts a claim that was just staged or deleted.
pub(crate) fn on_claim(staged: &mut Staged, claim: &Claim) -> Result<(), StoreError> {
    let key = claim.pin.key();
    if !is_of_record(claim) && !may_be_shard(key.as_bytes()) {
        return Ok(());
    }
    let was_shard = staged_mark(staged, &key)?.shards > 0;
    // Only records make a shard. Many versions can share one, and mostly the changed claim decides.
    let is_as_before = match is_of_record(claim) {
        true => {
            was_shard
                && has_part(
                    staged,
                    staged_claims(staged, &key, Some(&claim.owner))?.iter().filter(|own| own.is_live()),
                )?
        }
        false => !was_shard,
    };
    if is_as_before {
        return Ok(());
    }
    count_shard(staged, &key)
}

fn is_of_record(claim: &Claim) -> bool {
    claim.owner.shard_record().is_some()
}

fn count_shard(staged: &mut Staged, key: &PinKey) -> Result<(), StoreError> {
    let claims = staged_claims(staged, key, None)?;
    let live = || claims.iter().filter(|claim| claim.is_live());
    // A released shard stays one until its pin goes, which can wait for other writers.
    let is_released = live().next().is_none() && is_derived(staged, key)?;
    let is_shard = has_part(staged, claims.iter().filter(|claim| claim.is_live() || is_released))?;
    let is_hidden = is_shard && live().all(is_of_record);
    let old = staged_mark(staged, key)?;
    replace_mark(staged, key, old, Tally { shards: is_shard.into(), hidden_shards: is_hidden.into(), ..old })
}

fn is_derived(staged: &Staged, key: &PinKey) -> Result<bool, StoreError> {
    Ok(staged.get(Tree::Pins, key.as_bytes())?.is_some_and(|row| stored_pin::pin(key, &row).is_claimed))
}

/// Counts a change of a derived pin, or of one of its claims.
pub(crate) fn on_derived_pin(staged: &mut Staged, key: &PinKey) -> Result<(), StoreError> {
    let mark = staged_mark(staged, key)?;
    if mark.shards > 0 && !is_derived(staged, key)? {
        count_shard(staged, key)?;
    }
    if mark.roots > 0 { count_root(staged, key) } else { Ok(()) }
}

fn count_root(staged: &mut Staged, root: &PinKey) -> Result<(), StoreError> {
    let mut live = Vec::new();
    for id in ids_of(staged, root)? {
        live.extend(staged_row::<ShardRecords>(staged, &Record::key(id))?.filter(Record::is_live));
    }
    let current = live.into_iter().max_by_key(Record::rank);
    let shown = current.filter(|record| record.state != State::Joining);
    let is_derived = is_derived(staged, root)?;
    let is_whole = match shown.as_ref().filter(|record| record.is_derived && is_derived) {
        Some(record) => record.yields_to(&staged_claims(staged, root, None)?),
        None => false,
    };
    let old = staged_mark(staged, root)?;
    let new = Tally {
        roots: shown.is_some().into(),
        split_roots: shown.as_ref().is_some_and(|record| record.layout.is_some()).into(),
        derived_pins: (shown.is_some() && is_derived).into(),
        whole_roots: is_whole.into(),
        ..old
    };
    replace_mark(staged, root, old, new)
}

/// The claims of a record can arrive before it, or outlast it. Meanwhile they are listed as pins.
fn count_parts(staged: &mut Staged, record: &Record) -> Result<(), StoreError> {
    let owner = record.owner();
    if Counts::decode(staged.get(Tree::TableIndex, &Counts::key(&owner))?).pins == 0 {
        return Ok(());
    }
    let list = list_of(LISTED, &owner);
    for (entry, _) in staged.prefix(Tree::TableIndex, &list)? {
        let name = entry.get(list.len() + size_of::<u64>()..).unwrap_or_default();
        if let Some(claim) = staged.get(Tree::Tables, name)?.and_then(|row| claims::index::decode(&row)) {
            on_claim(staged, &claim)?;
        }
    }
    Ok(())
}

/// Returns whether one of `claims` is that of a known record on a part.
fn has_part<'a>(staged: &Staged, claims: impl Iterator<Item = &'a Claim>) -> Result<bool, StoreError> {
    let on_parts = claims.filter(|claim| Part::of(claim).is_some());
    for id in on_parts.filter_map(|claim| claim.owner.shard_record()) {
        if staged_row::<ShardRecords>(staged, &Record::key(id))?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}
