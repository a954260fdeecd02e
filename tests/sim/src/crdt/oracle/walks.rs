//! The oracle's model of DAG walks, in which a replica follows links to fetch missing blocks.

use super::Name;
use std::collections::{BTreeMap, BTreeSet};

/// A DAG walk in progress. It ends when the replica has every block reachable from `root`. If it has met a block that
/// another walk found, it also waits for that walk, even for blocks that are not reachable from `root`.
#[derive(Debug, Clone, Copy)]
struct Walk {
    root: Name,
    /// Whether the walk is part of the initial fetch, that is, it began when the replica had no heads.
    first: bool,
}

/// The DAG walks of one replica. They are tracked only until its initial fetch has finished, because later
/// walks do not affect the expected state.
#[derive(Debug, Clone, Default)]
pub(super) struct Walks {
    has_heads: bool,
    open: BTreeMap<u64, Walk>,
    begun: u64,
    /// Maps each missing block to the first walk that found a link to it.
    missing: BTreeMap<Name, u64>,
    /// For each block that has arrived, the walk that found it, and its links.
    found: BTreeMap<Name, (u64, Vec<Name>)>,
}

impl Walks {
    /// Makes the model of a replica that has no open walk.
    pub(super) fn none(has_heads: bool) -> Self {
        Self { has_heads, ..Self::default() }
    }

    /// Records the arrival of a new block. If the walk that found it is part of the initial fetch, returns
    /// the walk's root.
    pub(super) fn find(&mut self, name: Name, links: &[Name], known: &BTreeSet<Name>) -> Option<Name> {
        if self.has_heads && self.open.is_empty() {
            return None;
        }
        let walk = self.missing.remove(&name).unwrap_or_else(|| {
            self.begun += 1;
            let first = !self.has_heads && self.open.values().all(|walk| walk.first);
            self.open.insert(self.begun, Walk { root: name, first });
            self.begun
        });
        for link in links.iter().filter(|link| !known.contains(*link)) {
            self.missing.entry(*link).or_insert(walk);
        }
        self.found.insert(name, (walk, links.to_vec()));
        self.open.get(&walk).filter(|walk| walk.first).map(|walk| walk.root)
    }

    /// Removes the walks whose blocks have all arrived. Returns whether the initial fetch is still in
    /// progress.
    pub(super) fn end(&mut self, known: &BTreeSet<Name>) -> bool {
        let ended: Vec<u64> = self.open.keys().copied().filter(|walk| self.is_done(*walk, known)).collect();
        self.has_heads |= !ended.is_empty();
        self.open.retain(|number, _| !ended.contains(number));
        let first = self.open.values().any(|walk| walk.first);
        if self.has_heads && !first {
            *self = Self { has_heads: true, ..Self::default() };
        }
        first
    }

    /// Records that the replica now has a head, because it has written a block itself.
    pub(super) fn on_own_head(&mut self) {
        self.has_heads = true;
    }

    /// Returns whether no block is missing for `walk`, nor for any walk that it waits for.
    fn is_done(&self, walk: u64, known: &BTreeSet<Name>) -> bool {
        let mut seen = BTreeSet::new();
        let mut left = vec![walk];
        while let Some(walk) = left.pop() {
            if !self.open.contains_key(&walk) || !seen.insert(walk) {
                continue;
            }
            for link in self.found.values().filter(|(by, _)| *by == walk).flat_map(|(_, links)| links) {
                if !known.contains(link) {
                    return false;
                }
                left.extend(self.found.get(link).map(|(by, _)| *by));
            }
        }
        true
    }

    /// Returns the root blocks of all walks in progress.
    pub(super) fn roots(&self) -> BTreeSet<Name> {
        self.open.values().map(|walk| walk.root).collect()
    }

    /// Returns whether an unfinished walk of the initial fetch started at one of `roots`.
    pub(super) fn is_first_from(&self, roots: &BTreeSet<Name>) -> bool {
        self.open.values().any(|walk| walk.first && roots.contains(&walk.root))
    }
}
