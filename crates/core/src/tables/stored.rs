//! The tables in the store (internals/state.md#trees). `Tree::Tables` has the rows and the floors, and `Tree::TableIndex`
//! what follows from them: the rows by bucket, the digests of the buckets, and the tombstones by time.

use super::{
    ALL, Audience, Claims, Floor, Floors, Rows, Spec, Table, Tombstones, Version, Write,
    floor::dropping,
    rows::{VERSION, decode_version as decode, live, name_of, write_version},
    staged_version,
};
use crate::{
    PeerId, UnixMillis,
    claims::{self, Claim},
    naming::{self, due},
    pinset::{RowReader, RowWriter, Staged, events, ranges::RangeDigest},
    ports::datastore::{Cursor, MAX_PAGE, Row, Snapshot, StoreError, Tree, prefix_end},
    shards,
};
use sha2::{Digest as _, Sha256};
use std::{collections::BTreeSet, ops::Bound};

/// Key of the row in [`Tree::Requests`] in which store format 8 keeps all tables.
pub const FACTS_OF_0_3: &[u8] = b"facts";

/// The key of a floor is this, then the prefix of its table.
pub(crate) const FLOOR: u8 = b'~';

pub(super) const BY_BUCKET: u8 = b'b';
pub(super) const DIGEST: u8 = b'd';
pub(super) const TOMBSTONE: u8 = b't';

/// The length of the smallest buckets' names: the audience, then two bytes of the hash of a row's name.
pub(super) const DEPTH: usize = 3;

/// How many tombstones one change drops from a table.
const DROPPED_AT_ONCE: usize = 1024;

fn hash(bytes: &[u8]) -> u64 {
    u64::from_be_bytes(Sha256::digest(bytes).first_chunk().copied().unwrap_or_default())
}

fn encode(version: &Version) -> Vec<u8> {
    write_version(RowWriter::new(VERSION), version).finish()
}

pub(super) fn decode_row((key, row): &Row) -> Option<(String, Version)> {
    let name = std::str::from_utf8(key).ok().filter(|name| Spec::of(name).is_some())?;
    Some((name.to_owned(), decode(row)?))
}

/// Returns whether `key` and `row` can be in [`Tree::Tables`].
pub fn is_sound(row: &Row) -> bool {
    match row.0.first() {
        Some(&FLOOR) => Floor::decode(&row.1).is_some(),
        _ => decode_row(row).is_some(),
    }
}

pub(super) fn digest_key(bucket: &[u8]) -> Vec<u8> {
    [&[DIGEST, bucket.len() as u8], bucket].concat()
}

pub(super) fn decode_digest(row: &[u8]) -> Option<RangeDigest> {
    read_digest(&mut RowReader::new(row, VERSION)?)
}

pub(super) fn read_digest(from: &mut RowReader<'_>) -> Option<RangeDigest> {
    Some(RangeDigest { count: from.int()?, sum: from.int()? })
}

pub(super) fn write_digest(to: RowWriter, digest: RangeDigest) -> RowWriter {
    to.int(digest.count).int(digest.sum)
}

fn tombstones_of(spec: &Spec) -> Vec<u8> {
    [&[TOMBSTONE], spec.prefix.as_bytes()].concat()
}

/// Splits a key that begins with `prefix`, the result of [`tombstones_of`], into time and name.
fn read_tombstone<'a>(prefix: &[u8], key: &'a [u8]) -> Option<(u64, &'a str)> {
    let (time, name) = key.strip_prefix(prefix)?.split_first_chunk()?;
    Some((u64::from_be_bytes(*time), std::str::from_utf8(name).ok()?))
}

/// What one version of a row adds to the index.
pub(super) struct Indexed {
    pub(super) keys: Vec<Vec<u8>>,
    pub(super) subjects: Vec<crate::naming::index::Subject>,
    pub(super) bucket: [u8; DEPTH],
    pub(super) hash: u64,
}

