//! The lists of names, records and their claims in `Tree::TableIndex` (internals/state.md#trees). Reads fail when the store does.

use std::{collections::BTreeSet, ops::Bound};

use super::Name;
use crate::{
    PeerId, PinKey, UnixMillis,
    claims::Claim,
    ports::datastore::{Cursor, MAX_PAGE, Snapshot, StoreError, Tree},
    tables::{Names, Records, Row, Table},
};

/// Comes before the key of the row, which is UTF-8 and so never has this byte.
const SEPARATOR: u8 = 0xff;

/// A list of rows. An entry is this byte, what the list is sorted by, a separator, and the row's key in its table.
#[derive(Debug, Clone, Copy)]
#[repr(u8)]
pub enum List {
    /// Names by [`Owner::number`](crate::claims::Owner::number).
    Owned = b'O',
    /// Published names by their IPNS key.
    Publishing = b'P',
    /// Followed names by each IPNS key on their way, and whether they are followed whole.
    Following = b'F',
    /// Followed names by the interval of their lookups, and their offset in it.
    Lookups = b'L',
    /// Followed names whose next version waits for its copies.
    Fetching = b'G',
    /// Names by each claim that they need, a zero byte, and whether it must be live.
    Needing = b'W',
    /// Records by IPNS key, highest sequence number first.
    Sequences = b'S',
    /// Published names by the time of their renewal.
    Renewals = b'R',
    /// Records by the time at which they are to be deleted, or no longer held back.
    Expiries = b'X',
    /// Records of keys that no name publishes or follows, by the peer that has stored them.
    Unowned = b'A',
    /// Names with a version whose claim is not live.
    Unclaimed = b'U',
    /// Claims that no name needs, by their timestamp.
    Strays = b'Y',
}

impl List {
    pub(super) fn prefix(self, by: &[u8]) -> Vec<u8> {
        [&[self as u8], by].concat()
    }

    pub(super) fn entry(self, by: &[u8], row: &str) -> Vec<u8> {
        [&[self as u8], by, &[SEPARATOR], row.as_bytes()].concat()
    }

    /// Reads the keys of the rows whose entries begin with `by`.
    pub fn under(self, view: &dyn Snapshot, by: &[u8]) -> Result<BTreeSet<String>, StoreError> {
        rows_at(view, Cursor::prefix(Tree::TableIndex, &self.prefix(by)))
    }

    /// Reads the keys of the rows that are due before `time`.
    pub fn before(self, view: &dyn Snapshot, time: UnixMillis) -> Result<BTreeSet<String>, StoreError> {
        rows_between(view, self.prefix(&[]), self.prefix(&time.0.to_be_bytes()))
    }
}

/// What several rows have in common.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Subject {
    /// An IPNS key: its records, and the names that publish or follow it.
    Key(PeerId),
    /// A claim, by the name of its row, and the names that need it.
    Claim(String),
}

/// Reverses [`record_key`](super::read::record_key).
pub fn split_record_key(row: &str) -> Option<(PeerId, u64)> {
    let (key, sequence) = row.split_once('/')?;
    key.parse().ok().zip(u64::from_str_radix(sequence, 16).ok())
}

pub(super) fn row_of(entry: &[u8]) -> String {
    String::from_utf8_lossy(entry.rsplit(|byte| *byte == SEPARATOR).next().unwrap_or_default()).into_owned()
}

fn rows_between(view: &dyn Snapshot, from: Vec<u8>, to: Vec<u8>) -> Result<BTreeSet<String>, StoreError> {
    rows_at(view, Cursor::range(Tree::TableIndex, Bound::Included(from), Bound::Excluded(to)))
}

fn rows_at(view: &dyn Snapshot, mut cursor: Cursor) -> Result<BTreeSet<String>, StoreError> {
    let mut rows = BTreeSet::new();
    while !cursor.is_done() {
        rows.extend(cursor.next_page_of(view, MAX_PAGE)?.iter().map(|(entry, _)| row_of(entry)));
    }
    Ok(rows)
}

fn slot(interval: u64, offset: u64) -> Vec<u8> {
    [interval.to_be_bytes(), offset.to_be_bytes()].concat()
}

