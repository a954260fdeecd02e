//! What follows from the rows of claims in `Tree::TableIndex`: each owner's lists and counters, and the times at which
//! something is due (reference/state.md#trees).

use super::{Claim, Owner};
use crate::{
    PinKey, UnixMillis,
    pinset::{
        RowReader, RowWriter, Staged,
        events::{Change, ChangeKind},
        removed::KEPT_FOR,
    },
    ports::datastore::{Row as StoredRow, StoreError, Tree},
    tables::{Row, decode_version},
    tenant::Usage,
};

/// Then the owner, a zero byte, the time of creation and the row's name.
pub(crate) const LISTED: u8 = b'o';
/// The same for the claims that were unpinned.
pub(crate) const UNPINNED: u8 = b'r';
/// Then the time at which a claim expires, or an ended one is to be deleted, and the row's name.
pub(crate) const DUE: u8 = b'e';
/// Then the row's name, for the listed claims of names.
pub(crate) const OF_NAMES: u8 = b'n';
/// Then the owner. The value is a [`Counts`].
pub(crate) const COUNTS: u8 = b'u';

/// Then the CID. The value is the name of its only claim, or empty if it has several. A range of rows costs many times as much
/// to read as one row, and most CIDs have one claim.
pub(crate) const ONLY: u8 = b'c';

pub(crate) fn only_key(key: &PinKey) -> Vec<u8> {
    [&[ONLY], key.as_bytes()].concat()
}

/// Reads the claims on a CID, or those of one owner. `scan` reads the rows of `Tree::Tables` that have a prefix.
pub(super) fn read_claims(
    key: &PinKey,
    owner: Option<&Owner>,
    get: impl Fn(Tree, &[u8]) -> Result<Option<Vec<u8>>, StoreError>,
    scan: impl FnOnce(&[u8]) -> Result<Vec<StoredRow>, StoreError>,
) -> Result<Vec<Claim>, StoreError> {
    let rows = match get(Tree::TableIndex, &only_key(key))? {
        None => Vec::new(),
        Some(name) if !name.is_empty() => Vec::from_iter(get(Tree::Tables, &name)?),
        Some(_) => scan(Claim::prefix(key, owner).as_bytes())?.into_iter().map(|(_, row)| row).collect(),
    };
    let is_meant = |claim: &Claim| owner.is_none_or(|owner| claim.owner == *owner);
    Ok(rows.iter().filter_map(|row| decode(row)).filter(is_meant).collect())
}

/// Updates [`ONLY`] for a claim that was just added or deleted.
fn note_number(staged: &mut Staged, claim: &Claim, is_added: bool) -> Result<(), StoreError> {
    let key = claim.pin.key();
    let names = match (staged.get(Tree::TableIndex, &only_key(&key))?, is_added) {
        (None, true) => vec![claim.name()],
        (Some(_), true) => vec![String::new()],
        (_, false) => staged_claims(staged, &key, None)?.iter().map(Claim::name).collect(),
    };
    match &names[..] {
        [] => staged.delete(Tree::TableIndex, only_key(&key)),
        [only] => staged.put(Tree::TableIndex, only_key(&key), only.clone().into_bytes()),
        _ => {}
    }
    Ok(())
}

pub(crate) fn list_of(list: u8, owner: &Owner) -> Vec<u8> {
    [&[list], owner.as_str().as_bytes(), &[0]].concat()
}

/// Returns the place of a claim in its owner's list, without [`list_of`].
pub(crate) fn place(claim: &Claim) -> Vec<u8> {
    [&claim.pin.created_at().0.to_be_bytes(), claim.name().as_bytes()].concat()
}

/// Returns when a live claim expires, or an ended one is to be deleted. The operator's stays as long as the pin.
pub(super) fn due(claim: &Claim) -> Option<UnixMillis> {
    match &claim.end {
        None => claim.pin.options.expire_at.map(|at| at.millis()),
        Some(end) => (!claim.is_operators_pin()).then(|| end.at.plus(KEPT_FOR)),
    }
}

/// Lists the keys that a claim has in the index.
pub(crate) fn keys(claim: &Claim) -> impl Iterator<Item = Vec<u8>> {
    let list = list_of(if claim.is_listed() { LISTED } else { UNPINNED }, &claim.owner);
    let due = due(claim).map(|at| [&[DUE], &at.0.to_be_bytes()[..], claim.name().as_bytes()].concat());
    let of_name =
        (claim.label.is_some() && claim.is_listed()).then(|| [&[OF_NAMES], claim.name().as_bytes()].concat());
    due.into_iter().chain(of_name).chain([[list, place(claim)].concat()])
}

