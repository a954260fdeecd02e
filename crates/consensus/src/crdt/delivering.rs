//! Notes which blocks are [`Undelivered`], and publishes their pins again after a fork.

use super::{
    CrdtBackend, UNDELIVERED_KEY, Undelivered,
    reconcile::Entry,
    repairs::Base,
    rows::{ElementRow, Stamp},
};
use cluster_core::{
    Pin,
    pinset::{
        Staged,
        backend::Accepted,
        mutation::{Before, Mutation},
    },
    ports::datastore::{StoreError, Tree},
};

impl CrdtBackend {
    pub(super) fn on_written(&mut self, staged: &mut Staged, stamp: Stamp) {
        self.last_written = stamp.priority;
        let Some(run) = stamp.run else { return };
        let first = || Undelivered { above: stamp.priority - 1, ..Undelivered::default() };
        let undelivered = self.undelivered.get_or_insert_with(first);
        if !undelivered.runs.contains(&run) {
            undelivered.runs.push(run);
            undelivered.stage(staged);
        }
    }

    /// Notes a block that has come from another peer.
    pub(super) fn on_arrived(&mut self, staged: &mut Staged, stamp: Stamp) {
        if let Some(undelivered) = &mut self.undelivered
            && stamp.run.is_some_and(|run| undelivered.runs.contains(&run))
        {
            undelivered.other_branch = undelivered.other_branch.max(stamp.priority);
            undelivered.stage(staged);
        }
    }

    pub(super) fn on_delivered(&mut self, staged: &mut Staged, priority: u64) {
        if self.undelivered.take_if(|_| self.last_written <= priority).is_some() {
            staged.delete(Tree::Meta, UNDELIVERED_KEY.to_vec());
        } else if let Some(undelivered) = &mut self.undelivered {
            undelivered.above = undelivered.above.max(priority);
            undelivered.stage(staged);
        }
    }

    /// Writes the pin of `element` anew, if that is its present version, or the base of it.
    pub(super) fn publish_again(
        &mut self,
        mutation: &mut Mutation<'_>,
        element: &Entry,
    ) -> Result<(), StoreError> {
        let row = mutation.staged.get(Tree::Elements, &element.key)?.as_deref().and_then(ElementRow::decode);
        let Some((key, row)) = ElementRow::pin_of(&element.key).zip(row) else { return Ok(()) };
        let Some(shown) = Before::read(mutation.staged, &key)? else { return Ok(()) };
        let previous = Some(shown.value());
        if Base::of(shown.value()).is_some_and(|base| Some(base.block) == element.block()) {
            // The repair would be taken back with its base, so it becomes the user's version.
            let pin = Pin::decode_lossy(&key, shown.value());
            let value = pin.encode_marked();
            self.add_pending(mutation, Accepted { key: &key, value: Some(&value), previous })?;
            mutation.put_pin(&key, &pin, &value, Some(&shown))
        } else if row.value.is_none() {
            self.add_pending(mutation, Accepted { key: &key, value: previous, previous })
        } else {
            Ok(())
        }
    }
}
