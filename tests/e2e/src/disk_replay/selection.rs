//! Decides which of the unsynced changes survive a power cut.

use super::{
    cut::{Cut, Loss, NameModel},
    event::{Change, Inode},
    namespace::Namespace,
    units::{Unit, UnitKind},
};
use cluster_testkit::dice::Dice;
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

/// The disk's sector size in bytes. A sector is written atomically.
const SECTOR: u64 = 512;

/// A file modification that survived the power cut.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Piece<'a> {
    Write {
        offset: u64,
        data: &'a [u8],
    },
    Resize {
        len: u64,
    },
    /// The file grew to at least this length, but the bytes were not written.
    Grow {
        len: u64,
    },
}

/// All changes that survived the power cut.
#[derive(Debug)]
pub(super) struct Selection<'a> {
    pub(super) names: Namespace,
    pub(super) pieces: BTreeMap<Inode, Vec<Piece<'a>>>,
}

/// Decides which changes survive, among those that had started before the cut.
pub(super) fn select<'a>(units: &[Unit<'a>], base: &Namespace, cut: &Cut) -> Selection<'a> {
    let mut dice = Dice::new(cut.seed);
    let begun: Vec<&Unit<'a>> = units.iter().filter(|unit| unit.start <= cut.position).collect();
    let is_durable = |unit: &Unit<'_>| unit.durable_at.is_some_and(|at| at <= cut.position);

    let kept_names = kept_names(&begun, &is_durable, cut, &mut dice);
    let mut names = base.clone();
    for unit in begun.iter().zip(&kept_names).filter(|(_, kept)| **kept).map(|(unit, _)| unit) {
        unit.changes().for_each(|change| names.apply(change));
    }
    let torn =
        if cut.loss == Loss::Torn { choose_torn(&begun, &is_durable, &mut names, &mut dice) } else { None };

    let percent = [15, 50, 85][dice.index(3)];
    let mut selection = Selection { names, pieces: BTreeMap::new() };
    let mut length_seen: BTreeMap<Inode, u64> = BTreeMap::new();
    for (index, unit) in begun.iter().enumerate() {
        let Some(inode) = unit.file() else { continue };
        let pieces = selection.pieces.entry(inode).or_default();
        let seen = length_seen.entry(inode).or_default();
        *seen = match unit.kind {
            UnitKind::Write { offset, data, .. } => (*seen).max(offset + data.len() as u64),
            UnitKind::Resize { len, .. } => len,
            UnitKind::Names { .. } => *seen,
        };
        if is_durable(unit) || cut.loss == Loss::Nothing {
            pieces.extend(whole(unit));
            continue;
        }
        match (cut.loss, torn) {
            (Loss::Torn, Some(torn)) if torn.inode == inode && index < torn.unit => {
                pieces.extend(whole(unit))
            }
            (Loss::Torn, Some(torn)) if index == torn.unit => pieces.extend(beginning(unit, &mut dice)),
            (Loss::Reordered, _) => reorder(unit, percent, *seen, pieces, &mut dice),
            _ => {}
        }
    }
    selection
}

