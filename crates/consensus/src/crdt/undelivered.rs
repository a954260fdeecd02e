//! Keeps the blocks that no other peer is known to have from being taken for pruned
//! (internals/adr/0022-safety-checks-fail-closed.md).
//!
//! A process that is put back to a snapshot goes on with its run, which thus *forks*. A floor that was made from the other
//! branch covers its new blocks, though nobody has seen them. Only their author can tell: it meets a block of its run that it
//! never wrote, by itself or as the last block in a floor. It then publishes their pins again, above that block.

use super::{
    Floor,
    reconcile::Entry,
    rows::{ElementRow, MergedRow},
};
use cluster_core::{
    pinset::Staged,
    ports::datastore::{Cursor, MAX_PAGE, Snapshot, StoreError, Tree},
};
use prost::Message;

/// Key of the row in [`Tree::Meta`] that exists while this peer has such blocks.
pub const UNDELIVERED_KEY: &[u8] = b"crdt/undelivered";

/// The blocks of this peer that no other peer is known to have.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Undelivered {
    /// They have greater priorities than this.
    #[prost(uint64, tag = "1")]
    pub(super) above: u64,
    /// Their runs. There are several after a restart.
    #[prost(fixed64, repeated, tag = "2")]
    pub(super) runs: Vec<u64>,
    /// The greatest priority of a block in one of these runs that this peer never wrote.
    #[prost(uint64, tag = "3")]
    pub(crate) other_branch: u64,
}

impl Undelivered {
    pub(crate) fn read(view: &dyn Snapshot) -> Result<Option<Self>, StoreError> {
        // A row that cannot be decoded must not keep the peer from starting.
        Ok(view.get(Tree::Meta, UNDELIVERED_KEY)?.and_then(|row| Self::decode(&row[..]).ok()))
    }

    /// Returns whether a floor that was made from the other branch would cover some of the blocks.
    pub(crate) fn has_forked(&self) -> bool {
        self.other_branch > self.above
    }

    /// Reads the next page of elements, and returns those that such a floor would cover.
    pub(crate) fn next_at_risk(
        &self,
        view: &dyn Snapshot,
        elements: &mut Cursor,
    ) -> Result<Vec<Entry>, StoreError> {
        let mut at_risk = Vec::new();
        for (key, row) in elements.next_page_of(view, MAX_PAGE)? {
            let element = ElementRow::decode(&row).map(|row| Entry::new(key, row.stamp));
            if let Some(element) = element.filter(|element| element.priority <= self.other_branch)
                && self.includes(view, &element)?
            {
                at_risk.push(element);
            }
        }
        Ok(at_risk)
    }

    /// Returns whether the floor `theirs` covers `element` although it may have been made without it.
    pub(super) fn is_covered_by_mistake(
        &self,
        view: &dyn Snapshot,
        theirs: &Floor,
        element: &Entry,
    ) -> Result<bool, StoreError> {
        let Some(tip) = element.run.and_then(|run| theirs.tips.get(&run)) else { return Ok(false) };
        Ok(theirs.covers(element.stamp())
            && self.includes(view, element)?
            && !Floor::read(view)?.covers(element.stamp())
            && !is_own(view, &tip.to_be_bytes())?)
    }

    pub(super) fn includes(&self, view: &dyn Snapshot, element: &Entry) -> Result<bool, StoreError> {
        element.block().filter(|_| element.priority > self.above).map_or(Ok(false), |id| is_own(view, &id.0))
    }

    pub(super) fn stage(&self, staged: &mut Staged) {
        staged.put(Tree::Meta, UNDELIVERED_KEY.to_vec(), self.encode_to_vec());
    }
}

/// Returns whether this peer wrote the block whose ID begins with `id`.
fn is_own(view: &dyn Snapshot, id: &[u8]) -> Result<bool, StoreError> {
    let row = view.prefix(Tree::Merged, id, 1)?.pop().and_then(|(_, row)| MergedRow::decode(&row));
    Ok(row.is_some_and(|row| row.walk == 0 && !row.is_absent))
}