impl Indexed {
    pub(super) fn of(name: &str, version: &Version) -> Option<Self> {
        let spec = Spec::of(name)?;
        let [first, second, ..] = hash(name.as_bytes()).to_be_bytes();
        let bucket = [spec.audience as u8, first, second];
        let mut keys = vec![[&[BY_BUCKET], &bucket[..], name.as_bytes()].concat()];
        if version.val.is_empty() && spec.tombstones == Tombstones::Dropped {
            keys.push([&tombstones_of(spec), &version.marker.0.to_be_bytes()[..], name.as_bytes()].concat());
        }
        let claim = claim_in(name, version);
        let (of_naming, subjects) = naming::index::entries(name, &version.val, claim.as_ref());
        keys.extend(claim.iter().flat_map(claims::index::keys).chain(of_naming));
        keys.extend(shards::index::entries(name, &version.val));
        let whole = write_version(RowWriter::new(VERSION).bytes(name.as_bytes()), version);
        Some(Self { keys, subjects, bucket, hash: hash(&whole.finish()) })
    }
}

pub(super) fn claim_in(name: &str, version: &Version) -> Option<Claim> {
    name.starts_with(Claims::SPEC.prefix).then(|| live::<Claims>(version))?
}

/// Replaces the version `old` of a row by `new`, in the index too. Returns the entry for the change feed, if there is one.
pub(super) fn replace(
    staged: &mut Staged,
    name: &str,
    old: Option<&Version>,
    new: Option<&Version>,
) -> Result<Option<events::Change>, StoreError> {
    let [before, after] = [old, new].map(|version| Indexed::of(name, version?));
    let subjects = || before.iter().chain(&after).flat_map(|indexed| &indexed.subjects);
    let was_due = due::entries(staged, subjects())?;
    match new {
        Some(new) => staged.put(Tree::Tables, name.into(), encode(new)),
        None => staged.delete(Tree::Tables, name.into()),
    }
    let [old_keys, new_keys] =
        [&before, &after].map(|indexed| indexed.as_ref().map_or(&[][..], |indexed| &indexed.keys));
    for key in old_keys.iter().filter(|key| !new_keys.contains(key)) {
        staged.delete(Tree::TableIndex, key.clone());
    }
    for key in new_keys.iter().filter(|key| !old_keys.contains(key)) {
        staged.put(Tree::TableIndex, key.clone(), Vec::new());
    }
    let is_due = due::entries(staged, subjects())?;
    swap_entries(staged, &was_due - &is_due, &is_due - &was_due);
    let mut difference = RangeDigest::default();
    for (indexed, sign) in [(&before, u64::MAX), (&after, 1)] {
        indexed.iter().for_each(|indexed| {
            difference.add(RangeDigest { count: sign, sum: indexed.hash.wrapping_mul(sign) })
        });
    }
    let bucket = after.or(before).map(|indexed| indexed.bucket);
    for key in bucket.iter().flat_map(|bucket| (1..=DEPTH).map(|length| digest_key(&bucket[..length]))) {
        let stored = staged.get(Tree::TableIndex, &key)?;
        let mut digest = stored.and_then(|row| decode_digest(&row)).unwrap_or_default();
        digest.add(difference);
        match digest.count {
            0 => staged.delete(Tree::TableIndex, key),
            _ => staged.put(Tree::TableIndex, key, write_digest(RowWriter::new(VERSION), digest).finish()),
        }
    }
    let [old_record, new_record] = [old, new].map(|version| shards::index::record_in(name, &version?.val));
    if let Some(record) = new_record.as_ref().or(old_record.as_ref()) {
        shards::backlog::on_record(staged, record)?;
        shards::tally::on_record(staged, old_record.as_ref(), new_record.as_ref())?;
    }
    let [old, new] = [old, new].map(|version| claim_in(name, version?));
    claims::index::on_replaced(staged, old, new)
}

fn swap_entries(staged: &mut Staged, old: BTreeSet<Vec<u8>>, new: BTreeSet<Vec<u8>>) {
    old.into_iter().for_each(|key| staged.delete(Tree::TableIndex, key));
    new.into_iter().for_each(|key| staged.put(Tree::TableIndex, key, Vec::new()));
}

