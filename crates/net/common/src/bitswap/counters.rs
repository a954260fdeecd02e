//! Counters of the block exchange, for operators and tests.

use crate::counter::Counter;

/// Bitswap statistics since startup.
#[derive(Debug, Default)]
pub struct BitswapCounters {
    /// Requested blocks that arrived.
    pub blocks_received: Counter,
    /// Blocks that arrived without being requested and were kept for later.
    pub blocks_kept: Counter,
    /// Fetches served from the cache of unsolicited blocks.
    pub blocks_kept_used: Counter,
    /// Blocks dropped because they were not requested, or no longer wanted.
    pub blocks_unwanted: Counter,
    /// Blocks dropped without being hashed, such as those whose kind of CID the pinset's DAG does not use.
    pub blocks_foreign: Counter,
    /// Blocks sent because they were requested.
    pub blocks_sent: Counter,
    /// Blocks sent before they were requested.
    pub blocks_sent_ahead: Counter,
    /// Messages sent to request blocks.
    pub want_messages_sent: Counter,
    /// Messages sent to answer requests for blocks.
    pub answer_messages_sent: Counter,
    /// Inbound streams dropped because their peer was not connected or had too many streams.
    pub streams_refused: Counter,
    /// Inbound streams dropped because they carried invalid messages.
    pub streams_garbage: Counter,
    /// Inbound streams dropped because a message took too long.
    pub streams_slow: Counter,
    /// Entries of received messages, such as requests and blocks, that were skipped because the message had too many.
    pub entries_skipped: Counter,
    /// Other peers' requests that were dropped, because there were too many or because the answers could not be sent.
    pub wants_dropped: Counter,
}