/// Decodes a row of `Tree::Tables`; `None` for a tombstone.
pub(crate) fn decode(row: &[u8]) -> Option<Claim> {
    Claim::decode(&decode_version(row)?.val)
}

/// Reads the claims on a CID, or those of one owner.
pub(crate) fn staged_claims(
    staged: &Staged,
    key: &PinKey,
    owner: Option<&Owner>,
) -> Result<Vec<Claim>, StoreError> {
    read_claims(key, owner, |tree, key| staged.get(tree, key), |prefix| staged.prefix(Tree::Tables, prefix))
}

/// What the live claims of an owner add up to.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Counts {
    pub(crate) pins: u64,
    pub(crate) bytes: u64,
    /// The bytes with copies of the claims that name a number of copies.
    copied: u64,
    /// The bytes of the others, whose copies follow the number of peers.
    everywhere: u64,
}

impl Counts {
    /// Counts an owner's claims on one CID. Its size is charged once.
    pub(crate) fn of<'a>(own: impl IntoIterator<Item = &'a Claim>) -> Self {
        let (mut pins, mut bytes, mut copies) = (0, 0, 0);
        for claim in own.into_iter().filter(|claim| claim.is_live()) {
            pins += 1;
            bytes = claim.size.unwrap_or(0).max(bytes);
            copies = claim.pin.options.replication.max.cast_unsigned().max(copies);
        }
        match copies {
            u32::MAX => Self { pins, bytes, copied: 0, everywhere: bytes },
            _ => Self { pins, bytes, copied: bytes.wrapping_mul(copies.into()), everywhere: 0 },
        }
    }

    /// Returns these counts with `old` taken out, and `new` put in.
    #[must_use]
    pub(crate) fn replace(self, old: Self, new: Self) -> Self {
        let sum = |of: fn(&Self) -> u64| of(&self).wrapping_sub(of(&old)).wrapping_add(of(&new));
        Self {
            pins: sum(|counts| counts.pins),
            bytes: sum(|counts| counts.bytes),
            copied: sum(|counts| counts.copied),
            everywhere: sum(|counts| counts.everywhere),
        }
    }

    pub(crate) fn usage(self, peers: usize) -> Usage {
        let bytes_with_copies = self.everywhere.saturating_mul(peers as u64).saturating_add(self.copied);
        Usage { pins: self.pins, bytes: self.bytes, bytes_with_copies }
    }

    pub(crate) fn key(owner: &Owner) -> Vec<u8> {
        [&[COUNTS], owner.as_str().as_bytes()].concat()
    }

    /// A missing row counts nothing.
    pub(crate) fn decode(row: Option<Vec<u8>>) -> Self {
        let read = |row: Vec<u8>| {
            let mut row = RowReader::new(&row, 1)?;
            Some(Self { pins: row.int()?, bytes: row.int()?, copied: row.int()?, everywhere: row.int()? })
        };
        row.and_then(read).unwrap_or_default()
    }

    fn encode(self) -> Vec<u8> {
        [self.pins, self.bytes, self.copied, self.everywhere]
            .into_iter()
            .fold(RowWriter::new(1), RowWriter::int)
            .finish()
    }
}

/// Updates the owner's counters for a row that was just staged. Returns what the owner's change feed says of it.
pub(crate) fn on_replaced(
    staged: &mut Staged,
    old: Option<Claim>,
    new: Option<Claim>,
) -> Result<Option<Change>, StoreError> {
    let Some(claim) = new.as_ref().or(old.as_ref()) else { return Ok(None) };
    if old.is_none() || new.is_none() {
        note_number(staged, claim, old.is_none())?;
    }
    let (key, counts_key) = (claim.pin.key(), Counts::key(&claim.owner));
    let own = staged_claims(staged, &key, Some(&claim.owner))?;
    let before = Counts::of(own.iter().filter(|other| other.request != claim.request).chain(&old));
    let counts = Counts::decode(staged.get(Tree::TableIndex, &counts_key)?).replace(before, Counts::of(&own));
    match counts == Counts::default() {
        true => staged.delete(Tree::TableIndex, counts_key),
        false => staged.put(Tree::TableIndex, counts_key, counts.encode()),
    }
    let seen =
        |claim: &Option<Claim>| claim.clone().filter(Claim::is_listed).map(|claim| (claim.pin, claim.end));
    let etag = Claim::shown(&own).filter(|shown| shown.is_live()).map(Claim::etag);
    let kind = ChangeKind::Claim { owner: claim.owner.number(), etag };
    // A new peer can get a pin first, and then its claim only when that has ended. The upkeep must hear of it.
    let is_news = seen(&old) != seen(&new) || (old.is_none() && staged.has(Tree::Pins, key.as_bytes())?);
    Ok(is_news.then_some(Change { key, kind }))
}
