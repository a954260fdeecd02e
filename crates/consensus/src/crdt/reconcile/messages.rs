//! The questions and answers of `Crdt.Reconcile` (internals/wire-protocol.md#reconciliation).
#![expect(missing_docs, reason = "the plain fields are described in the reference")]

use crate::crdt::{BlockId, Cut, Floor, rows::Stamp};
use cluster_core::ports::datastore::Tree;
use prost::{Enumeration, Message, Oneof};

/// A question to the source.
#[derive(Clone, PartialEq, Message)]
pub struct Question {
    /// The part of the state that it is about.
    #[prost(enumeration = "Part", tag = "1")]
    pub part: i32,
    /// Blocks outside this cut of the source are left out.
    #[prost(message, required, tag = "2")]
    pub cut: Cut,
    /// What is asked.
    #[prost(oneof = "Asked", tags = "3, 4, 5, 6")]
    pub asked: Option<Asked>,
}

/// The kinds of questions.
#[derive(Clone, PartialEq, Oneof)]
pub enum Asked {
    /// How far is the source?
    #[prost(message, tag = "3")]
    Status(StatusQuestion),
    /// Do these ranges differ, and in which of their parts?
    #[prost(message, tag = "4")]
    Compare(Ranges),
    /// Which rows are in these ranges?
    #[prost(message, tag = "5")]
    List(Ranges),
    /// Which of these elements were removed?
    #[prost(message, tag = "6")]
    Check(Entries),
}

/// The parts of the state, in the order in which they are reconciled. Blocks come last: their rows say that the pinset
/// has their changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum Part {
    /// The elements.
    Elements = 0,
    /// The tombstones.
    Tombstones = 1,
    /// The IDs of the merged blocks.
    Blocks = 2,
}

impl Part {
    pub(super) fn tree(self) -> Tree {
        match self {
            Self::Elements => Tree::Elements,
            Self::Tombstones => Tree::Tombstones,
            Self::Blocks => Tree::Merged,
        }
    }
}

#[derive(Clone, PartialEq, Message)]
pub struct StatusQuestion {
    /// The floor of the asking peer.
    #[prost(message, required, tag = "1")]
    pub floor: FloorMark,
    /// Blocks for [`Status::has`].
    #[prost(message, repeated, tag = "2")]
    pub blocks: Vec<Entry>,
    #[prost(bool, tag = "3")]
    pub wants_floor: bool,
    /// Whether what the answer says must be on the disk.
    #[prost(bool, tag = "4")]
    pub wants_sync: bool,
    /// Whether [`Status::digest`] may stay empty. It takes a read of thousands of rows. Peers before 0.7.0 send it anyway.
    #[prost(bool, tag = "5")]
    pub skips_digest: bool,
}

/// Enough of a floor to compare it with another.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct FloorMark {
    #[prost(uint64, tag = "1")]
    pub number: u64,
    #[prost(fixed64, tag = "2")]
    pub digest: u64,
}

impl FloorMark {
    pub(crate) fn of(floor: &Floor) -> Self {
        Self { number: floor.number, digest: floor.digest() }
    }

    /// Returns whether this floor may prune something that `other` does not. Two peers can prune at the same time.
    pub fn is_news_to(self, other: Self) -> bool {
        self.number >= other.number && self != other
    }
}

#[derive(Clone, PartialEq, Message)]
pub struct Ranges {
    #[prost(message, repeated, tag = "1")]
    pub ranges: Vec<Range>,
}

/// The rows whose keys begin with `prefix`.
#[derive(Clone, PartialEq, Message)]
pub struct Range {
    #[prost(bytes = "vec", tag = "1")]
    pub prefix: Vec<u8>,
    /// To list: only the rows after this key.
    #[prost(bytes = "vec", tag = "2")]
    pub after: Vec<u8>,
    /// To compare: the sum of the asking peer's rows, if it knows it.
    #[prost(fixed64, optional, tag = "3")]
    pub sum: Option<u64>,
}

#[derive(Clone, PartialEq, Message)]
pub struct Entries {
    #[prost(message, repeated, tag = "1")]
    pub entries: Vec<Entry>,
}

/// An element, a tombstone or a block.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Entry {
    /// The key of its row, which ends with the ID of a block.
    #[prost(bytes = "vec", tag = "1")]
    pub key: Vec<u8>,
    /// The priority of that block.
    #[prost(uint64, tag = "2")]
    pub priority: u64,
    /// The run of that block.
    #[prost(fixed64, optional, tag = "3")]
    pub run: Option<u64>,
    /// The encoded pin of a listed element.
    #[prost(bytes = "vec", tag = "4")]
    pub value: Vec<u8>,
}

