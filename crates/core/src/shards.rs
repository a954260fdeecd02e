//! Sharded roots: content that is kept as many ordinary pins (reference/shards.md, ADR 0038).
//!
//! The root itself is not in the pinset. It has a [`Record`], with the [`Intent`] of its users and the progress of its job.
//! The record owns a claim on each [`Part`].

pub(crate) mod backlog;
mod backlog_list;
mod count;
pub mod exports;
pub(crate) mod index;
mod intent;
mod part;
pub mod read;
mod record;
mod row;
mod step;
pub(crate) mod tally;
#[cfg(test)]
mod tests;
mod wanted;

pub use backlog::Backlog;
pub use count::{RootCount, RootsAmong};
pub use intent::{Form, Intent, Wish};
pub use part::{Part, PartKind};
pub use record::{Layout, Record, State};
pub(crate) use row::merge;
pub use step::{Facts, Step};
pub use wanted::Wanted;
