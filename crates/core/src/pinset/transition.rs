//! Transitions of the tracker: how the result of a request to the IPFS daemon changes the pin's tracker row.

use super::{
    mutation::{Before, Mutation},
    tracker_row::{TrackedState, TrackerRow},
};
use crate::{PinKey, UnixMillis, ports::datastore::StoreError};

/// An event that updates a pin's tracker row: the result of an IPFS request, or a user's request to retry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TrackerInput {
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
            | Self::Released { key, .. }
            | Self::Found { key }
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
            | Self::Released { revision, .. } => Some(*revision),
            Self::Found { .. } | Self::Recover { .. } => None,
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
        let (key, wanted) = (input.key().clone(), input.revision());
        let Some(old) = self.tracker_row(&key)? else { return Ok(TrackerOutcome::Ignored) };
        if wanted.is_some_and(|revision| revision != old.revision) {
            return Ok(TrackerOutcome::Ignored);
        }
        let mut row = TrackerRow { since: now, next_attempt: None, error: String::new(), ..old.clone() };
        match input {
            TrackerInput::Pinned { size, .. } if old.state.wants_pin() => {
                row.state = TrackedState::Pinned;
                row.attempts = old.attempts.saturating_add(1);
                row.size = size;
            }
            TrackerInput::Unpinned { .. } if old.state.wants_unpin() => match old.state {
                TrackedState::RemoteUnpinQueued | TrackedState::RemoteUnpinError => {
                    row.state = TrackedState::Remote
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
            }
            TrackerInput::Pinned { .. }
            | TrackerInput::Unpinned { .. }
            | TrackerInput::Failed { .. }
            | TrackerInput::Missing { .. }
            | TrackerInput::Released { .. }
            | TrackerInput::Found { .. }
            | TrackerInput::Recover { .. } => return Ok(TrackerOutcome::Ignored),
        }
        self.put_tracker(&key, row, Some(&old));
        Ok(TrackerOutcome::Applied)
    }
}
