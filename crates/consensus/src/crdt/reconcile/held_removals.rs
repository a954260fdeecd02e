//! Holds back a reconciliation's removals of [undelivered](crate::crdt::Undelivered) elements until the source's block IDs
//! show whether this peer's run has forked.
//!
//! The source's floor does not always tell. A source that is reconciling itself drops the elements that the floor of its own
//! source covers before it takes over that floor, and passes these removals on like any others.

use super::messages::Entry;
use crate::{
    crdt::{CrdtBackend, rows::Stamp},
    crdt_worker::warn_of_fork,
};
use cluster_core::{
    pinset::{Staged, mutation::Mutation},
    ports::datastore::{StoreError, Tree},
};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of held removals, which all go into one batch. Further ones are merged at once.
const MAX_HELD: usize = 16_384;

/// The held removals of the running reconciliation. If it is interrupted, the next one finds them again.
#[derive(Debug, Default)]
pub(in crate::crdt) struct HeldRemovals {
    elements: BTreeMap<Vec<u8>, Entry>,
    /// The greatest priority of a head of the source that is from the other branch. Heads are not among the block IDs.
    other_head: u64,
}

impl CrdtBackend {
    /// Returns whether the block is in a run of this process. Unknown blocks in earlier runs need not mean a fork: they
    /// also come after a backup is restored.
    fn is_of_this_process(&self, stamp: Stamp) -> bool {
        let since_first = |run: u64| run.wrapping_sub(self.first_run);
        stamp.run.zip(self.run).is_some_and(|(run, last)| since_first(run) <= since_first(last))
    }

    /// Starts over for a source with these `heads`.
    pub(super) fn begin_holding(&mut self, staged: &Staged, heads: &[Entry]) -> Result<(), StoreError> {
        let mut held = HeldRemovals::default();
        for head in heads {
            if let Some(id) = head.block()
                && self.is_of_this_process(head.stamp())
                && !self.has_seen(staged, id, head.stamp())?
            {
                held.other_head = held.other_head.max(head.priority);
            }
        }
        self.held_removals = held;
        Ok(())
    }

    /// Holds those of the `removed` elements that are in doubt, and returns the others. The `forked` ones are not in doubt.
    pub(super) fn hold_removals(
        &mut self,
        staged: &Staged,
        removed: Vec<Entry>,
        forked: &[Entry],
    ) -> Result<Vec<Entry>, StoreError> {
        let Some(undelivered) = &self.undelivered else { return Ok(removed) };
        let forked = BTreeSet::from_iter(forked.iter().map(|element| &element.key));
        let mut others = Vec::new();
        for element in removed {
            if self.held_removals.elements.contains_key(&element.key) {
                continue;
            }
            if self.held_removals.elements.len() < MAX_HELD
                && self.is_of_this_process(element.stamp())
                && !forked.contains(&element.key)
                && staged.has(Tree::Elements, &element.key)?
                && undelivered.includes(staged.committed(), &element)?
            {
                self.held_removals.elements.insert(element.key.clone(), element);
            } else {
                others.push(element);
            }
        }
        Ok(others)
    }

    /// Merges the held removals, but first publishes again the pins that a floor from the other branch may have dropped.
    ///
    /// This belongs in the first batch with block IDs, since the pinset must have the changes of every block that has a row.
    pub(super) fn merge_held_removals(&mut self, mutation: &mut Mutation<'_>) -> Result<(), StoreError> {
        let HeldRemovals { elements, other_head } = std::mem::take(&mut self.held_removals);
        let other_branch = other_head.max(self.undelivered.as_ref().map_or(0, |blocks| blocks.other_branch));
        let removed = Vec::from_iter(elements.into_values());
        let forked = Vec::from_iter(removed.iter().filter(|element| element.priority <= other_branch));
        if !forked.is_empty() {
            warn_of_fork(forked.len());
        }
        forked.into_iter().try_for_each(|element| self.publish_again(mutation, element))?;
        self.take_changes(mutation, &[], &removed)
    }
}
