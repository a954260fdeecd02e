//! Decides what is left to do for a record.

use super::{Record, State};
use crate::{UnixMillis, pinset::removed::KEPT_FOR};
use std::time::Duration;

/// What a peer knows besides the record.
#[derive(Debug, Clone, Copy)]
pub struct Facts {
    /// The time.
    pub now: UnixMillis,
    /// Whether this peer is the record's worker.
    pub is_worker: bool,
    /// Whether this peer is receiving the upload.
    pub is_receiving: bool,
    /// The number of the record's live claims.
    pub claims: u64,
    /// Whether a name still relies on it, although it has ended.
    pub strands_a_name: bool,
    /// When the last of them was made, or else when the record changed.
    pub active: UnixMillis,
    /// For how long an upload that has broken off is kept.
    pub patience: Duration,
}

/// The next thing to do for a record. Each can be repeated, and may be done by two peers at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// Notes that its upload has broken off.
    Interrupt,
    /// Gives the upload up. This needs the changes of all writers.
    Abandon,
    /// Removes the root. This needs the changes of all writers.
    Expire,
    /// Cuts the content into shards.
    Split,
    /// Makes the claims match the manifest and the options, and releases what the record replaces.
    Settle,
    /// Replaces the record once the whole pin has its copies.
    Join,
    /// Ends its claims, and sees to the names that have relied on it.
    Release,
    /// Deletes the record, which can no longer be restored.
    Delete,
}

impl Record {
    /// Returns what is due.
    pub fn next_step(&self, facts: &Facts) -> Option<Step> {
        let lacks_claims = self.layout.is_some_and(|layout| facts.claims < layout.parts);
        Some(match self.state {
            State::Uploading if facts.is_receiving => return None,
            State::Uploading if facts.is_worker => Step::Interrupt,
            State::Uploading | State::Interrupted if facts.now.since(facts.active) >= facts.patience => {
                Step::Abandon
            }
            State::Splitting | State::Complete if self.is_expired_at(facts.now) => Step::Expire,
            State::Splitting => Step::Split,
            State::Complete if !self.is_settled || lacks_claims => Step::Settle,
            State::Joining => Step::Join,
            // A peer that has not heard of the end may still be making claims.
            state if state.has_ended() && (facts.claims > 0 || facts.strands_a_name || !self.is_settled) => {
                Step::Release
            }
            state if state.has_ended() && facts.now.since(self.changed) >= KEPT_FOR => Step::Delete,
            _ => return None,
        })
    }
}
