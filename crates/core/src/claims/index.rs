//! What follows from the rows of claims in `Tree::TableIndex`: each owner's lists and counters, and the times at which
//! something is due (internals/state.md#trees).

use super::{Claim, Owner, Source, mismatch};
use crate::{
    Pin, PinKey, UnixMillis, UnixSeconds,
    pinset::{
        RowReader, RowWriter, Staged,
        events::{Change, ChangeKind},
        removed_row::{self, KEPT_FOR},
        stored_pin,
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
/// Only in store format 9: then the row's name, for the listed claims of names.
const OF_NAMES: u8 = b'n';
/// Then the owner, a zero byte and the row's name, for the live claims of MFS roots.
pub(crate) const OF_MFS: u8 = b'f';
/// Then the CID, if the upkeep has work to do for it: see [`is_pending`]. The value is empty, except for [`note_hidden_pin`].
pub(crate) const PENDING: u8 = b'p';
/// Then the owner. The value is a [`Counts`].
pub(crate) const COUNTS: u8 = b'u';

/// Then the CID. The value is the name of its only claim, or empty if it has several. A range of rows costs many times as much
/// to read as one row, and most CIDs have one claim.
pub(crate) const ONLY: u8 = b'c';

/// A CID with so many claims always counts as pending. Otherwise storing them would take quadratic time.
const CROWDED: usize = 64;

pub(crate) fn pending_key(key: &PinKey) -> Vec<u8> {
    [&[PENDING], key.as_bytes()].concat()
}

/// Returns whether a pin differs from its claims, or one of them waits for its size or its successor. Expiry is in [`DUE`].
pub(crate) fn is_pending(pin: Option<&Pin>, claims: &[Claim]) -> bool {
    claims.iter().any(|claim| claim.needs_size() || (claim.is_live() && claim.is_replaced()))
        || mismatch(pin, claims, UnixMillis(0)).is_some()
}

/// Updates [`PENDING`], and the count of the pins of sharded roots, after a change of a derived pin or of a claim.
pub(crate) fn update_pending(staged: &mut Staged, key: &PinKey) -> Result<(), StoreError> {
    let mut is_crowded = false;
    let scan = |prefix: &[u8]| {
        staged.range(Tree::Tables, prefix, CROWDED).inspect(|rows| is_crowded = rows.len() == CROWDED)
    };
    let claims = read_claims(key, None, |tree, key| staged.get(tree, key), scan)?;
    let pin = staged.get(Tree::Pins, key.as_bytes())?.map(|row| stored_pin::pin(key, &row));
    let entry = pending_key(key);
    match (is_crowded || is_pending(pin.as_ref(), &claims), staged.get(Tree::TableIndex, &entry)?) {
        (_, Some(noted)) if hides_operators_pin(&noted, pin.as_ref(), &claims) => {}
        (true, None) => staged.put_transient(Tree::TableIndex, entry, Vec::new()),
        (true, Some(noted)) if !noted.is_empty() => staged.put(Tree::TableIndex, entry, Vec::new()),
        (false, Some(_)) => staged.delete(Tree::TableIndex, entry),
        _ => {}
    }
    crate::shards::tally::on_derived_pin(staged, key)
}

/// Returns whether the value of an entry of [`PENDING`] names a pin of the operator that is newer than the operator's claim.
pub(super) fn hides_operators_pin(noted: &[u8], pin: Option<&Pin>, claims: &[Claim]) -> bool {
    let hidden = RowReader::new(noted, 1).and_then(|mut row| row.optional()).map(|at| at.map(UnixSeconds));
    let row = claims.iter().find(|claim| claim.is_operators_pin()).map(|claim| claim.pin.timestamp);
    pin.is_some_and(|pin| pin.is_claimed) && hidden > row
}

/// Notes which versions of a derived pin have lost a merge. A plain one that was made concurrently has no claim, so nothing
/// else would show that the pin does too little. Returns the entry for the change feed if there is such a version.
///
/// # Errors
/// When the store fails.
pub fn note_hidden_pin(
    staged: &mut Staged,
    key: &PinKey,
    hidden: impl Iterator<Item = Pin>,
) -> Result<Option<Change>, StoreError> {
    let newest = hidden.filter(|pin| !pin.is_claimed).map(|pin| pin.timestamp).max();
    let value = newest.map(|at| RowWriter::new(1).optional(at.map(|at| at.0)).finish()).unwrap_or_default();
    let noted =
        |staged: &Staged| staged.get(Tree::TableIndex, &pending_key(key)).map(Option::unwrap_or_default);
    if noted(staged)? == value {
        return Ok(None);
    }
    staged.put(Tree::TableIndex, pending_key(key), value);
    update_pending(staged, key)?;
    let kind = ChangeKind::Claim { owner: 0, etag: None };
    Ok((!noted(staged)?.is_empty()).then(|| Change { key: key.clone(), kind }))
}

/// Brings the entries of a claim from store format 9 to 10. Idempotent.
pub(crate) fn reindex(staged: &mut Staged, claim: &Claim) -> Result<(), StoreError> {
    let key = claim.pin.key();
    if !claim.is_request() {
        staged.delete(Tree::TableIndex, [&[OF_NAMES], claim.name().as_bytes()].concat());
        keys(claim).for_each(|entry| staged.put(Tree::TableIndex, entry, Vec::new()));
    }
    // During an upgrade, 0.4.0 has stored claims of newer peers without counting what is new. All of those are pending.
    if !staged.has(Tree::TableIndex, &pending_key(&key))? {
        for own in staged_claims(staged, &key, None)?.chunk_by(|one, next| one.owner == next.owner) {
            let old = Vec::from_iter(own.iter().map(|it| Claim {
                source: Source::Request,
                uploaded: 0,
                ..it.clone()
            }));
            recount(staged, &own[0].owner, Counts::of(&old), Counts::of(own))?;
        }
    }
    update_pending(staged, &key)
}

fn recount(staged: &mut Staged, owner: &Owner, old: Counts, new: Counts) -> Result<(), StoreError> {
    let key = Counts::key(owner);
    match Counts::decode(staged.get(Tree::TableIndex, &key)?).replace(old, new) {
        counts if counts == Counts::default() => staged.delete(Tree::TableIndex, key),
        counts => staged.put(Tree::TableIndex, key, counts.encode()),
    }
    Ok(())
}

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
    let by_source =
        (matches!(claim.source, Source::Mfs(_)) && claim.is_live()).then(|| list_of(OF_MFS, &claim.owner));
    let by_source = by_source.map(|list| [list, claim.name().into_bytes()].concat());
    due.into_iter().chain(by_source).chain([[list, place(claim)].concat()])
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
    /// How many of the pins, and of the bytes, are only kept for a successor.
    pub(crate) replaced: u64,
    pub(crate) replaced_bytes: u64,
}

impl Counts {
    /// Counts an owner's claims on one CID. Its size is charged once.
    pub(crate) fn of<'a>(own: impl IntoIterator<Item = &'a Claim>) -> Self {
        let live = Vec::from_iter(own.into_iter().filter(|claim| claim.is_live()));
        let bytes = live.iter().map(|claim| claim.charged()).max().unwrap_or(0);
        let (copied, everywhere) =
            match live.iter().map(|claim| claim.pin.options.replication.max.cast_unsigned()).max() {
                Some(u32::MAX) => (0, bytes),
                copies => (bytes.wrapping_mul(copies.unwrap_or(0).into()), 0),
            };
        let replaced =
            Vec::from_iter(live.iter().filter(|claim| claim.is_replaced()).map(|claim| !claim.request));
        let all_go = live.iter().all(|claim| claim.is_replaced() || replaced.contains(&claim.request));
        let pins = live.len() as u64;
        let replaced = replaced.len() as u64;
        Self { pins, bytes, copied, everywhere, replaced, replaced_bytes: if all_go { bytes } else { 0 } }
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
            replaced: sum(|counts| counts.replaced),
            replaced_bytes: sum(|counts| counts.replaced_bytes),
        }
    }

    pub(crate) fn usage(self, peers: usize) -> Usage {
        let bytes_with_copies = self.everywhere.saturating_mul(peers as u64).saturating_add(self.copied);
        Usage { pins: self.pins.saturating_sub(self.replaced), bytes: self.bytes, bytes_with_copies }
    }

    pub(crate) fn key(owner: &Owner) -> Vec<u8> {
        [&[COUNTS], owner.as_str().as_bytes()].concat()
    }

    /// A missing row counts nothing.
    pub(crate) fn decode(row: Option<Vec<u8>>) -> Self {
        let mut row = row.as_deref().and_then(|row| RowReader::new(row, 1));
        let [pins, bytes, copied, everywhere, replaced, replaced_bytes] =
            std::array::from_fn(|_| row.as_mut().and_then(RowReader::int).unwrap_or(0));
        Self { pins, bytes, copied, everywhere, replaced, replaced_bytes }
    }

    fn encode(self) -> Vec<u8> {
        [self.pins, self.bytes, self.copied, self.everywhere, self.replaced, self.replaced_bytes]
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
    let key = claim.pin.key();
    let own = staged_claims(staged, &key, Some(&claim.owner))?;
    let before = Counts::of(own.iter().filter(|other| other.request != claim.request).chain(&old));
    recount(staged, &claim.owner, before, Counts::of(&own))?;
    update_pending(staged, &key)?;
    // A claim that is no longer sharded leaves a record behind.
    crate::shards::backlog::on_claim(staged, old.as_ref().filter(|old| old.is_sharded()).unwrap_or(claim))?;
    crate::shards::tally::on_claim(staged, claim)?;
    if let Some(Claim { pin, end: Some(end), .. }) = new.as_ref().filter(|new| new.is_operators_pin()) {
        removed_row::put(staged, &key, &pin.encode(), end.at);
    }
    let seen =
        |claim: &Option<Claim>| claim.clone().filter(Claim::is_listed).map(|claim| (claim.pin, claim.end));
    let etag = Claim::shown(&own).filter(|shown| shown.is_live()).map(Claim::etag);
    // Only the upkeep is to hear of a claim that its owner does not see.
    let kind = ChangeKind::Claim { owner: if claim.is_replaced() { 0 } else { claim.owner.number() }, etag };
    // A new peer can get a pin first, and then its claim only when that has ended. The upkeep must hear of it.
    let is_news = seen(&old) != seen(&new) || (old.is_none() && staged.has(Tree::Pins, key.as_bytes())?);
    Ok(is_news.then_some(Change { key, kind }))
}
