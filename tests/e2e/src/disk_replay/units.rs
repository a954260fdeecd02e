//! Splits events into units (changes that a power cut can lose independently), and determines when each became durable.

use super::{
    cut::NameModel,
    event::{Change, Event, EventKind, Inode, Position},
};
use std::collections::{BTreeMap, HashMap};

/// The kind of file system change in a [`Unit`].
#[derive(Debug, Clone, Copy)]
pub(super) enum UnitKind<'a> {
    Write { inode: Inode, offset: u64, data: &'a [u8] },
    Resize { inode: Inode, len: u64 },
    Names { changes: &'a [Change], folder: Option<Inode> },
}

/// An atomic file system change: a power cut either keeps all of it or loses all of it.
#[derive(Debug, Clone)]
pub(super) struct Unit<'a> {
    pub(super) start: Position,
    pub(super) kind: UnitKind<'a>,
    /// The trace position at which a completed sync made this change durable; `None` if it was never synced.
    pub(super) durable_at: Option<Position>,
}

impl Unit<'_> {
    /// Returns this unit's changes to directory entries.
    pub(super) fn changes(&self) -> impl Iterator<Item = &Change> {
        let (changes, folder) = match self.kind {
            UnitKind::Names { changes, folder } => (changes, folder),
            _ => (&[][..], None),
        };
        changes.iter().filter(move |change| folder.is_none_or(|folder| folder == change.folder))
    }

    /// Returns the file that this unit changes.
    pub(super) fn file(&self) -> Option<Inode> {
        match self.kind {
            UnitKind::Write { inode, .. } | UnitKind::Resize { inode, .. } => Some(inode),
            UnitKind::Names { .. } => None,
        }
    }
}

/// Splits `events` into atomic changes ([`Unit`]s), ordered by start position, and finds the sync that makes each
/// change durable.
pub(super) fn units(events: &[Event], model: NameModel) -> Vec<Unit<'_>> {
    let mut units = Vec::new();
    let mut ends = Vec::new();
    for event in events {
        let mut push = |kind, durable_at| {
            units.push(Unit { start: event.start, kind, durable_at });
            ends.push(event.end);
        };
        match &event.kind {
            EventKind::Write { inode, offset, data, synced } => {
                let durable_at = if *synced { event.end } else { None };
                push(UnitKind::Write { inode: *inode, offset: *offset, data }, durable_at);
            }
            EventKind::Resize { inode, len } => push(UnitKind::Resize { inode: *inode, len: *len }, None),
            EventKind::Names(changes) => match model {
                NameModel::Ext4Ordered => push(UnitKind::Names { changes, folder: None }, None),
                NameModel::Strict => {
                    let mut folders: Vec<Inode> = changes.iter().map(|change| change.folder).collect();
                    folders.dedup();
                    for folder in folders {
                        push(UnitKind::Names { changes, folder: Some(folder) }, None);
                    }
                }
            },
            EventKind::Sync { .. } | EventKind::SyncAll => {}
        }
    }
    mark(&mut units, &ends, events, model);
    units
}

/// The set of changes that a sync makes durable: the changes to one inode or, under [`NameModel::Ext4Ordered`], all
/// directory changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
enum Domain {
    Of(Inode),
    AllNames,
}

fn mark(units: &mut [Unit<'_>], ends: &[Option<Position>], events: &[Event], model: NameModel) {
    let mut waiting: HashMap<Domain, Vec<usize>> = HashMap::new();
    for (index, unit) in units.iter().enumerate() {
        let domain = match unit.kind {
            UnitKind::Write { inode, .. } | UnitKind::Resize { inode, .. } => Domain::Of(inode),
            UnitKind::Names { folder: Some(folder), .. } => Domain::Of(folder),
            UnitKind::Names { folder: None, .. } => Domain::AllNames,
        };
        waiting.entry(domain).or_default().push(index);
    }
    // Sort the syncs by completion: a change becomes durable as soon as the first sync that covers it returns.
    let mut syncs: BTreeMap<(Position, Position), Option<Inode>> = BTreeMap::new();
    for event in events {
        match (&event.kind, event.end) {
            (EventKind::Sync { inode }, Some(end)) => syncs.insert((end, event.start), Some(*inode)),
            (EventKind::SyncAll, Some(end)) => syncs.insert((end, event.start), None),
            _ => None,
        };
    }
    for ((end, start), inode) in syncs {
        let mut cover = |indexes: &mut Vec<usize>| {
            indexes.retain(|index| {
                let covered = ends[*index].is_some_and(|end| end < start);
                if covered && units[*index].durable_at.is_none() {
                    units[*index].durable_at = Some(end);
                }
                !covered
            });
        };
        match inode {
            None => waiting.values_mut().for_each(&mut cover),
            Some(inode) => {
                waiting.get_mut(&Domain::Of(inode)).into_iter().for_each(&mut cover);
                if model == NameModel::Ext4Ordered {
                    waiting.get_mut(&Domain::AllNames).into_iter().for_each(&mut cover);
                }
            }
        }
    }
}
