//! A change of the tables, which is stored whole or not at all.

use super::{
    ALL, Floors, Rows, Spec, Tombstones, Version,
    floor::{gone, read_floors, write_floors},
    rows::{VERSION, merged},
    stored,
};
use crate::{
    pinset::{RowReader, RowWriter, Staged, events},
    ports::datastore::{Datastore, Durability, Snapshot, StoreError, Tree},
};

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

    /// Stages the change. Returns its entries for the change feed.
    ///
    /// # Errors
    /// When the store fails.
    pub fn stage(&self, staged: &mut Staged) -> Result<Vec<events::Change>, StoreError> {
        let mut feed = Vec::new();
        for spec in ALL {
            let is_ours =
                |(name, _): &(&str, &Version)| Spec::of(name).is_some_and(|of| of.prefix == spec.prefix);
            if !self.floors.contains_key(spec.prefix)
                && !self.rows.iter().chain(self.gone.iter()).any(|row| is_ours(&row))
            {
                continue;
            }
            let mut floor = stored::staged_floor(staged, spec)?;
            let mut raised = self.floors.get(spec.prefix).cloned().unwrap_or_default();
            for (name, theirs) in self.rows.iter().filter(is_ours) {
                let ours = super::staged_version(staged, name)?;
                if let Some(new) = merged(name, ours.as_ref(), theirs)
                    && (ours.is_some() || !floor.covers(theirs))
                {
                    feed.extend(stored::replace(staged, name, ours.as_ref(), Some(&new))?);
                }
                // A tombstone can go only if the floor covers the row that it replaced, whoever wrote that.
                raised.0.entry(theirs.marker.1).or_default();
            }
            for (name, gone) in self.gone.iter().filter(is_ours) {
                if super::staged_version(staged, name)?.as_ref() == Some(gone) {
                    feed.extend(stored::replace(staged, name, Some(gone), None)?);
                }
            }
            if spec.tombstones == Tombstones::Dropped && floor.raise(&raised) {
                stored::put_floor(staged, spec, &floor);
            }
            if self.floors.contains_key(spec.prefix) {
                stored::drop_tombstones(staged, spec, &floor)?;
            }
        }
        Ok(feed)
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

/// Moves the rows out of the one row in which 0.3.0 has kept them.
pub(crate) fn split_facts(staged: &mut Staged) -> Result<(), StoreError> {
    let rows = stored::facts_of_0_3(staged.committed())?;
    staged.delete(Tree::Requests, stored::FACTS_OF_0_3.to_vec());
    Change::from(rows.unwrap_or_default()).stage(staged).map(drop)
}
