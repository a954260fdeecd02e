//! Rows of any tables, in memory and on the wire.

use super::{Audience, Key, Row, Spec, Table};
use crate::{
    PeerId,
    pinset::{RowReader, RowWriter},
};
use crdts::LWWReg;
use std::{collections::BTreeMap, fmt};

pub(super) const VERSION: u8 = 1;

/// A version of a row: its value, which is empty in a tombstone, and the time and the author of the write.
pub type Version = LWWReg<Vec<u8>, (u64, PeerId)>;

pub(super) fn write_version(to: RowWriter, LWWReg { val, marker }: &Version) -> RowWriter {
    to.bytes(val).int(marker.0).bytes(&marker.1.to_bytes())
}

pub(super) fn read_version(from: &mut RowReader<'_>) -> Option<Version> {
    let val = from.bytes()?.to_vec();
    Some(LWWReg { val, marker: (from.int()?, PeerId::from_bytes(from.bytes()?).ok()?) })
}

/// Decodes a row of `Tree::Tables`.
pub(crate) fn decode_version(row: &[u8]) -> Option<Version> {
    read_version(&mut RowReader::new(row, VERSION)?)
}

pub(super) fn name_of<T: Table>(key: &T::Key) -> String {
    [T::SPEC.prefix, &key.text()].concat()
}

/// The new value of a row. It gets its time and its author from [`stamp`](super::stored::stamp).
#[derive(Clone)]
pub struct Write {
    pub(super) name: String,
    pub(super) value: Vec<u8>,
}

impl Write {
    /// Adds or replaces a row.
    pub fn put<T: Table>(key: &T::Key, row: &T::Row) -> Self {
        Self { name: name_of::<T>(key), value: row.encode() }
    }

    /// Deletes a row.
    pub fn delete<T: Table>(key: &T::Key) -> Self {
        Self { name: name_of::<T>(key), value: Vec::new() }
    }

    /// Puts a row, or deletes it for `None`.
    pub fn put_or_delete<T: Table>(key: &T::Key, row: Option<T::Row>) -> Self {
        row.map_or_else(|| Self::delete::<T>(key), |row| Self::put::<T>(key, &row))
    }

    /// Puts `key` into a set or takes it out; turns a switch on or off.
    pub fn set<T: Table<Row = ()>>(key: &T::Key, is_in: bool) -> Self {
        Self::put_or_delete::<T>(key, is_in.then_some(()))
    }

    /// Returns the row's table.
    pub fn table(&self) -> Option<&'static Spec> {
        Spec::of(&self.name)
    }
}

/// Rows and tombstones by name.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Rows(pub(super) BTreeMap<String, Version>);

// Guarded rows must not reach a log.
impl fmt::Debug for Write {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Write")
    }
}

impl fmt::Debug for Rows {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} rows", self.len())
    }
}

impl FromIterator<(String, Version)> for Rows {
    fn from_iter<I: IntoIterator<Item = (String, Version)>>(rows: I) -> Self {
        Self(rows.into_iter().collect())
    }
}

impl Rows {
    /// Returns the row under `key`.
    pub fn get<T: Table>(&self, key: &T::Key) -> Option<T::Row> {
        live::<T>(self.0.get(&name_of::<T>(key))?)
    }

    /// Returns whether there is a row under `key`.
    pub fn has<T: Table>(&self, key: &T::Key) -> bool {
        self.get::<T>(key).is_some()
    }

    /// Returns when the row under `key` was written, by the clock of its author.
    pub fn written<T: Table>(&self, key: &T::Key) -> Option<crate::UnixMillis> {
        let version = self.0.get(&name_of::<T>(key))?;
        live::<T>(version).map(|_| crate::UnixMillis(version.marker.0))
    }

    /// Lists the rows of a table.
    pub fn list<T: Table>(&self) -> impl Iterator<Item = (T::Key, T::Row)> {
        self.versions::<T>().filter_map(|(key, row, _)| Some((key, row?)))
    }

