//! Decides which blocks a garbage collection may take (ADR 0039). Bytes go only on a recorded decision, and absence from a
//! pinset or an index is none.

pub mod store_runs;

/// How a block has come to a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BlockOrigin {
    /// The node knows what it was stored for, and so sees that end.
    Stored,
    /// It was found in a pack, and may belong to a pin of which this peer knows nothing.
    Found,
}

/// What a collection does with a block (reference/embedded-node.md#garbage-collection).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BlockKind {
    /// A pin, an MFS root, an upload or a [last copy](crate::ports::LastCopies) needs it. It stays.
    Wanted,
    /// The node has seen its pin end, or its upload break off. It may go.
    Discarded,
    /// Nothing needs it, but nobody has given it up. It stays.
    Unclaimed,
}

impl BlockKind {
    /// Returns the kind of a block.
    pub fn of(is_needed: bool, origin: BlockOrigin) -> Self {
        match (is_needed, origin) {
            (true, _) => Self::Wanted,
            (false, BlockOrigin::Stored) => Self::Discarded,
            (false, BlockOrigin::Found) => Self::Unclaimed,
        }
    }
}