/// Gives a stored row the entries that formats 10 and 11 add to the index. Rows may come in any order, and twice.
pub(crate) fn reindex(staged: &mut Staged, row: &Row) -> Result<(), StoreError> {
    let Some((name, version)) = decode_row(row) else { return Ok(()) };
    let claim = claim_in(&name, &version);
    let (keys, subjects) = naming::index::entries(&name, &version.val, claim.as_ref());
    let was_due = due::entries(staged, &subjects)?;
    swap_entries(staged, was_due, keys.into_iter().collect());
    let is_due = due::entries(staged, &subjects)?;
    swap_entries(staged, BTreeSet::new(), is_due);
    if let Some(record) = shards::index::record_in(&name, &version.val) {
        swap_entries(
            staged,
            BTreeSet::new(),
            shards::index::entries(&name, &version.val).into_iter().collect(),
        );
        shards::backlog::on_record(staged, &record)?;
        shards::tally::on_record(staged, None, Some(&record))?;
    }
    claim.map_or(Ok(()), |claim| claims::index::reindex(staged, &claim))
}

/// Overwrites or deletes whatever has `key` in [`Tree::Tables`], without merging. For a snapshot of Raft.
///
/// # Errors
/// When the store fails.
pub fn overwrite(
    staged: &mut Staged,
    key: Vec<u8>,
    new: Option<&[u8]>,
) -> Result<Option<events::Change>, StoreError> {
    match (std::str::from_utf8(&key).ok().filter(|name| Spec::of(name).is_some()), new) {
        (Some(name), _) => {
            let old = staged_version(staged, name)?;
            return replace(staged, name, old.as_ref(), new.and_then(decode).as_ref());
        }
        (None, Some(floor)) => staged.put(Tree::Tables, key, floor.to_vec()),
        (None, None) => staged.delete(Tree::Tables, key),
    }
    Ok(None)
}

/// Reads the row under `key`.
///
/// # Errors
/// When the store fails.
pub fn row<T: Table>(view: &dyn Snapshot, key: &T::Key) -> Result<Option<T::Row>, StoreError> {
    Ok(version(view, &name_of::<T>(key))?.as_ref().and_then(live::<T>))
}

/// Decodes a row of [`Tree::Tables`]; `None` for a tombstone.
pub(crate) fn typed<T: Table>((name, row): &Row) -> Option<(&str, T::Row)> {
    Some((str::from_utf8(name).ok()?.strip_prefix(T::SPEC.prefix)?, live::<T>(&decode(row)?)?))
}

/// Makes tombstones for rows of `view`. They lose to whatever is written there meanwhile.
///
/// # Errors
/// When the store fails.
pub fn deletions<T: Table>(view: &dyn Snapshot, keys: &[T::Key]) -> Result<Rows, StoreError> {
    let mut rows = Rows::default();
    for name in keys.iter().map(name_of::<T>) {
        if let Some(Version { marker: (time, author), .. }) = version(view, &name)? {
            rows.0.insert(name, Version { val: Vec::new(), marker: (time.saturating_add(1), author) });
        }
    }
    Ok(rows)
}

/// Returns whether a table that drops its tombstones has ever had a row.
pub(crate) fn was_written<T: Table>(staged: &Staged) -> Result<bool, StoreError> {
    staged.has(Tree::Tables, &floor_key(&T::SPEC))
}

/// Returns whether there has ever been a claim.
///
/// # Errors
/// When the store fails.
pub fn has_had_claims(view: &dyn Snapshot) -> Result<bool, StoreError> {
    Ok(view.get(Tree::Tables, &floor_key(&Claims::SPEC))?.is_some())
}

pub(crate) fn version(view: &dyn Snapshot, name: &str) -> Result<Option<Version>, StoreError> {
    Ok(view.get(Tree::Tables, name.as_bytes())?.and_then(|row| decode(&row)))
}

fn floor_key(spec: &Spec) -> Vec<u8> {
    [&[FLOOR], spec.prefix.as_bytes()].concat()
}

pub(super) fn staged_floor(staged: &Staged, spec: &Spec) -> Result<Floor, StoreError> {
    Ok(staged.get(Tree::Tables, &floor_key(spec))?.and_then(|row| Floor::decode(&row)).unwrap_or_default())
}

