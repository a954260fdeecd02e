//! Maps each `Tree` of the store to a fjall keyspace.

use cluster_core::ports::datastore::Tree;

/// A fjall keyspace, that is, a separate LSM tree. Each costs memory and startup time, so several `Tree`s share one,
/// and the first byte of a key tells its tree.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(usize)]
pub(super) enum Space {
    Pins = 0,
    Tracker = 1,
    Indexes = 2,
    Elements = 3,
    Blocks = 4,
    Events = 5,
    Small = 6,
}

impl Space {
    pub(super) const ALL: [Self; 7] =
        [Self::Pins, Self::Tracker, Self::Indexes, Self::Elements, Self::Blocks, Self::Events, Self::Small];

    /// Returns the keyspace that holds `tree`. This mapping is part of the on-disk format and must never change.
    pub(super) fn of(tree: Tree) -> Self {
        match tree {
            Tree::Pins => Self::Pins,
            Tree::Tracker => Self::Tracker,
            Tree::ByPeer
            | Tree::ByExpiry
            | Tree::ByName
            | Tree::ByMeta
            | Tree::ByCreated
            | Tree::ByStatus
            | Tree::ByNextAttempt => Self::Indexes,
            Tree::Elements | Tree::Tombstones => Self::Elements,
            Tree::Blocks | Tree::RaftLog => Self::Blocks,
            Tree::Events => Self::Events,
            Tree::Meta
            | Tree::Counters
            | Tree::Requests
            | Tree::Fingerprint
            | Tree::Ranges
            | Tree::Tables
            | Tree::TableIndex
            | Tree::Heads
            | Tree::Merged
            | Tree::Frontier
            | Tree::Pending
            | Tree::RaftState => Self::Small,
        }
    }

    /// Returns the keyspace's name in fjall. The names are stored on disk, so they must never change.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Pins => "pins",
            Self::Tracker => "tracker",
            Self::Indexes => "indexes",
            Self::Elements => "elements",
            Self::Blocks => "blocks",
            Self::Events => "events",
            Self::Small => "small",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spaces_are_numbered_in_order() {
        for (index, space) in Space::ALL.into_iter().enumerate() {
            assert_eq!(space as usize, index);
        }
    }
}
