//! Judges a step of a reconciliation or a pruning. Which rows such a step brings is the replica's choice, so the oracle
//! cannot predict it. It checks the result against all blocks that were ever written, and goes on from there.

use super::{BlockContent, Model, Name, Walks};
use anyhow::{Context, Result, ensure};
use std::collections::{BTreeMap, BTreeSet};

/// What a replica's store says.
#[derive(Debug)]
pub(in crate::crdt) struct Claims {
    /// Each as the pin's key and the block that added it.
    pub(in crate::crdt) elements: BTreeSet<(Vec<u8>, Name)>,
    pub(in crate::crdt) tombstones: BTreeSet<(Vec<u8>, Name)>,
    pub(in crate::crdt) merged: BTreeSet<Name>,
    /// For each run, the priority up to which it is pruned.
    pub(in crate::crdt) pruned: BTreeMap<u64, u64>,
    pub(in crate::crdt) has_walks: bool,
    pub(in crate::crdt) has_heads: bool,
}

impl Model {
    /// Checks that the replica has made nothing up, lost nothing, and brought nothing back.
    pub(in crate::crdt) fn adopt(
        &mut self,
        claims: Claims,
        blocks: &BTreeMap<Name, BlockContent>,
    ) -> Result<()> {
        let is_pruned = |block: &BlockContent| {
            block.run.and_then(|run| claims.pruned.get(&run)).is_some_and(|last| block.priority <= *last)
        };
        let seen = blocks.iter().filter(|(name, block)| claims.merged.contains(*name) || is_pruned(block));
        self.known = seen.clone().map(|(name, _)| *name).collect();
        ensure!(self.known.is_superset(&claims.merged), "has merged a block that nobody wrote");

        let of_seen = seen.flat_map(|(name, block)| block.elements.keys().map(|key| (key.clone(), *name)));
        let held = self.adds().map(|(key, name, _)| (key.clone(), *name));
        let lacking =
            Vec::from_iter(of_seen.chain(held).filter(|element| !claims.elements.contains(element)));
        let removed = BTreeSet::from_iter(blocks.values().flat_map(|block| &block.tombstones));
        for element in lacking.into_iter().chain(claims.tombstones) {
            ensure!(removed.contains(&element), "has lost a version of {:?} that nobody removed", element.0);
            self.tombstones.insert(element);
        }

        self.adds.clear();
        for element in claims.elements {
            ensure!(
                !self.tombstones.contains(&element),
                "has brought back a removed version of {:?}",
                element.0
            );
            let (key, name) = element;
            let add =
                blocks.get(&name).and_then(|block| Some((block.priority, block.elements.get(&key)?.clone())));
            let add = add.context("has an element that no block added")?;
            self.highest = self.highest.max(add.0);
            self.adds.entry(key).or_default().insert(name, add);
        }
        if !claims.has_walks {
            self.walks = Walks::none(claims.has_heads);
            self.open.clear();
        }
        Ok(())
    }
}