pub(super) fn put_floor(staged: &mut Staged, spec: &Spec, floor: &Floor) {
    staged.put(Tree::Tables, floor_key(spec), floor.encode());
}

pub(super) fn floors(view: &dyn Snapshot) -> Result<Floors, StoreError> {
    let mut floors = Floors::new();
    for spec in dropping() {
        let floor = view.get(Tree::Tables, &floor_key(spec))?.and_then(|row| Floor::decode(&row));
        floors.extend(floor.map(|floor| (spec.prefix, floor)));
    }
    Ok(floors)
}

pub(super) fn drop_tombstones(staged: &mut Staged, spec: &Spec, floor: &Floor) -> Result<(), StoreError> {
    let prefix = tombstones_of(spec);
    for (key, _) in staged.range(Tree::TableIndex, &prefix, DROPPED_AT_ONCE)? {
        if let Some((_, name)) = read_tombstone(&prefix, &key)
            && let Some(tombstone) = staged_version(staged, name)?.filter(|version| floor.covers(version))
        {
            replace(staged, name, Some(&tombstone), None)?;
        }
    }
    Ok(())
}

/// Returns the floors that would drop the oldest tombstones from before `limit`. Besides the authors that this store has heard
/// of, they are for `peers`.
///
/// # Errors
/// When the store fails.
pub fn due_floors(view: &dyn Snapshot, limit: UnixMillis, peers: &[PeerId]) -> Result<Floors, StoreError> {
    let mut due = Floors::new();
    let mut floors = floors(view)?;
    for spec in dropping() {
        let prefix = tombstones_of(spec);
        let oldest = view.prefix(Tree::TableIndex, &prefix, DROPPED_AT_ONCE)?;
        let times = oldest.iter().filter_map(|(key, _)| Some(read_tombstone(&prefix, key)?.0));
        if let Some(time) = times.filter(|time| *time < limit.0).max() {
            let authors = floors.remove(spec.prefix).unwrap_or_default().0.into_keys();
            due.insert(
                spec.prefix,
                Floor(authors.chain(peers.iter().copied()).map(|peer| (peer, time)).collect()),
            );
        }
    }
    Ok(due)
}

/// Returns the rows that carry out `writes`. Whatever the clocks say, they win over what is in the store, and lie above any
/// floor that the store's tombstones can lead to.
///
/// # Errors
/// When the store fails.
pub fn stamp(
    view: &dyn Snapshot,
    writes: Vec<Write>,
    author: PeerId,
    now: UnixMillis,
) -> Result<Rows, StoreError> {
    let floors = floors(view)?;
    let mut rows = Rows::default();
    for Write { name, value } in writes {
        let mut latest = version(view, &name)?.map_or(0, |version| version.marker.0);
        if let Some(spec) = Spec::of(&name) {
            let deleted = after_tombstones(view, spec)? - 1;
            latest = latest.max(deleted).max(floors.get(spec.prefix).map_or(0, Floor::highest));
        }
        rows.0.insert(name, Version { val: value, marker: (latest.saturating_add(1).max(now.0), author) });
    }
    Ok(rows)
}

/// Returns the first time after all tombstones of a table.
pub(crate) fn after_tombstones(view: &dyn Snapshot, spec: &Spec) -> Result<u64, StoreError> {
    let prefix = tombstones_of(spec);
    let end = prefix_end(&prefix).unwrap_or_default();
    let newest = view.page_back(Tree::TableIndex, Bound::Included(&prefix), Bound::Excluded(&end), 1)?;
    Ok(newest
        .first()
        .and_then(|(key, _)| read_tombstone(&prefix, key))
        .map_or(0, |(time, _)| time)
        .saturating_add(1))
}

/// Makes `rows` win over what was staged since their [`stamp`], so that they follow each other as their pins do.
pub(crate) fn after_staged(staged: &Staged, rows: &Rows) -> Result<Rows, StoreError> {
    let mut rows = rows.clone();
    for (name, version) in &mut rows.0 {
        let floor = Spec::of(name).map(|spec| staged_floor(staged, spec)).transpose()?.unwrap_or_default();
        let latest = staged_version(staged, name)?.map_or(0, |stored| stored.marker.0).max(floor.highest());
        version.marker.0 = version.marker.0.max(latest.saturating_add(1));
    }
    Ok(rows)
}

