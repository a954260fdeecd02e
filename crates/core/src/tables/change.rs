//! A change of the tables, which is stored whole or not at all.

use super::{
    ALL, Rows, Spec, Tombstones, Version,
    rows::{VERSION, merged},
    stored,
};
use crate::{
    PeerId,
    pinset::{RowReader, RowWriter, Staged},
    ports::datastore::{Datastore, Durability, Snapshot, StoreError},
};
use std::collections::BTreeMap;

/// Up to which time a peer has had the rows of each author in one table. If it lacks a row that is no later, that row was
/// deleted, so no tombstone is needed. An author that it has only heard of has the time 0.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Floor(pub BTreeMap<PeerId, u64>);

/// The floors of tables, by their prefixes.
pub type Floors = BTreeMap<&'static str, Floor>;

impl Floor {
    pub(super) fn covers(&self, version: &Version) -> bool {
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

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let (mut from, mut floor) = (RowReader::new(bytes, VERSION)?, BTreeMap::new());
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
        let (prefix, floor) = (from.bytes()?, Floor::decode(from.bytes()?)?);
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

/// A change of the tables. Making it twice does no harm.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Change {
    /// Rows and tombstones to merge.
    pub rows: Rows,
    /// Rows that another peer has deleted, and whose tombstones it has dropped. They go unless they have changed since.
    pub gone: Rows,
    /// Floors to raise. Only a peer that has all rows below a floor may take it.
    pub floors: Floors,
}

impl From<Rows> for Change {
    fn from(rows: Rows) -> Self {
        Self { rows, ..Self::default() }
    }
}

impl Change {
    /// Returns whether there is nothing to do.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Stages the change.
    ///
    /// # Errors
    /// When the store fails.
    pub fn stage(&self, staged: &mut Staged) -> Result<(), StoreError> {
        for spec in ALL {
            let mut floor = stored::staged_floor(staged, spec)?;
            let mut raised = self.floors.get(spec.prefix).cloned().unwrap_or_default();
            let is_ours =
                |(name, _): &(&str, &Version)| Spec::of(name).is_some_and(|of| of.prefix == spec.prefix);
            for (name, theirs) in self.rows.iter().filter(is_ours) {
                let ours = stored::staged_version(staged, name)?;
                if let Some(new) = merged(name, ours.as_ref(), theirs)
                    && (ours.is_some() || !floor.covers(theirs))
                {
                    stored::replace(staged, name, ours.as_ref(), Some(&new))?;
                }
                // A tombstone can go only if the floor covers the row that it replaced, whoever wrote that.
                raised.0.entry(theirs.marker.1).or_default();
            }
            for (name, gone) in self.gone.iter().filter(is_ours) {
                if stored::staged_version(staged, name)?.as_ref() == Some(gone) {
                    stored::replace(staged, name, Some(gone), None)?;
                }
            }
            if spec.tombstones == Tombstones::Dropped && floor.raise(&raised) {
                stored::put_floor(staged, spec, &floor);
            }
            if self.floors.contains_key(spec.prefix) {
                stored::drop_tombstones(staged, spec, &floor)?;
            }
        }
        Ok(())
    }

    /// Returns whether the rows and the floors are in the store, or were overtaken there.
    ///
    /// # Errors
    /// When the store fails.
    pub fn is_stored(&self, view: &dyn Snapshot) -> Result<bool, StoreError> {
        for (name, theirs) in self.rows.iter() {
            if merged(name, stored::version(view, name)?.as_ref(), theirs).is_some() {
                return Ok(false);
            }
        }
        let mut floors = stored::floors(view)?;
        Ok(self.floors.iter().all(|(table, floor)| !floors.entry(table).or_default().raise(floor)))
    }

    /// Reads all tables of a store, also of one that has not been migrated, as the change that brings them into another.
    ///
    /// # Errors
    /// When the store fails.
    pub fn of_store(view: &dyn Snapshot) -> Result<Self, StoreError> {
        let rows = stored::facts_of_0_3(view)?.map_or_else(|| stored::all_rows(view), Ok)?;
        Ok(Self { rows, gone: Rows::default(), floors: stored::floors(view)? })
    }

    /// Makes the change in a store to which nothing else writes. If it has floors, it must have all rows below them.
    ///
    /// # Errors
    /// When the store fails.
    pub fn store(mut self, store: &dyn Datastore) -> Result<(), StoreError> {
        if self.is_empty() {
            return Ok(());
        }
        let mut staged = Staged::new(store.snapshot()?);
        self.gone = gone(&stored::all_rows(staged.committed())?, &self.rows, &self.floors);
        self.stage(&mut staged)?;
        store.commit(staged.take(), Durability::Flushed)
    }

    /// Encodes the rows and the floors, for Raft's log. No member has rows that are gone, as all drop tombstones together.
    pub fn encode(&self) -> Vec<u8> {
        write_floors(RowWriter::new(VERSION), &self.floors).raw(&self.rows.encode()).finish()
    }

    /// Decodes a change; `None` if it is malformed.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let mut from = RowReader::new(bytes, VERSION)?;
        Some(Self {
            floors: read_floors(&mut from)?,
            rows: Rows::decode(from.rest())?,
            gone: Rows::default(),
        })
    }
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
