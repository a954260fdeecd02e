//! Dates the changed claims, which decides how they [merge](crate::claims::merging) with concurrent changes.

use super::{Draft, WriterState, nobody};
use crate::{
    PeerId,
    claims::{
        Claim,
        merging::{EDIT_STEP, UNPIN_STEP, last_edit},
    },
    ports::datastore::StoreError,
    tables::{Row, Rows, Version, staged_version, stored},
};
use std::collections::{BTreeMap, BTreeSet};

impl Draft<'_> {
    /// Notes in the claim that an upload has just overwritten which edit that upload has seen.
    pub(super) fn note_upload(&mut self) -> Result<(), StoreError> {
        let WriterState { staged, author, .. } = *self.writer;
        let Some(claim) = self.claims.last_mut().filter(|_| author.is_some()) else { return Ok(()) };
        claim.seen_edit = staged_version(staged, &claim.name())?.as_ref().and_then(last_edit);
        Ok(())
    }

    /// Returns the rows that turn the `stored` claims into these.
    pub(super) fn rows(&self, stored: &[Claim]) -> Result<Rows, StoreError> {
        let WriterState { staged, author, now, not_before, .. } = *self.writer;
        let old = BTreeMap::from_iter(stored.iter().map(|claim| ((&claim.owner, claim.request), claim)));
        let changed =
            self.claims.iter().filter(|claim| old.get(&(&claim.owner, claim.request)) != Some(claim));
        let kept = BTreeSet::from_iter(self.claims.iter().map(|claim| (&claim.owner, claim.request)));
        let deleted = stored.iter().filter(|claim| !kept.contains(&(&claim.owner, claim.request)));
        let changed = changed.map(|claim| (claim, Some(claim)));
        let deleted = deleted.map(|claim| (claim, None));
        let time = not_before.max(now.0);
        let mut backdated = Vec::new();
        let mut written = Vec::new();
        for (claim, new) in changed.chain(deleted) {
            let name = claim.name();
            let val = new.map(Claim::encode).unwrap_or_default();
            let is_unpinned = new.is_none_or(|new| !new.is_listed());
            match self.backdated_marker(claim, is_unpinned)? {
                Some(marker) => backdated.push((name, Version { val, marker })),
                None => {
                    let marker = (time.max(self.earliest_edit(claim)?), author.unwrap_or_else(nobody));
                    written.push((name, Version { val, marker }));
                }
            }
        }
        let written = stored::after_staged(staged, &written.into_iter().collect())?;
        Ok(written
            .iter()
            .map(|(name, version)| (name.to_owned(), version.clone()))
            .chain(backdated)
            .collect())
    }

    /// Returns whether users may change `claim` on two peers at once.
    fn may_be_contested(&self, claim: &Claim) -> bool {
        claim.is_request() && claim.owner.shard_record().is_none() && !self.writer.is_raft()
    }

    /// Returns the least time for an edit of `claim`.
    fn earliest_edit(&self, claim: &Claim) -> Result<u64, StoreError> {
        if !self.may_be_contested(claim) {
            return Ok(0);
        }
        let old = staged_version(self.writer.staged, &claim.name())?;
        Ok(old.map_or(0, |old| old.marker.0.saturating_add(EDIT_STEP)))
    }

    /// Returns the time and the author for a change of `claim` that must lose to an edit which it has not seen.
    fn backdated_marker(
        &self,
        claim: &Claim,
        is_unpinned: bool,
    ) -> Result<Option<(u64, PeerId)>, StoreError> {
        let name = claim.name();
        let step = if self.changed_automatically.contains(&name) {
            0
        } else if is_unpinned && self.may_be_contested(claim) {
            UNPIN_STEP
        } else {
            return Ok(None);
        };
        let old = staged_version(self.writer.staged, &name)?.filter(|old| !old.val.is_empty());
        Ok(old.map(|Version { marker: (time, author), .. }| (time.saturating_add(step), author)))
    }
}
