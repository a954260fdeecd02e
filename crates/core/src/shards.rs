//! Sharded roots: content that is kept as many ordinary pins (reference/shards.md, ADR 0038).
//!
//! The root itself is not in the pinset. It has a [`Record`], which owns a claim on each [`Part`].

pub mod exports;
pub(crate) mod index;
mod part;
pub mod read;
mod record;
mod step;
#[cfg(test)]
mod tests;

pub use part::{Part, PartKind};
pub(crate) use record::merge;
pub use record::{Layout, Record, State};
pub use step::{Facts, Step};
