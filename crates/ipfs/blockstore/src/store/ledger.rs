//! The ledger lists the blocks of each pack, and says of each how many pins need it, or since when none does
//! (`docs/internals/adr/0016-reference-counted-garbage-collection.md`).
//!
//! Blocks that were added together lie together, so a pin or an unpin changes one row for dozens of blocks.

use super::{
    Result, index_failed, pages,
    rows::{self, LEDGER, Place, VERSION},
};
use cluster_core::{
    garbage::{BlockKind, BlockOrigin},
    pinset::{RowReader, RowWriter},
    ports::{
        Datastore,
        datastore::{Batch, Cursor, MAX_PAGE},
    },
};
use std::collections::{BTreeMap, btree_map};

/// How many blocks share a row. Part of the format.
const PER_ROW: u64 = 64;

/// The first byte of an entry has its use in these bits, and its source in the others. Up to format 4, those are 0.
const USE_BITS: u8 = 0x0f;
const FOUND: u8 = 0x10;
const FOUND_WITH_LINKS: u8 = 0x20;

/// What a block is stored for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Use {
    /// No counted pin needs it, but an upload or another pin did when it was last looked at.
    Held,
    /// So many counted pins need it; at least one.
    Pins(u64),
    /// No counted pin has needed it since this [stamp](super::PendingUpkeep::stamp).
    Unpinned(u64),
}

/// The [origin](BlockOrigin) of a block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    Stored,
    /// Nearly all bytes are in blocks without links, which need not be read to find out what belongs together.
    Found {
        may_link: bool,
    },
}

/// A block that the index points to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Entry {
    /// Where its record begins.
    pub(super) offset: u64,
    /// Length of its record.
    pub(super) size: u64,
    pub(super) used: Use,
    pub(super) source: Source,
}

impl Entry {
    /// Returns the block's kind. `is_kept` says whether anything but a counted pin needs it.
    pub(super) fn kind(self, is_kept: bool) -> BlockKind {
        let origin = match self.source {
            Source::Stored => BlockOrigin::Stored,
            Source::Found { .. } => BlockOrigin::Found,
        };
        BlockKind::of(is_kept || matches!(self.used, Use::Pins(_)), origin)
    }

    /// Returns the kind that the block had when it was last looked at.
    pub(super) fn last_kind(self) -> BlockKind {
        self.kind(self.used == Use::Held)
    }

    /// Returns whether, as this entry replaces `old`, an unclaimed block may come to link to one that passes for garbage.
    pub(super) fn may_expose_links(self, old: Option<Self>) -> bool {
        let is_unclaimed = |entry: Self| entry.last_kind() == BlockKind::Unclaimed;
        let becomes_unclaimed = is_unclaimed(self) && !old.is_some_and(is_unclaimed);
        let is_given_up =
            self.source == Source::Stored && old.is_some_and(|old| old.source != Source::Stored);
        becomes_unclaimed || is_given_up
    }
}

type Entries = Vec<Option<Entry>>;

/// The rows that were used since the last commit, by pack and number.
#[derive(Default)]
pub(super) struct Ledger(BTreeMap<(u64, u64), Row>);

struct Row {
    entries: Entries,
    is_changed: bool,
}

impl Ledger {
    pub(super) fn get(&mut self, index: &dyn Datastore, place: Place) -> Result<Option<Entry>> {
        Ok(self.row(index, place)?.entries.get((place.ordinal % PER_ROW) as usize).copied().flatten())
    }

    pub(super) fn set(&mut self, index: &dyn Datastore, place: Place, entry: Option<Entry>) -> Result<()> {
        let row = self.row(index, place)?;
        let within = (place.ordinal % PER_ROW) as usize;
        row.entries.resize(row.entries.len().max(within + 1), None);
        (row.entries[within], row.is_changed) = (entry, true);
        Ok(())
    }

    fn row(&mut self, index: &dyn Datastore, place: Place) -> Result<&mut Row> {
        Ok(match self.0.entry((place.pack, place.ordinal / PER_ROW)) {
            btree_map::Entry::Occupied(row) => row.into_mut(),
            btree_map::Entry::Vacant(row) => {
                let stored = index.snapshot().and_then(|view| view.get(LEDGER, &key(*row.key())));
                let entries = stored.map_err(index_failed)?.map_or(Ok(Vec::new()), |row| decode(&row))?;
                row.insert(Row { entries, is_changed: false })
            }
        })
    }

    /// Moves the changes into `batch`.
    pub(super) fn write(&mut self, batch: &mut Batch) {
        for (number, row) in std::mem::take(&mut self.0).into_iter().filter(|(_, row)| row.is_changed) {
            match row.entries.iter().any(Option::is_some) {
                true => batch.put(LEDGER, key(number), encode(&row.entries)),
                false => batch.delete(LEDGER, key(number)),
            }
        }
    }
}

/// Reads the committed entries of a pack.
pub(super) fn of_pack(index: &dyn Datastore, pack: u64) -> Result<Vec<(Place, Entry)>> {
    let mut found = Vec::new();
    let prefix = pack.to_be_bytes();
    for page in pages(index, Cursor::prefix(LEDGER, &prefix), MAX_PAGE) {
        for (key, row) in page? {
            let ordinals = rows::number_in(&key[prefix.len()..])? * PER_ROW..;
            let entries = ordinals.zip(decode(&row)?);
            found.extend(entries.filter_map(|(ordinal, entry)| Some((Place { pack, ordinal }, entry?))));
        }
    }
    Ok(found)
}

fn key((pack, row): (u64, u64)) -> Vec<u8> {
    [pack, row].map(u64::to_be_bytes).concat()
}

fn encode(entries: &Entries) -> Vec<u8> {
    let add = |row: RowWriter, entry: &Option<Entry>| {
        let Some(entry) = entry else { return row.byte(0) };
        let source = match entry.source {
            Source::Stored => 0,
            Source::Found { may_link: false } => FOUND,
            Source::Found { may_link: true } => FOUND_WITH_LINKS,
        };
        let row = match entry.used {
            Use::Held => row.byte(source | 1),
            Use::Pins(count) => row.byte(source | 2).int(count),
            Use::Unpinned(stamp) => row.byte(source | 3).int(stamp),
        };
        row.int(entry.offset).int(entry.size)
    };
    entries.iter().fold(RowWriter::new(VERSION), add).finish()
}

fn decode(row: &[u8]) -> Result<Entries> {
    let next = |row: &mut RowReader<'_>| {
        let first = row.byte()?;
        let source = match first & !USE_BITS {
            0 => Source::Stored,
            FOUND => Source::Found { may_link: false },
            FOUND_WITH_LINKS => Source::Found { may_link: true },
            _ => return None,
        };
        let used = match first & USE_BITS {
            0 => return Some(None),
            1 => Use::Held,
            2 => Use::Pins(row.int()?),
            3 => Use::Unpinned(row.int()?),
            _ => return None,
        };
        Some(Some(Entry { used, source, offset: row.int()?, size: row.int()? }))
    };
    rows::decode(row, |row| std::iter::from_fn(|| (!row.is_empty()).then(|| next(row))).collect())
}