/// Reads the keys of the followed names whose lookup falls between two times. Each has a fixed offset in its interval, so
/// a lookup that finds nothing new writes nothing.
pub fn lookups(
    view: &dyn Snapshot,
    from: UnixMillis,
    to: UnixMillis,
) -> Result<BTreeSet<String>, StoreError> {
    let at = |interval, offset| List::Lookups.prefix(&slot(interval, offset));
    let mut due = BTreeSet::new();
    let mut next = at(1, 0);
    let last = at(u64::MAX, 0);
    while let Some((entry, _)) =
        view.page(Tree::TableIndex, Bound::Included(&next), Bound::Excluded(&last), 1)?.pop()
        && let Some(interval) = entry[1..].first_chunk().copied().map(u64::from_be_bytes)
    {
        let start = from.0 % interval;
        let end = start + to.0.saturating_sub(from.0).min(interval);
        for (start, end) in [(start, end), (0, end.saturating_sub(interval))] {
            if start < end {
                due.extend(rows_between(view, at(interval, start), at(interval, end))?);
            }
        }
        next = at(interval, u64::MAX);
    }
    Ok(due)
}

/// Returns whether a name needs `claim`, under whatever label.
pub fn is_needed(view: &dyn Snapshot, claim: &Claim) -> Result<bool, StoreError> {
    Ok(!List::Needing.under(view, format!("{}\0", claim.name()).as_bytes())?.is_empty())
}

/// Returns the entries that follow from one row alone, and the subjects whose entries it has a part in.
pub(crate) fn entries(row: &str, value: &[u8], claim: Option<&Claim>) -> (Vec<Vec<u8>>, Vec<Subject>) {
    if let Some(row) = row.strip_prefix(Names::SPEC.prefix) {
        Name::decode(value).filter(Name::exists).map(|name| of_name(row, &name)).unwrap_or_default()
    } else if let Some(row) = row.strip_prefix(Records::SPEC.prefix).filter(|_| !value.is_empty())
        && let Some((key, sequence)) = split_record_key(row)
    {
        (vec![List::Sequences.entry(&by_key(&key, &(!sequence).to_be_bytes()), row)], vec![Subject::Key(key)])
    } else {
        (Vec::new(), Vec::from_iter(claim.is_some_and(is_of_name).then(|| Subject::Claim(row.to_owned()))))
    }
}

pub(super) fn is_of_name(claim: &Claim) -> bool {
    claim.source.label().is_some()
}

pub(super) fn by_key(key: &PeerId, then: &[u8]) -> Vec<u8> {
    [&key.to_bytes(), then].concat()
}

fn of_name(row: &str, name: &Name) -> (Vec<Vec<u8>>, Vec<Subject>) {
    let mut entries = vec![List::Owned.entry(&name.owner.number().to_be_bytes(), row)];
    let mut subjects = Vec::from_iter(name.key.map(Subject::Key));
    if let Some(key) = name.key {
        entries.push(List::Publishing.entry(&key.to_bytes(), row));
    } else {
        let interval = (name.settings.ttl.as_millis() as u64).max(1);
        entries.push(List::Lookups.entry(&slot(interval, name.settings.changed.0 % interval), row));
        entries.extend(name.fetching().map(|_| List::Fetching.entry(&[], row)));
    }
    for key in BTreeSet::from_iter(name.found.iter().flat_map(|found| &found.records).map(|(key, _)| *key)) {
        entries.push(List::Following.entry(&by_key(&key, &[name.is_followed_whole().into()]), row));
        subjects.push(Subject::Key(key));
    }
    for (cid, request) in name.claims() {
        let claim = format!("{}{request:x}", Claim::prefix(&PinKey::from_cid(&cid), Some(&name.owner)));
        let is_kept = name.versions.iter().any(|(it, is_withdrawn)| it.claim == request && !is_withdrawn);
        entries.push(List::Needing.entry(&[claim.as_bytes(), &[0, is_kept.into()]].concat(), row));
        subjects.push(Subject::Claim(claim));
    }
    (entries, subjects)
}
