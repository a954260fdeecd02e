//! The pinset: validation rules, storage layout, the single writer, and queries.
//!
//! Indexes, counters, tracker rows, events and the fingerprint are all derived from the pins. Only [`Writer`] updates
//! them, atomically with the pin itself. [`check`] recomputes them to verify the store.

pub mod backend;
pub mod check;
pub mod companions;
pub mod counters;
pub mod events;
pub mod fingerprint;
pub mod format;
pub mod holder_sets;
pub(crate) mod holders;
pub mod indexing;
mod input;
mod lineages;
pub mod mutation;
pub mod newly_queued;
mod ownership;
pub mod plan;
mod position;
pub mod ranges;
pub mod read;
pub mod removed;
pub(crate) mod removed_row;
pub mod requests;
mod row_codec;
pub mod search;
pub mod search_index;
pub mod sharing;
pub mod staged;
pub mod store_origin;
pub mod stored_pin;
pub mod successors;
pub mod tracker_row;
mod transition;
pub mod writer;

pub use backend::{Backend, NoBackend};
pub use events::{Change, ChangeKind, EventBatch};
pub use input::{CommitFailed, Committed, Input, Ordered, Outcome, Ticket};

pub use mutation::Sharing;
pub use row_codec::{RowReader, RowWriter};
pub use staged::Staged;
pub use tracker_row::{TrackedState, TrackerRow, TrackerSignal};
pub use transition::{TrackerInput, TrackerOutcome};
pub use writer::{Writer, WriterConfig};
