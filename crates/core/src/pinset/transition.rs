//! Transitions of the tracker: how the result of a request to the IPFS daemon changes the pin's tracker row.

use super::{
    mutation::{Before, Mutation},
    tracker_row::{TrackedState, TrackerRow},
};
use crate::ports::ipfs_connector::says_no_room;
use crate::{
    PinKey, UnixMillis,
    pin::Lineage,
    ports::datastore::{StoreError, Tree},
};

/// An event that updates a pin's tracker row: the result of an IPFS request, or a user's request to retry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TrackerInput {
    /// A follower changes its share.
    Share {
        /// The pin.
        key: PinKey,
        /// What becomes of it.
        step: super::sharing::ShareStep,
    },
    /// A pin request succeeded.
    Pinned {
        /// Key of the pin.
        key: PinKey,
        /// The tracker row's revision when the request started, used to detect stale results.
        revision: u64,
        /// Bytes fetched; 0 when not known.
        size: u64,
    },
    /// An unpin request succeeded.
    Unpinned {
        /// Key of the pin.
        key: PinKey,
        /// The tracker row's revision when the request started, used to detect stale results.
        revision: u64,
    },
    /// A request to the IPFS daemon failed.
    Failed {
        /// Key of the pin.
        key: PinKey,
        /// The tracker row's revision when the request started, used to detect stale results.
        revision: u64,
        /// What went wrong.
        error: String,
        /// When to try again.
        next_attempt: UnixMillis,
    },
    /// The IPFS daemon does not have a pin that it should have.
    Missing {
        /// Key of the pin.
        key: PinKey,
        /// Revision of the tracker row when the check started.
        revision: u64,
        /// When to pin it again.
        next_attempt: UnixMillis,
    },
    /// The size of the content has become known.
    Measured {
        /// Key of the pin.
        key: PinKey,
        /// The size in bytes.
        size: u64,
    },
    /// The copy was read, and is intact.
    Verified {
        /// Key of the pin.
        key: PinKey,
    },
    /// A scrub has found the copy damaged.
    Damaged {
        /// Key of the pin.
        key: PinKey,
        /// Revision of the tracker row when the scrub began.
        revision: u64,
        /// What is wrong.
        error: String,
    },
    /// The release rule lets a kept copy go.
    Released {
        /// Key of the pin.
        key: PinKey,
        /// Revision of the tracker row before the other peers were asked.
        revision: u64,
    },
    /// The IPFS daemon has content of a pin that the store knows only as another peer's, as after a restore.
    Found {
        /// Key of the pin.
        key: PinKey,
    },
    /// The IPFS daemon has a pin that was removed while the store did not know of this copy.
    FoundRemoved {
        /// Key of the pin.
        key: PinKey,
        /// That of the pin. Its content is kept until its successors are complete.
        lineage: Lineage,
    },
    /// A user asked for a failed pin or unpin to be retried immediately.
    Recover {
        /// Key of the pin.
        key: PinKey,
    },
}

impl TrackerInput {
    /// Returns the key of the pin that this input refers to.
    pub fn key(&self) -> &PinKey {
        match self {
            Self::Pinned { key, .. }
            | Self::Unpinned { key, .. }
            | Self::Failed { key, .. }
            | Self::Missing { key, .. }
            | Self::Measured { key, .. }
            | Self::Verified { key }
            | Self::Damaged { key, .. }
            | Self::Released { key, .. }
            | Self::Share { key, .. }
            | Self::Found { key }
            | Self::FoundRemoved { key, .. }
            | Self::Recover { key } => key,
        }
    }

    /// Returns the row revision that this input applies to, or `None` if it applies to any revision.
    pub fn revision(&self) -> Option<u64> {
        match self {
            Self::Pinned { revision, .. }
            | Self::Unpinned { revision, .. }
            | Self::Failed { revision, .. }
            | Self::Missing { revision, .. }
            | Self::Damaged { revision, .. }
            | Self::Released { revision, .. } => Some(*revision),
            Self::Measured { .. }
            | Self::Verified { .. }
            | Self::Share { .. }
            | Self::Found { .. }
            | Self::FoundRemoved { .. }
            | Self::Recover { .. } => None,
        }
    }
}

/// The result of applying a [`TrackerInput`] to a pin's tracker row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TrackerOutcome {
    /// The row was changed.
    Applied,
    /// Nothing changed, because the row's revision or state does not match the transition.
    Ignored,
}

