//! The test oracle, which computes each replica's expected state from only the operations and blocks.
//!
//! The oracle shares no code with the implementation: it has its own rules for operations, its own CRDT set and its own
//! block decoder. It is fed each replica's operations and blocks in the order in which they become durable, and after
//! each one predicts the result of reading from that replica.

mod block;
mod copies;
mod model;
mod rules;
mod walks;

pub(super) use block::{BlockContent, Name};
pub(super) use copies::Copies;
pub(super) use model::{Claims, Model};
pub(super) use rules::tag;
