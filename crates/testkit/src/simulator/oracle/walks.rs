//! The oracle's model of DAG walks, in which a replica follows links to fetch missing blocks.

use super::Name;
use std::collections::{BTreeMap, BTreeSet};

/// A DAG walk in progress. It ends when the replica has every block reachable from `root`.
#[derive(Debug, Clone, Copy)]
struct Walk {
    root: Name,
    /// Whether the walk is part of the initial fetch, that is, it began when the replica had no heads.
    first: bool,
}

/// The DAG walks of one replica. They are tracked only until its initial fetch has finished, because later
/// walks do not affect the expected state.
#[derive(Debug, Default)]
pub(super) struct Walks {
    has_heads: bool,
    open: BTreeMap<u64, Walk>,
    begun: u64,
    /// Maps each missing block to the first walk that found a link to it.
    missing: BTreeMap<Name, u64>,
    links: BTreeMap<Name, Vec<Name>>,
}

impl Walks {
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
        self.links.insert(name, links.to_vec());
        self.open.get(&walk).filter(|walk| walk.first).map(|walk| walk.root)
    }

    /// Removes the walks whose blocks have all arrived. Returns whether the initial fetch is still in
    /// progress.
    pub(super) fn end(&mut self, known: &BTreeSet<Name>) -> bool {
        let ended: Vec<u64> =
            self.open.iter().filter(|(_, walk)| self.is_whole(walk.root, known)).map(|(n, _)| *n).collect();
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

    /// Returns whether every block reachable from `root` is in `known`. Stops at blocks that the replica wrote itself,
    /// because their ancestors are always known.
    fn is_whole(&self, root: Name, known: &BTreeSet<Name>) -> bool {
        let (mut seen, mut left) = (BTreeSet::new(), vec![root]);
        while let Some(name) = left.pop() {
            if !known.contains(&name) {
                return false;
            }
            if seen.insert(name) {
                left.extend(self.links.get(&name).into_iter().flatten());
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
