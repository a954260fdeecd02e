//! The tracker rows of a follower that keeps a share: its own choice decides which pins are `remote`, not their allocations.

use super::{
    TrackedState, TrackerOutcome, TrackerRow,
    mutation::{Before, Mutation, Sharing},
};
use crate::{
    Pin, PinKey,
    follower_share::Seed,
    ports::datastore::{Batch, Snapshot, StoreError, Tree},
    tables::{Collaborative, Table},
};

/// Key of the row in [`Tree::Meta`] that a follower has while its tracker rows are those of a share.
pub const SHARE_KEY: &[u8] = b"follower-share";

/// Returns the key of the row in [`Tree::Meta`] with the [`PinClaim`] of a CID.
fn own_pin_key(key: &PinKey) -> Vec<u8> {
    [b"follower-own-pin/", key.as_bytes()].concat()
}

/// Whether a follower may remove a pin from the Kubo that it shares with its volunteer. The numbers are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PinClaim {
    /// Kubo lacked the pin before the follower made it. This has no row.
    Clusters = 0,
    /// The volunteer may have pinned it first. Each pin begins so.
    Volunteers = 1,
    /// It is the cluster's for as long as it has the follower's name.
    ClustersWhileNamed = 2,
}

impl PinClaim {
    /// Reads the claim on the pin of `key`.
    ///
    /// # Errors
    /// When the store fails.
    pub fn read(view: &dyn Snapshot, key: &PinKey) -> Result<Self, StoreError> {
        Ok(match view.get(Tree::Meta, &own_pin_key(key))? {
            None => Self::Clusters,
            Some(row) if row == [Self::ClustersWhileNamed as u8] => Self::ClustersWhileNamed,
            Some(_) => Self::Volunteers,
        })
    }

    /// Returns the write that stores it for `key`.
    pub fn to_batch(self, key: &PinKey) -> Batch {
        let mut batch = Batch::new();
        match self {
            Self::Clusters => batch.delete(Tree::Meta, own_pin_key(key)),
            other => batch.put(Tree::Meta, own_pin_key(key), vec![other as u8]),
        };
        batch
    }
}

/// Returns the key of the row in [`Tree::Meta`] with the hash by which a follower ranks a pin that `pin update` has made.
/// The value has no version byte. The row is deleted with the pin's tracker row.
fn seed_key(key: &PinKey) -> Vec<u8> {
    [b"follower-seed/", key.as_bytes()].concat()
}

fn decode_seed(key: &PinKey, row: Option<Vec<u8>>) -> Seed {
    let inherited = row.and_then(|row| row.first_chunk().copied());
    inherited.map_or_else(|| Seed::of_pin(key), |bytes| Seed(u64::from_be_bytes(bytes)))
}

/// Returns the seed that ranks `pin`. All versions that `pin update` makes have that of the first, so they stay in the same shares.
///
/// # Errors
/// When the store fails.
pub fn seed_of(view: &dyn Snapshot, pin: &Pin) -> Result<Seed, StoreError> {
    let key = pin.key();
    let row = pin.options.pin_update.map(|_| view.get(Tree::Meta, &seed_key(&key))).transpose()?;
    Ok(decode_seed(&key, row.flatten()))
}

/// What becomes of a pin in a share.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ShareStep {
    /// It is pinned.
    Take,
    /// It is unpinned once its holders confirm their copies.
    Release,
    /// It is unpinned at once.
    Drop,
}

impl TrackedState {
    /// Returns whether the content is here, or is meant to come.
    pub fn is_wanted(self) -> bool {
        self == Self::Pinned || self.wants_pin()
    }
}

impl Mutation<'_> {
    pub(super) fn keeps_share(&self) -> bool {
        match self.sharing {
            Sharing::IfCollaborative => {
                matches!(self.staged.get(Tree::Tables, Collaborative::SPEC.prefix.as_bytes()), Ok(Some(_)))
            }
            other => other == Sharing::Always,
        }
    }

    /// Gives `successor` the seed of the pin that it replaces.
    pub(super) fn inherit_seed(&mut self, from: &PinKey, successor: &PinKey) -> Result<(), StoreError> {
        if self.keeps_share() {
            let seed = decode_seed(from, self.staged.get(Tree::Meta, &seed_key(from))?);
            self.staged.put(Tree::Meta, seed_key(successor), seed.0.to_be_bytes().to_vec());
        }
        Ok(())
    }

    pub(super) fn forget_seed(&mut self, key: &PinKey) -> Result<(), StoreError> {
        if self.sharing != Sharing::Never && self.staged.has(Tree::Meta, &seed_key(key))? {
            self.staged.delete(Tree::Meta, seed_key(key));
        }
        Ok(())
    }

    /// Maintains the [`PinClaim`] when a tracker row changes its state.
    pub(super) fn guard_own_pin(
        &mut self,
        key: &PinKey,
        old: Option<TrackedState>,
        new: Option<TrackedState>,
    ) {
        match [old, new].map(|state| self.shares_kubo && state.is_some_and(TrackedState::may_hold)) {
            [false, true] => self.staged.put(Tree::Meta, own_pin_key(key), vec![PinClaim::Volunteers as u8]),
            [true, false] => self.staged.delete(Tree::Meta, own_pin_key(key)),
            _ => {}
        }
    }

    /// Returns whether this peer is to hold `pin`. A new pin enters a share only by [`ShareStep::Take`].
    pub(super) fn is_to_hold(&self, pin: &Pin, old: Option<&TrackerRow>, before: Option<&Pin>) -> bool {
        let is_allocated = |pin: &Pin| !pin.is_everywhere() && pin.allocations.contains(&self.local);
        if !self.keeps_share() {
            return !pin.is_remote_for(&self.local);
        }
        is_allocated(pin)
            || (old.is_some_and(|row| row.state.is_wanted()) && !before.is_some_and(is_allocated))
    }

    pub(super) fn step_share(
        &mut self,
        key: &PinKey,
        old: &TrackerRow,
        step: ShareStep,
    ) -> Result<TrackerOutcome, StoreError> {
        if (step, old.state) == (ShareStep::Drop, TrackedState::Replaced) {
            let row = TrackerRow::new(self.next_revision(), TrackedState::UnpinQueued, self.now);
            self.put_tracker(key, row.after(Some(old)), Some(old));
            return Ok(TrackerOutcome::Applied);
        }
        let Some(Before { pin, .. }) = Before::read(self.staged, key)? else {
            return Ok(TrackerOutcome::Ignored);
        };
        // It may have been allocated to this peer since the step was decided.
        let may_go = pin.is_everywhere() || pin.is_remote_for(&self.local);
        let revision = self.next_revision();
        let now = self.now;
        let row = match (step, old.state) {
            (ShareStep::Take, TrackedState::Remote | TrackedState::Surplus) => {
                TrackerRow::new(revision, self.lanes.queue(&pin, 0, now), now)
            }
            (ShareStep::Release, TrackedState::Pinned) if may_go => TrackerRow::surplus(revision, &pin, now),
            (ShareStep::Release | ShareStep::Drop, state)
                if may_go
                    && (state.is_wanted() || (step, state) == (ShareStep::Drop, TrackedState::Surplus)) =>
            {
                TrackerRow::new(revision, TrackedState::RemoteUnpinQueued, now)
            }
            _ => return Ok(TrackerOutcome::Ignored),
        };
        self.put_tracker(key, row.after(Some(old)), Some(old));
        Ok(TrackerOutcome::Applied)
    }
}