impl Entry {
    pub(in crate::crdt) fn new(key: Vec<u8>, Stamp { priority, run }: Stamp) -> Self {
        Self { key, priority, run, value: Vec::new() }
    }

    pub(in crate::crdt) fn stamp(&self) -> Stamp {
        Stamp { priority: self.priority, run: self.run }
    }

    pub(in crate::crdt) fn block(&self) -> Option<BlockId> {
        self.key.last_chunk().copied().map(BlockId)
    }
}

/// The answer of the source.
#[derive(Clone, PartialEq, Message)]
pub struct Answer {
    /// Changes whenever the source may have lost or pruned rows. `None` while it gives none away.
    #[prost(fixed64, optional, tag = "1")]
    pub token: Option<u64>,
    /// What it says.
    #[prost(oneof = "Said", tags = "3, 4, 5, 6")]
    pub said: Option<Said>,
}

/// The kinds of answers, one for each kind of question.
#[derive(Clone, PartialEq, Oneof)]
pub enum Said {
    /// How far the source is.
    #[prost(message, tag = "3")]
    Status(Box<Status>),
    /// How the first of the ranges compare.
    #[prost(message, tag = "4")]
    Compared(Compared),
    /// The rows of the first of the ranges.
    #[prost(message, tag = "5")]
    Listed(Listed),
    /// Which of the elements were removed.
    #[prost(message, tag = "6")]
    Checked(Checked),
}

/// How far a peer is.
#[derive(Clone, PartialEq, Message)]
pub struct Status {
    /// Its floor in short.
    #[prost(message, required, tag = "1")]
    pub mark: FloorMark,
    /// Its floor, if that was asked for.
    #[prost(message, required, tag = "2")]
    pub floor: Floor,
    /// Its heads.
    #[prost(message, repeated, tag = "3")]
    pub heads: Vec<Entry>,
    /// The blocks that it has with these heads.
    #[prost(message, required, tag = "4")]
    pub cut: Cut,
    /// For each block in the question, whether it has the changes of that block and its ancestors.
    #[prost(bool, repeated, tag = "5")]
    pub has: Vec<bool>,
    /// Number of its elements and tombstones.
    #[prost(uint64, tag = "6")]
    pub rows: u64,
    /// Number of its merged blocks.
    #[prost(uint64, tag = "7")]
    pub blocks: u64,
    /// The digest of its elements.
    #[prost(bytes = "vec", tag = "8")]
    pub digest: Vec<u8>,
    /// Whether it has an unfinished reconciliation.
    #[prost(bool, tag = "9")]
    pub is_unfinished: bool,
    /// Whether it is deleting rows, or giving their space back.
    #[prost(bool, tag = "10")]
    pub has_cleanup: bool,
    /// Whether it was put back to a snapshot, and may yet have to publish pins again.
    #[prost(bool, tag = "11")]
    pub has_forked: bool,
}

#[derive(Clone, PartialEq, Message)]
pub struct Compared {
    #[prost(message, repeated, tag = "1")]
    pub ranges: Vec<Comparison>,
}

/// The digests of the parts of a range that have rows. A part is named by the byte that follows the range's prefix.
#[derive(Clone, PartialEq, Message)]
pub struct Comparison {
    /// Whether the range has the sum in the question. Then only the number of its rows follows, in `counts`.
    #[prost(bool, tag = "1")]
    pub is_same: bool,
    /// Whether the range has too many rows to read at once. Then nothing follows.
    #[prost(bool, tag = "2")]
    pub is_too_large: bool,
    #[prost(bytes = "vec", tag = "3")]
    pub names: Vec<u8>,
    #[prost(uint64, repeated, tag = "4")]
    pub counts: Vec<u64>,
    #[prost(fixed64, repeated, tag = "5")]
    pub sums: Vec<u64>,
}

#[derive(Clone, PartialEq, Message)]
pub struct Listed {
    #[prost(message, repeated, tag = "1")]
    pub entries: Vec<Entry>,
    /// How many of the ranges are listed to their end.
    #[prost(uint64, tag = "2")]
    pub finished: u64,
    /// The last key that was read of the next range; empty if none was.
    #[prost(bytes = "vec", tag = "3")]
    pub after: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
pub struct Checked {
    #[prost(bool, repeated, tag = "1")]
    pub is_removed: Vec<bool>,
}