    /// Lists the rows of a table whose keys begin with `start`.
    pub fn starting_with<T: Table>(&self, start: &str) -> impl Iterator<Item = (T::Key, T::Row)> {
        let prefix = [T::SPEC.prefix, start].concat();
        let within = self.0.range(prefix.clone()..).take_while(move |(name, _)| name.starts_with(&prefix));
        within.filter_map(|(name, version)| {
            T::Key::parse(&name[T::SPEC.prefix.len()..]).zip(live::<T>(version))
        })
    }

    /// Lists the keys of a table's rows.
    pub fn keys<T: Table>(&self) -> impl Iterator<Item = T::Key> {
        self.list::<T>().map(|(key, _)| key)
    }

    /// Lists the rows and the tombstones of a table, each with its author.
    pub fn versions<T: Table>(&self) -> impl Iterator<Item = (T::Key, Option<T::Row>, PeerId)> {
        let from = self.0.range(T::SPEC.prefix.to_owned()..);
        let within = from.map_while(|(name, version)| Some((name.strip_prefix(T::SPEC.prefix)?, version)));
        within.filter_map(|(key, version)| Some((T::Key::parse(key)?, live::<T>(version), version.marker.1)))
    }

    /// Lists everything, by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &Version)> {
        self.0.iter().map(|(name, version)| (name.as_str(), version))
    }

    /// Returns the number of rows and tombstones.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns whether there is neither a row nor a tombstone.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Leaves out the guarded rows.
    #[must_use]
    pub fn open(mut self) -> Self {
        self.0.retain(|name, _| {
            Spec::of(name).is_some_and(|spec| matches!(spec.audience, Audience::Open | Audience::Public))
        });
        self
    }

    /// Returns whether a row is for `audience`.
    pub fn has_any_for(&self, audience: Audience) -> bool {
        self.0.keys().any(|name| Spec::of(name).is_some_and(|spec| spec.audience == audience))
    }

    /// Returns whether merging `other` would change nothing.
    pub fn includes(&self, other: &Self) -> bool {
        other.0.iter().all(|(name, theirs)| merged(name, self.0.get(name), theirs).is_none())
    }

    /// Merges `other` into these rows. Returns whether that has changed them.
    pub fn merge(&mut self, other: &Self) -> bool {
        let newer = other
            .0
            .iter()
            .filter_map(|(name, theirs)| Some((name.clone(), merged(name, self.0.get(name), theirs)?)));
        let newer = Vec::from_iter(newer);
        let has_changed = !newer.is_empty();
        self.0.extend(newer);
        has_changed
    }

    /// Encodes the rows (internals/wire-protocol.md#tables).
    pub fn encode(&self) -> Vec<u8> {
        let write =
            |to: RowWriter, (name, version): (&String, _)| write_version(to.bytes(name.as_bytes()), version);
        self.0.iter().fold(RowWriter::new(VERSION), write).finish()
    }

    /// Decodes rows; `None` if they are malformed.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let mut from = RowReader::new(bytes, VERSION)?;
        let mut rows = BTreeMap::new();
        while !from.is_empty() {
            rows.insert(std::str::from_utf8(from.bytes()?).ok()?.to_owned(), read_version(&mut from)?);
        }
        Some(Self(rows))
    }
}

pub(super) fn live<T: Table>(version: &Version) -> Option<T::Row> {
    (!version.val.is_empty()).then(|| T::Row::decode(&version.val))?
}

/// Returns what replaces `ours` when it meets `theirs`; `None` if it stays, or the table is unknown.
pub(super) fn merged(name: &str, ours: Option<&Version>, theirs: &Version) -> Option<Version> {
    let spec = Spec::of(name)?;
    let mut merged = ours.unwrap_or(theirs).clone();
    (spec.merge)(&mut merged, theirs.clone());
    (Some(&merged) != ours).then_some(merged)
}