impl Mutation<'_> {
    /// Applies `input` to the pin's tracker row. The input is ignored if it refers to an outdated revision of the row,
    /// or does not apply to the row's current state.
    ///
    /// # Errors
    /// When the store fails.
    pub(super) fn transition(&mut self, input: TrackerInput) -> Result<TrackerOutcome, StoreError> {
        let now = self.now;
        let key = input.key().clone();
        let wanted = input.revision();
        let old = match (self.tracker_row(&key)?, &input) {
            (Some(old), _) => old,
            (None, TrackerInput::FoundRemoved { lineage, .. }) => {
                self.track_removed(&key, lineage)?;
                return Ok(TrackerOutcome::Applied);
            }
            (None, _) => return Ok(TrackerOutcome::Ignored),
        };
        if wanted.is_some_and(|revision| revision != old.revision) {
            return Ok(TrackerOutcome::Ignored);
        }
        let mut row = TrackerRow { since: now, next_attempt: None, error: String::new(), ..old.clone() };
        match input {
            TrackerInput::Share { step, .. } => return self.step_share(&key, &old, step),
            TrackerInput::Measured { size, .. } => {
                return Ok(self.annotate(&key, &old, TrackerRow { size, ..old.clone() }));
            }
            TrackerInput::Verified { .. } => {
                let row = TrackerRow { verified: Some(now), is_damaged: false, ..old.clone() };
                return Ok(self.annotate(&key, &old, row));
            }
            TrackerInput::Damaged { error, .. } if old.state == TrackedState::Pinned => {
                row.state = TrackedState::PinError;
                row.error = error;
                row.next_attempt = Some(now);
                row.attempts = 1;
                row.verified = None;
                row.is_damaged = true;
            }
            TrackerInput::Damaged { .. } if old.state.is_kept() => {
                let row = TrackerRow { verified: None, is_damaged: true, ..old.clone() };
                return Ok(self.annotate(&key, &old, row));
            }
            // Kubo goes on listing a pin whose blocks are damaged. The retry repairs them.
            TrackerInput::Pinned { .. } if old.state.wants_pin() && old.is_damaged => {
                row.state = TrackedState::PinError;
                row.error = "this copy is damaged".to_owned();
                row.attempts = old.attempts.saturating_add(1);
                row.next_attempt = Some(now);
            }
            TrackerInput::Pinned { size, .. } if old.state.wants_pin() => {
                row.state = TrackedState::Pinned;
                row.attempts = old.attempts.saturating_add(1);
                row.size = if size == 0 { old.size } else { size };
            }
            TrackerInput::Unpinned { .. } if old.state.wants_unpin() => match old.state {
                TrackedState::RemoteUnpinQueued | TrackedState::RemoteUnpinError => {
                    // A follower would otherwise try again what it has found too large.
                    let size = if self.keeps_share() { old.size } else { 0 };
                    row.state = TrackedState::Remote;
                    row.size = size;
                    row.verified = None;
                }
                _ => {
                    self.forget_tracker(&key, Some(&old))?;
                    return Ok(TrackerOutcome::Applied);
                }
            },
            TrackerInput::Failed { error, next_attempt, .. }
                if old.state.wants_pin() || old.state.wants_unpin() =>
            {
                row.state = match old.state {
                    TrackedState::UnpinQueued | TrackedState::UnpinError => TrackedState::UnpinError,
                    TrackedState::RemoteUnpinQueued | TrackedState::RemoteUnpinError => {
                        TrackedState::RemoteUnpinError
                    }
                    _ => TrackedState::PinError,
                };
                row.attempts = old.attempts.saturating_add(1);
                row.error = error;
                row.next_attempt = Some(next_attempt);
            }
            TrackerInput::Missing { next_attempt, .. } if old.state == TrackedState::Pinned => {
                row.mark_lost();
                row.next_attempt = Some(next_attempt);
            }
            TrackerInput::Released { .. } if old.state.is_kept() => {
                row.state = if old.state.is_removed() {
                    TrackedState::UnpinQueued
                } else {
                    TrackedState::RemoteUnpinQueued
                };
                row.revision = self.next_revision();
            }
            TrackerInput::Found { .. } if old.state == TrackedState::Remote => {
                let Some(before) = Before::read(self.staged, &key)? else {
                    return Ok(TrackerOutcome::Ignored);
                };
                row = TrackerRow::surplus(self.next_revision(), &before.pin, now);
            }
            TrackerInput::Recover { .. } if old.state.is_waiting() => {
                row.state = match old.state {
                    TrackedState::UnpinError => TrackedState::UnpinQueued,
                    TrackedState::RemoteUnpinError => TrackedState::RemoteUnpinQueued,
                    _ => match Before::read(self.staged, &key)? {
                        Some(before) => self.lanes.queue(&before.pin, old.attempts, now),
                        None => return Ok(TrackerOutcome::Ignored),
                    },
                };
                row.revision = self.next_revision();
                // For `status --verbose`. A lack of room would keep a follower's share from trying again.
                if !says_no_room(&old.error) {
                    row.error.clone_from(&old.error);
                }
            }
            TrackerInput::Pinned { .. }
            | TrackerInput::Unpinned { .. }
            | TrackerInput::Failed { .. }
            | TrackerInput::Missing { .. }
            | TrackerInput::Damaged { .. }
            | TrackerInput::Released { .. }
            | TrackerInput::Found { .. }
            | TrackerInput::FoundRemoved { .. }
            | TrackerInput::Recover { .. } => return Ok(TrackerOutcome::Ignored),
        }
        self.put_tracker(&key, row, Some(&old));
        Ok(TrackerOutcome::Applied)
    }

    /// Stores what has become known of the content. The tracker is not told, because its work stays the same.
    fn annotate(&mut self, key: &PinKey, old: &TrackerRow, row: TrackerRow) -> TrackerOutcome {
        self.counters.count_size(old, -1);
        self.counters.count_size(&row, 1);
        self.staged.put(Tree::Tracker, key.as_bytes().to_vec(), row.encode());
        TrackerOutcome::Applied
    }
}
