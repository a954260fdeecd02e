//! Decides what is left to do for a record.

use super::{Backlog, Record, State};
use crate::{UnixMillis, pinset::removed::KEPT_FOR};
use std::time::Duration;

/// What a peer knows besides the record.
#[derive(Debug, Clone, Copy)]
pub struct Facts {
    /// The time.
    pub now: UnixMillis,
    /// Whether this peer is the record's worker.
    pub is_worker: bool,
    /// Whether a request to this peer is still at work on it, such as its upload.
    pub is_in_request: bool,
    /// Why it is not at rest.
    pub backlog: Option<Backlog>,
    /// Whether it has live claims.
    pub has_claims: bool,
    /// Whether a removal that an edit has beaten has ended some.
    pub lacks_released_claims: bool,
    /// Whether a name or a tenant still relies on it, although it has ended.
    pub strands_claims: bool,
    /// Whether a claim that depended on it has ended or become whole since the record was made.
    pub has_lost_a_dependent: bool,
    /// When its last claim was made, or else when the record changed.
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
    /// Ends a derived record on which no claim depends.
    Retire,
    /// Makes the claims again that a removal has ended, before a conversion goes on.
    Reclaim,
    /// Cuts the content into shards.
    Split,
    /// Makes the claims match the manifest and the options, and ends the earlier records of the root.
    Settle,
    /// Gives the whole form up once the shards have their copies.
    DropWholeForm,
    /// Replaces the record once the whole pin has its copies.
    Join,
    /// Ends its claims, after a derived record has taken over for the tenants and names that depend on it.
    Release,
    /// Deletes the record, which can no longer be restored.
    Delete,
}

impl Step {
    /// Returns whether it waits for a writer that is away, however long that takes. An edit there could not undo it.
    pub fn needs_every_writer(self) -> bool {
        matches!(self, Self::DropWholeForm | Self::Join | Self::Delete)
    }
}

impl Record {
    /// Returns what is due.
    pub fn next_step(&self, facts: &Facts) -> Option<Step> {
        if facts.backlog == Some(Backlog::Unwanted) {
            // Only the worker knows that its request has made no claim. For other peers, the claim may be yet to arrive.
            let is_certain = facts.is_worker
                || facts.has_lost_a_dependent
                || facts.now.since(facts.active) >= facts.patience;
            return (is_certain && !facts.is_in_request).then_some(Step::Retire);
        }
        Some(match self.state {
            State::Uploading | State::Complete if facts.is_in_request => return None,
            State::Uploading | State::Interrupted if self.is_restored_upload => return None,
            State::Uploading if facts.is_worker => Step::Interrupt,
            State::Uploading | State::Interrupted if facts.now.since(facts.active) >= facts.patience => {
                Step::Abandon
            }
            State::Splitting | State::Complete if self.is_expired_at(facts.now) => Step::Expire,
            State::Splitting | State::Joining if facts.lacks_released_claims => Step::Reclaim,
            State::Splitting => Step::Split,
            State::Complete if facts.backlog == Some(Backlog::WholeForm) => Step::DropWholeForm,
            State::Complete if facts.backlog.is_some() => Step::Settle,
            State::Joining => Step::Join,
            // A peer that has not heard of the end may still be making claims.
            state if state.has_ended() && (facts.has_claims || facts.strands_claims || !self.is_settled) => {
                Step::Release
            }
            state if state.has_ended() && facts.now.since(self.changed) >= KEPT_FOR => Step::Delete,
            _ => return None,
        })
    }
}
