//! The oracle's model of one replica.

mod adopting;

pub(in crate::crdt) use adopting::Claims;

use super::{BlockContent, Name, walks::Walks};
use anyhow::{Result, bail, ensure};
use cluster_core::ports::consensus::{OperationKind, Precondition};
use std::collections::{BTreeMap, BTreeSet};

/// A change that a replica has accepted but not yet put into a block.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Waiting {
    Add(Vec<u8>),
    Remove(Removal),
}

/// The removal of a key.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
struct Removal {
    /// The blocks that added the key, and whose additions this removal cancels.
    observed: BTreeSet<Name>,
    /// The root blocks of the DAG walks that were in progress when the key was removed. (A walk fetches all
    /// missing ancestors of its root.) If such a walk is part of the initial fetch of the DAG, begun when the
    /// replica had no heads, the removal also cancels any addition of the key that the walk finds later.
    roots: BTreeSet<Name>,
}

/// One version of a pin in the CRDT: its priority and its encoded value.
type Add = (u64, Vec<u8>);

/// A completed request, remembered by its request ID. A later request with the same ID, kind and precondition is a
/// retry and gets the same result. Any other reuse of the ID is rejected.
#[derive(Debug, Clone)]
pub(super) struct Past {
    pub(super) kind: OperationKind,
    pub(super) precondition: Precondition,
    pub(super) value: Vec<u8>,
}

/// The expected durable state of one replica.
#[derive(Debug, Clone, Default)]
pub(in crate::crdt) struct Model {
    known: BTreeSet<Name>,
    /// The blocks that this replica has written. A restored backup forgets the later ones.
    pub(in crate::crdt) written: BTreeSet<Name>,
    /// The highest priority among the blocks merged so far.
    highest: u64,
    /// The live (not tombstoned) additions of each key, indexed by the block that made them.
    adds: BTreeMap<Vec<u8>, BTreeMap<Name, Add>>,
    tombstones: BTreeSet<(Vec<u8>, Name)>,
    waiting: BTreeMap<Vec<u8>, Waiting>,
    walks: Walks,
    /// For each key whose removal has already been published in a block, the [`Removal::roots`]. Kept because
    /// the removal must also cancel additions that the unfinished initial fetch finds later.
    open: BTreeMap<Vec<u8>, BTreeSet<Name>>,
    pub(super) past: BTreeMap<String, Past>,
}

impl Model {
    /// Returns the IDs of the blocks that this replica has merged.
    pub(in crate::crdt) fn known(&self) -> &BTreeSet<Name> {
        &self.known
    }

    pub(in crate::crdt) fn tombstones(&self) -> &BTreeSet<(Vec<u8>, Name)> {
        &self.tombstones
    }

