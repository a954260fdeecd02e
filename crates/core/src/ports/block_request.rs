//! What one peer asks of another's content (internals/wire-protocol.md#content).

use super::long_cid::LongCid;
use crate::PinDepth;
use std::ops::Range;

/// The most CIDs in one request.
pub const MAX_CIDS: usize = 256;

/// The most blocks that a holder adds to a reply by walking.
pub const MAX_WALKED: usize = 2048;

/// How urgent a transfer is, the most urgent first (reference/data-path.md#priorities).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Priority {
    /// A person waits for it.
    #[default]
    Interactive,
    /// The content has too few copies.
    AtRisk,
    /// Any other missing copy.
    Repair,
    /// Moves of copies, and checks.
    Maintenance,
}

impl Priority {
    /// All priorities, in order.
    pub const ALL: [Self; 4] = [Self::Interactive, Self::AtRisk, Self::Repair, Self::Maintenance];
}

/// Which blocks below a block are read, depth first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DagScope {
    /// None.
    Block,
    /// Those with these bytes of a file.
    Bytes(Range<u64>),
    /// The shards of a folder.
    Shards,
    /// The shards of a folder, and the first block of each entry that is not raw.
    Entries,
    /// All, in the order in which folders are listed.
    Files,
    /// All, in the order of the links.
    All,
    /// The same without the raw blocks, which have no links.
    Parents,
}

impl From<PinDepth> for DagScope {
    fn from(depth: PinDepth) -> Self {
        if depth == PinDepth::DIRECT { Self::Block } else { Self::All }
    }
}

/// The blocks along a path, and a scope below its end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Selector {
    /// Where the path begins.
    pub root: LongCid,
    /// Names, separated by slashes.
    pub path: Vec<u8>,
    /// What is read at its end.
    pub scope: DagScope,
}

/// Asks a holder to add the blocks that will be needed next, so that the depth of a DAG costs no round trips.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HolderWalk {
    /// Of each, the holder adds the blocks that come after a requested one.
    pub selectors: Vec<Selector>,
    /// The most bytes to add.
    pub bytes: usize,
}

/// A request for blocks.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BlockRequest {
    /// At most [`MAX_CIDS`].
    pub cids: Vec<LongCid>,
    /// Decides the request's share of the link.
    pub priority: Priority,
    /// A source may ignore this.
    pub walk: HolderWalk,
}
