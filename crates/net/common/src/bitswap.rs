//! The exchange of blocks (internals/wire-protocol.md#bitswap).
//!
//! A *want* is a request for a block. Two state machines, each behind its own lock, decide what to send: [`want_list`]
//! tracks this peer's wants, and [`ledger`] tracks the wants of other peers. Tasks do the I/O: one reader per inbound
//! stream, and two writers per connected peer (for wants and for answers), each with a long-lived stream. A writer
//! dequeues entries only when it is ready to write. This batches concurrent wants into one message, and keeps messages
//! from piling up for a stalled peer.
//!
//! On the public network, [`strangers`] adds limits, and [`asks`] takes the place of the want list. The two share streams,
//! frames and messages, but must stay apart. The want list chooses among all connected peers, repeats a want until the
//! block comes, and takes it from anybody. That would tell every stranger what this peer fetches. So there the
//! caller chooses one provider, each want is sent once, and the bytes that a request may bring are limited.

mod answer_writer;
mod answers;
mod asks;
mod block_cache;
mod counters;
mod dag_links;
mod dialect;
mod exchange;
mod fetches;
mod frame;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzzing;
mod inbound;
mod ledger;
mod message;
mod ordered_map;
mod out_stream;
mod read_ahead;
mod request;
mod schema;
mod session;
mod shared;
mod strangers;
mod want_list;
mod want_writer;

pub use asks::{Answer, MAX_ASKED};
pub use counters::BitswapCounters;
pub use dialect::{IDS, PROTOCOLS as BITSWAP_PROTOCOLS};
pub use exchange::Bitswap;
pub use frame::FrameReader;
pub use message::WantKind;
pub use request::Answers;
pub use schema::fields;

#[cfg(test)]
mod tests;
