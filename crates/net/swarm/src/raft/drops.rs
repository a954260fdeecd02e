//! Counters of rejected Raft requests and streams.

use crate::counter::Counter;

#[derive(Debug, Default)]
pub(crate) struct RaftDrops {
    /// Requests refused because the sender is not a Raft member.
    pub(crate) refused: Counter,
    /// Streams closed because of a protocol violation.
    pub(crate) garbage: Counter,
    /// Streams closed because the peer sent too slowly or read no answers.
    pub(crate) slow: Counter,
}