    /// Iterates over the live (not tombstoned) additions, as `(key, block, (priority, value))`.
    pub(in crate::crdt) fn adds(&self) -> impl Iterator<Item = (&Vec<u8>, &Name, &Add)> + '_ {
        self.adds.iter().flat_map(|(key, adds)| adds.iter().map(move |(block, add)| (key, block, add)))
    }

    /// Returns whether any local change has yet to be published in a block. A pending removal does not count if all the
    /// additions that it cancels are already gone.
    pub(in crate::crdt) fn waits(&self) -> bool {
        self.waiting.iter().any(|(key, waiting)| !self.is_empty_removal(key, waiting))
    }

    fn is_empty_removal(&self, key: &[u8], waiting: &Waiting) -> bool {
        let is_gone = |block: &Name| self.tombstones.contains(&(key.to_vec(), *block));
        matches!(waiting, Waiting::Remove(removal) if removal.observed.iter().all(is_gone))
    }

    /// Returns the keys of the pending removals whose additions are all gone. No block shows when such a removal is
    /// packed, so the caller has to find that out, and then call [`Model::finish_removal`].
    pub(in crate::crdt) fn empty_removals(&self) -> Vec<Vec<u8>> {
        let empty = self.waiting.iter().filter(|(key, waiting)| self.is_empty_removal(key, waiting));
        empty.map(|(key, _)| key.clone()).collect()
    }

    /// Records that the pending removal of `key` was packed. Returns the additions that it observed.
    pub(in crate::crdt) fn finish_removal(&mut self, key: &[u8]) -> Result<BTreeSet<Name>> {
        let Some(Waiting::Remove(Removal { observed, roots })) = self.waiting.remove(key) else {
            bail!("a block removes {key:?}, but nobody asked for it")
        };
        if self.walks.is_first_from(&roots) {
            self.open.insert(key.to_vec(), roots);
        }
        Ok(observed)
    }

    /// Returns the value that a reader must see for a key.
    pub(in crate::crdt) fn shown(&self, key: &[u8]) -> Option<Vec<u8>> {
        let hidden = match self.waiting.get(key) {
            Some(Waiting::Add(value)) => return Some(value.clone()),
            Some(Waiting::Remove(removal)) => removal.observed.clone(),
            None => BTreeSet::new(),
        };
        let adds = self.adds.get(key)?.iter().filter(|(block, _)| !hidden.contains(*block));
        // The version with the highest priority wins. Ties go to the bytewise greatest value.
        adds.map(|(_, (priority, value))| (*priority, value)).max().map(|(_, value)| value.clone())
    }

    pub(super) fn add(&mut self, key: &[u8], value: &[u8]) {
        self.waiting.insert(key.to_vec(), Waiting::Add(value.to_vec()));
    }

    pub(super) fn remove(&mut self, key: &[u8]) {
        let observed: BTreeSet<Name> = self.adds.get(key).into_iter().flatten().map(|(b, _)| *b).collect();
        if observed.is_empty() {
            self.waiting.remove(key);
        } else {
            let removal = Removal { observed, roots: self.walks.roots() };
            self.waiting.insert(key.to_vec(), Waiting::Remove(removal));
        }
    }

    /// Merges a block from another replica.
    pub(in crate::crdt) fn merge(&mut self, name: Name, block: &BlockContent) {
        if self.known.contains(&name) {
            return;
        }
        let first_root = self.walks.find(name, &block.links, &self.known);
        self.take(name, block);
        for key in block.elements.keys() {
            let live = self.adds.get(key).is_some_and(|adds| adds.contains_key(&name));
            if let Some(root) = first_root.filter(|_| live) {
                self.catch(key, name, root);
            }
        }
        if !self.walks.end(&self.known) {
            self.open.clear();
        }
    }

    /// Extends an earlier removal of `key` to the addition just found in block `name`. Applies only if `key` was
    /// removed during the DAG walk that found the block, which started at `root`.
    fn catch(&mut self, key: &[u8], name: Name, root: Name) {
        match self.waiting.get_mut(key) {
            Some(Waiting::Remove(removal)) if removal.roots.contains(&root) => {
                removal.observed.insert(name);
            }
            Some(_) => {}
            None => {
                if let Some(roots) = self.open.get(key).filter(|roots| roots.contains(&root)) {
                    let removal = Removal { observed: [name].into(), roots: roots.clone() };
                    self.waiting.insert(key.to_vec(), Waiting::Remove(removal));
                }
            }
        }
    }

    fn take(&mut self, name: Name, block: &BlockContent) {
        self.known.insert(name);
        self.highest = self.highest.max(block.priority);
        for (key, removed) in &block.tombstones {
            self.tombstones.insert((key.clone(), *removed));
            if let Some(adds) = self.adds.get_mut(key) {
                adds.remove(removed);
            }
        }
        for (key, value) in &block.elements {
            if !self.tombstones.contains(&(key.clone(), name)) {
                self.adds.entry(key.clone()).or_default().insert(name, (block.priority, value.clone()));
            }
        }
    }

    /// Merges a block written by this replica, and checks that it contains exactly the pending local changes.
    pub(in crate::crdt) fn publish(&mut self, name: Name, block: &BlockContent) -> Result<()> {
        ensure!(block.priority > self.highest, "a new block has no greater priority than an old one");
        ensure!(
            block.links.iter().all(|link| self.known.contains(link)),
            "a new block links to an unknown one"
        );
        ensure!(!block.elements.is_empty() || !block.tombstones.is_empty(), "a block contains no change");
        for (key, value) in &block.elements {
            match self.waiting.remove(key) {
                Some(Waiting::Add(waiting)) if waiting == *value => {}
                other => bail!("a block adds {key:?} while {other:?} waits"),
            }
        }
        let mut removed: BTreeMap<&Vec<u8>, BTreeSet<Name>> = BTreeMap::new();
        for (key, block) in &block.tombstones {
            let is_new = removed.entry(key).or_default().insert(*block);
            ensure!(is_new, "a block repeats a tombstone");
        }
        for (key, blocks) in removed {
            let mut observed = self.finish_removal(key)?;
            observed.retain(|block| !self.tombstones.contains(&(key.clone(), *block)));
            ensure!(blocks == observed, "a block removes {key:?}, but not exactly what was observed");
        }
        self.take(name, block);
        self.written.insert(name);
        self.walks.on_own_head();
        Ok(())
    }
}
