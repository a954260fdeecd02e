//! Reconciliation: a peer takes the state of another, the *source*, instead of replaying its blocks
//! (reference/history.md#catching-up).
//!
//! `partners` decides when to reconcile and with whom. A `session` compares the two stores by `ranges` of keys, and
//! fetches the rows that differ. `answering` is the source's side, which remembers nothing between two questions.
//! `taking` merges the rows into the pinset.

mod answering;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzzing;
mod held_removals;
mod lost_history;
mod messages;
mod partners;
mod ranges;
mod session;
mod taking;
mod unfinished;

pub use super::commands::HistoryInput;
pub use answering::{Source, status_question};
pub(crate) use answering::{has_all, heads_and_mark};
pub(super) use held_removals::HeldRemovals;
pub use messages::{
    Answer, Asked, Checked, Compared, Comparison, Entries, Entry, FloorMark, Listed, Part, Question, Range,
    Ranges, Said, Status, StatusQuestion,
};
pub(super) use partners::Reconciler;
pub use unfinished::was_reset;
pub(super) use unfinished::{Unfinished, has_reconciled};
