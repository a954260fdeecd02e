//! What the engine has the worker do.

use crate::crdt::{BlockId, CrdtInput, reconcile::Question};
use cluster_core::PeerId;

/// An action for the CRDT worker to perform.
#[derive(Debug, Clone, PartialEq)]
pub enum EngineOutput {
    /// Send this command to the pinset writer.
    Stage(CrdtInput),
    /// Fetch this block. Answer with [`EngineInput::BlockReceived`] or [`EngineInput::FetchFailed`].
    Fetch {
        /// The block to fetch.
        id: BlockId,
        /// The peer that most likely has the block.
        from: Option<PeerId>,
    },
    /// Broadcast these heads.
    Announce(Vec<BlockId>),
    /// Ask a partner. Always answer with [`EngineInput::Answered`].
    Ask {
        /// The partner.
        peer: PeerId,
        /// The number of the question.
        number: u64,
        /// The question.
        question: Box<Question>,
    },
    /// Give the space of pruned rows back, and answer with [`EngineInput::Shrunk`].
    Shrink {
        /// Whether to call the store's `tidy`, rather than its `shrink`.
        is_last: bool,
    },
}