/// Reads the rows of all tables.
///
/// # Errors
/// When the store fails.
pub fn all_rows(view: &dyn Snapshot) -> Result<Rows, StoreError> {
    rows_of(view, ALL.iter())
}

/// Reads the rows of the tables that a peer keeps in memory.
///
/// # Errors
/// When the store fails.
pub fn small_tables(view: &dyn Snapshot) -> Result<Rows, StoreError> {
    rows_of(view, ALL.iter().filter(|spec| matches!(spec.audience, Audience::Open | Audience::Guarded)))
}

/// Reads the rows of one small table.
pub(crate) fn table<T: Table>(view: &dyn Snapshot) -> Result<Rows, StoreError> {
    rows_of(view, Spec::of(T::SPEC.prefix).into_iter())
}

/// Returns the time up to which a table has dropped tombstones.
pub(crate) fn floor_time<T: Table>(view: &dyn Snapshot) -> Result<UnixMillis, StoreError> {
    Ok(UnixMillis(floors(view)?.get(T::SPEC.prefix).map_or(0, Floor::highest)))
}

fn rows_of(view: &dyn Snapshot, tables: impl Iterator<Item = &'static Spec>) -> Result<Rows, StoreError> {
    let mut rows = Rows::default();
    for mut cursor in tables.map(|spec| Cursor::prefix(Tree::Tables, spec.prefix.as_bytes())) {
        while !cursor.is_done() {
            rows.0.extend(cursor.next_page_of(view, MAX_PAGE)?.iter().filter_map(decode_row));
        }
    }
    Ok(rows)
}

pub(super) fn rows_in(view: &dyn Snapshot, bucket: &[u8]) -> Result<Rows, StoreError> {
    let mut cursor = Cursor::prefix(Tree::TableIndex, &[&[BY_BUCKET], bucket].concat());
    let mut rows = Rows::default();
    while !cursor.is_done() {
        for (key, _) in cursor.next_page_of(view, MAX_PAGE)? {
            let name = String::from_utf8_lossy(key.get(1 + DEPTH..).unwrap_or_default());
            rows.0.extend(version(view, &name)?.map(|version| (name.into_owned(), version)));
        }
    }
    Ok(rows)
}

pub(super) fn digest(view: &dyn Snapshot, bucket: &[u8]) -> Result<RangeDigest, StoreError> {
    Ok(view
        .get(Tree::TableIndex, &digest_key(bucket))?
        .and_then(|row| decode_digest(&row))
        .unwrap_or_default())
}

/// Lists the digests of the buckets into which `bucket` is divided, by the last byte of their names. Empty ones are left out.
pub(super) fn parts(view: &dyn Snapshot, bucket: &[u8]) -> Result<Vec<(u8, RangeDigest)>, StoreError> {
    let prefix = [&[DIGEST, bucket.len() as u8 + 1], bucket].concat();
    let rows = view.prefix(Tree::TableIndex, &prefix, 256)?;
    Ok(rows.iter().filter_map(|(key, row)| Some((*key.last()?, decode_digest(row)?))).collect())
}

/// Returns a number by which two peers can tell whether their rows or floors for `audience` differ.
///
/// # Errors
/// When the store fails.
pub fn summary(view: &dyn Snapshot, audience: Audience) -> Result<u64, StoreError> {
    let mut whole = write_digest(RowWriter::new(VERSION), digest(view, &[audience as u8])?);
    for spec in dropping().filter(|spec| spec.audience == audience) {
        whole = whole.bytes(&view.get(Tree::Tables, &floor_key(spec))?.unwrap_or_default());
    }
    Ok(hash(&whole.finish()))
}

pub(super) fn facts_of_0_3(view: &dyn Snapshot) -> Result<Option<Rows>, StoreError> {
    Ok(view.get(Tree::Requests, FACTS_OF_0_3)?.and_then(|row| Rows::decode(&row)))
}
