//! Floors, which stand in for the tombstones that were dropped (internals/tables.md#tombstones).

use super::{ALL, Rows, Spec, Tombstones, Version, rows::VERSION};
use crate::{
    PeerId,
    pinset::{RowReader, RowWriter},
};
use std::collections::BTreeMap;

/// Up to which time a peer has had the rows of each author in one table. If it lacks a row that is no later, that row was
/// deleted, so no tombstone is needed. An author that it has only heard of has the time 0.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Floor(pub BTreeMap<PeerId, u64>);

/// The floors of tables, by their prefixes.
pub type Floors = BTreeMap<&'static str, Floor>;

impl Floor {
    pub(crate) fn covers(&self, version: &Version) -> bool {
        self.0.get(&version.marker.1).is_some_and(|floor| version.marker.0 <= *floor)
    }

    /// Returns whether anything has changed.
    pub(super) fn raise(&mut self, to: &Self) -> bool {
        let before = self.clone();
        for (author, time) in &to.0 {
            let own = self.0.entry(*author).or_default();
            *own = (*own).max(*time);
        }
        *self != before
    }

    pub(super) fn highest(&self) -> u64 {
        self.0.values().copied().max().unwrap_or(0)
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let write = |to: RowWriter, (author, time): (&PeerId, &u64)| to.bytes(&author.to_bytes()).int(*time);
        self.0.iter().fold(RowWriter::new(VERSION), write).finish()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let mut from = RowReader::new(bytes, VERSION)?;
        let mut floor = BTreeMap::new();
        while !from.is_empty() {
            floor.insert(PeerId::from_bytes(from.bytes()?).ok()?, from.int()?);
        }
        Some(Self(floor))
    }
}

pub(super) fn write_floors(to: RowWriter, floors: &Floors) -> RowWriter {
    let write =
        |to: RowWriter, (table, floor): (&&str, &Floor)| to.bytes(table.as_bytes()).bytes(&floor.encode());
    floors.iter().fold(to.int(floors.len() as u64), write)
}

/// Leaves out the floors of unknown tables, and of those that keep their tombstones.
pub(super) fn read_floors(from: &mut RowReader<'_>) -> Option<Floors> {
    let mut floors = Floors::new();
    for _ in 0..from.int()? {
        let prefix = from.bytes()?;
        let floor = Floor::decode(from.bytes()?)?;
        floors.extend(
            dropping().find(|spec| spec.prefix.as_bytes() == prefix).map(|spec| (spec.prefix, floor)),
        );
    }
    Some(floors)
}

/// Lists the tables that have a floor.
pub(super) fn dropping() -> impl Iterator<Item = &'static Spec> {
    ALL.iter().filter(|spec| spec.tombstones == Tombstones::Dropped)
}

/// Returns whether a peer with these floors that lacks the row has seen it deleted.
pub(super) fn is_covered(floors: &Floors, name: &str, version: &Version) -> bool {
    Spec::of(name).and_then(|spec| floors.get(spec.prefix)).is_some_and(|floor| floor.covers(version))
}

/// Returns those of `ours` that a peer with `theirs` and `floors` has seen deleted. Our tombstones stay until we have the
/// floor, or a third peer could bring their rows back.
pub(super) fn gone(ours: &Rows, theirs: &Rows, floors: &Floors) -> Rows {
    let is_gone = |(name, version): &(&str, &Version)| {
        !version.val.is_empty() && !theirs.0.contains_key(*name) && is_covered(floors, name, version)
    };
    ours.iter().filter(is_gone).map(|(name, version)| (name.to_owned(), version.clone())).collect()
}