/// Lists the directory changes that had started before the power cut but were not yet durable.
pub(super) fn open_names(units: &[Unit<'_>], cut: &Cut) -> Vec<Change> {
    let is_open =
        |unit: &&Unit<'_>| unit.start <= cut.position && unit.durable_at.is_none_or(|at| at > cut.position);
    units.iter().filter(is_open).flat_map(|unit| unit.changes().cloned().collect::<Vec<_>>()).collect()
}

fn kept_names(
    begun: &[&Unit<'_>],
    is_durable: &impl Fn(&Unit<'_>) -> bool,
    cut: &Cut,
    dice: &mut Dice,
) -> Vec<bool> {
    let open: Vec<usize> = (0..begun.len())
        .filter(|index| begun[*index].file().is_none() && !is_durable(begun[*index]))
        .collect();
    let lucky: BTreeSet<usize> = match (cut.loss, cut.names) {
        (Loss::Dropped | Loss::Torn, _) => BTreeSet::new(),
        (Loss::Nothing, _) => open.iter().copied().collect(),
        (Loss::Reordered, NameModel::Ext4Ordered) => {
            let prefix = dice.index(open.len() + 1);
            open[..prefix].iter().copied().collect()
        }
        (Loss::Reordered, NameModel::Strict) => open.iter().copied().filter(|_| dice.chance(50)).collect(),
    };
    let kept = |(index, unit): (usize, &&Unit<'_>)| {
        unit.file().is_none() && (is_durable(unit) || lucky.contains(&index))
    };
    begun.iter().enumerate().map(kept).collect()
}

#[derive(Debug, Clone, Copy)]
struct Torn {
    inode: Inode,
    /// Index of the torn change, which survives only in part.
    unit: usize,
}

/// Picks the unsynced change to tear for [`Loss::Torn`]. Its file keeps all earlier changes and part of the torn
/// change. Only files reachable through `names` are candidates. If there is no candidate then, with 50% probability,
/// applies all unsynced directory changes to `names` and tries again.
fn choose_torn(
    begun: &[&Unit<'_>],
    is_durable: &impl Fn(&Unit<'_>) -> bool,
    names: &mut Namespace,
    dice: &mut Dice,
) -> Option<Torn> {
    let mut open: BTreeMap<Inode, Vec<usize>> = BTreeMap::new();
    for (index, unit) in begun.iter().enumerate() {
        if let Some(inode) = unit.file().filter(|_| !is_durable(unit)) {
            open.entry(inode).or_default().push(index);
        }
    }
    let named = |names: &Namespace| {
        let reachable = reachable(names);
        open.keys().copied().filter(|inode| reachable.contains(inode)).collect::<Vec<_>>()
    };
    let mut candidates = named(names);
    if candidates.is_empty() && dice.chance(50) {
        begun.iter().flat_map(|unit| unit.changes()).for_each(|change| names.apply(change));
        candidates = named(names);
    }
    let inode = *candidates.get(dice.index(candidates.len()))?;
    let units = &open[&inode];
    let back = if dice.chance(60) { 0 } else { dice.index(units.len()) };
    Some(Torn { inode, unit: units[units.len() - 1 - back] })
}

fn reachable(names: &Namespace) -> BTreeSet<Inode> {
    let mut reachable = BTreeSet::new();
    let mut open = vec![super::namespace::ROOT];
    while let Some(folder) = open.pop() {
        for (_, inode) in names.entries(folder) {
            if reachable.insert(inode) {
                open.push(inode);
            }
        }
    }
    reachable
}

fn whole<'a>(unit: &Unit<'a>) -> Option<Piece<'a>> {
    match unit.kind {
        UnitKind::Write { offset, data, .. } => Some(Piece::Write { offset, data }),
        UnitKind::Resize { len, .. } => Some(Piece::Resize { len }),
        UnitKind::Names { .. } => None,
    }
}

/// Returns a random prefix of a write. Half of the time, the end is rounded down to a sector boundary.
fn beginning<'a>(unit: &Unit<'a>, dice: &mut Dice) -> Option<Piece<'a>> {
    let UnitKind::Write { offset, data, .. } = unit.kind else { return whole(unit) };
    let mut end = dice.below(data.len() as u64 + 1);
    if dice.chance(50) {
        end = ((offset + end) / SECTOR * SECTOR).saturating_sub(offset);
    }
    let end = usize::try_from(end).unwrap_or(data.len());
    Some(Piece::Write { offset, data: &data[..end] })
}

fn reorder<'a>(unit: &Unit<'a>, percent: u64, seen: u64, pieces: &mut Vec<Piece<'a>>, dice: &mut Dice) {
    match unit.kind {
        UnitKind::Write { offset, data, .. } => {
            let by_sector = dice.chance(40);
            let all = dice.chance(percent);
            for range in sectors(offset, data.len()) {
                if if by_sector { dice.chance(percent) } else { all } {
                    let offset = offset + range.start as u64;
                    pieces.push(Piece::Write { offset, data: &data[range] });
                }
            }
        }
        _ if dice.chance(percent) => pieces.extend(whole(unit)),
        _ => {}
    }
    if dice.chance(10) {
        pieces.push(Piece::Grow { len: seen });
    }
}

/// Splits a write at sector boundaries.
fn sectors(offset: u64, len: usize) -> Vec<Range<usize>> {
    let mut ranges = Vec::new();
    let mut start = 0;
    while start < len {
        let in_sector = usize::try_from((offset + start as u64) % SECTOR).unwrap_or(0);
        let end = len.min(start + 512 - in_sector);
        ranges.push(start..end);
        start = end;
    }
    ranges
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sectors_begin_at_their_borders() {
        assert_eq!(sectors(500, 600), [0..12, 12..524, 524..600]);
        assert_eq!(sectors(1024, 512), vec![0..512]);
        assert_eq!(sectors(7, 0), Vec::<Range<usize>>::new());
    }
}
